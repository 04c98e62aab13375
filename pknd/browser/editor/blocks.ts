// Commands that make, change and move blocks.

import { lift, setBlockType, wrapIn } from "prosemirror-commands";
import { type Attrs, Fragment, type Node, type NodeType, type ResolvedPos } from "prosemirror-model";
import { liftListItem, wrapRangeInList } from "prosemirror-schema-list";
import { type Command, type EditorState, NodeSelection, Plugin, Selection } from "prosemirror-state";
import { REMOTE } from "./live/binding.ts";
import { schema } from "./markdown/index.ts";

const { nodes } = schema;

export interface Found {
  node: Node;
  pos: number;
  depth: number;
}

/** Find the innermost node of some types around a position. */
export function around($pos: ResolvedPos, ...types: NodeType[]): Found | null {
  for (let depth = $pos.depth; depth > 0; depth--) {
    const node = $pos.node(depth);
    if (types.includes(node.type)) return { node, pos: $pos.before(depth), depth };
  }
  return null;
}

export const isDiagram = (node: Node) =>
  node.type === nodes.code_block && /^[{.]*mermaid\b/i.test(node.attrs.language);

/** Tell whether a block is shown as the daemon draws it, with its source only while the caret is within. */
export const isDrawn = (node: Node) =>
  node.type === nodes.raw_block || node.type === nodes.math_block || isDiagram(node);

export type ListKind = "list" | "numbers" | "tasks";

export function listKind({ selection: { $from } }: EditorState): ListKind | null {
  const item = around($from, nodes.list_item);
  if (!item) return null;
  if (item.node.attrs.checked !== null) return "tasks";
  return $from.node(item.depth - 1).type === nodes.ordered_list ? "numbers" : "list";
}

/** Make a list of the selected blocks, or change the kind of their list. The same kind ends the list. */
export function toggleList(kind: ListKind): Command {
  return (state, dispatch) => {
    if (listKind(state) === kind) return liftListItem(nodes.list_item)(state, dispatch);
    const type = kind === "numbers" ? nodes.ordered_list : nodes.bullet_list;
    const { tr } = state;
    const old = around(state.selection.$from, nodes.bullet_list, nodes.ordered_list);
    if (old && old.node.type !== type) tr.setNodeMarkup(old.pos, type);
    if (!old) {
      const { $from, from, to } = state.selection;
      if ($from.parent.type === nodes.heading) tr.setBlockType(from, to, nodes.paragraph);
      const range = tr.selection.$from.blockRange(tr.selection.$to);
      if (!range || !wrapRangeInList(tr, range, type)) return false;
    }
    const list = around(tr.selection.$from, type);
    list?.node.forEach((item, offset) => {
      const pos = list.pos + 1 + offset;
      const checked = kind === "tasks" ? (item.attrs.checked ?? false) : null;
      const isSelected = pos < tr.selection.to && pos + item.nodeSize > tr.selection.from;
      if (isSelected && checked !== item.attrs.checked) tr.setNodeAttribute(pos, "checked", checked);
    });
    dispatch?.(tr.scrollIntoView());
    return true;
  };
}

export const tickTask: Command = (state, dispatch) => {
  const item = around(state.selection.$from, nodes.list_item);
  if (!item || item.node.attrs.checked === null) return false;
  dispatch?.(state.tr.setNodeAttribute(item.pos, "checked", !item.node.attrs.checked));
  return true;
};

export const toggleQuote: Command = (state, dispatch) =>
  (around(state.selection.$from, nodes.blockquote) ? lift : wrapIn(nodes.blockquote))(state, dispatch);

/** Make the selected blocks a callout. */
export function wrapInCallout(kind: string): Command {
  return (state, dispatch) => {
    const { $from, $to } = state.selection;
    const range = $from.blockRange(
      $to,
      (parent) => parent.type.contentMatch.matchType(nodes.callout) !== null,
    );
    if (!range) return false;
    const body = range.parent.content.cut(
      range.start - range.$from.start(range.depth),
      range.end - range.$from.start(range.depth),
    );
    if (!nodes.callout.validContent(body.addToStart(nodes.callout_title.create()))) return false;
    const callout = nodes.callout.create({ kind }, body.addToStart(nodes.callout_title.create()));
    const tr = state.tr.replaceWith(range.start, range.end, callout);
    dispatch?.(tr.setSelection(Selection.near(tr.doc.resolve(range.start + callout.nodeSize), -1)));
    return true;
  };
}

/** Take away the callout around the caret. Its title stays as a paragraph. */
export const unwrapCallout: Command = (state, dispatch) => {
  const found = around(state.selection.$from, nodes.callout);
  if (!found) return false;
  const [title, ...body] = found.node.children;
  const blocks = title.content.size ? [nodes.paragraph.create(null, title.content), ...body] : body;
  const tr = state.tr.replaceWith(found.pos, found.pos + found.node.nodeSize, blocks);
  dispatch?.(tr.setSelection(Selection.near(tr.doc.resolve(found.pos))));
  return true;
};

/** Make plain text: of a heading or code first, and then of a list, quotation or callout. */
export const toText: Command = (state, dispatch) =>
  (!isDrawn(state.selection.$from.parent) && setBlockType(nodes.paragraph)(state, dispatch)) ||
  liftListItem(nodes.list_item)(state, dispatch) ||
  unwrapCallout(state, dispatch) ||
  lift(state, dispatch);

/** Code has no pictures or links to pages. Where it would lose them, a new block begins instead. */
export function toCode(attrs: Attrs | null = null): Command {
  return (state, dispatch) => {
    const { from, to, $from, $to } = state.selection;
    let hasAtoms = false;
    state.doc.nodesBetween(Math.min(from, $from.start()), Math.max(to, $to.end()), (node) => {
      hasAtoms ||= node.isInline && !node.isText && node.type !== nodes.hard_break;
    });
    const command = hasAtoms
      ? insertBlock(nodes.code_block.create(attrs))
      : setBlockType(nodes.code_block, attrs);
    return command(state, dispatch);
  };
}

/** Put a block in place of an empty line, or else below the caret's block. The caret goes into it or behind it. */
export function insertBlock(block: Node, caret: "within" | "behind" = "within"): Command {
  return (state, dispatch) => {
    const { $to } = state.selection;
    const blocks = Fragment.from(caret === "behind" ? [block, nodes.paragraph.create()] : block);
    for (let depth = $to.depth; depth >= 0; depth--) {
      const index = $to.indexAfter(depth);
      if (!$to.node(depth).canReplace(index, index, blocks)) continue;
      const end = depth === $to.depth ? $to.pos : $to.after(depth + 1);
      const isEmpty =
        depth === $to.depth - 1 && $to.parent.type === nodes.paragraph && !$to.parent.content.size;
      const start = isEmpty ? $to.before() : end;
      const tr = state.tr.replaceWith(start, end, blocks);
      const $caret = tr.doc.resolve(caret === "behind" ? start + block.nodeSize : start);
      dispatch?.(tr.setSelection(Selection.near($caret)).scrollIntoView());
      return true;
    }
    return false;
  };
}

/** The block that moves as one: a selected block, a list's entry, or else a block of the page. */
export function movable({ selection }: EditorState): Found | null {
  const { $from } = selection;
  if (selection instanceof NodeSelection && selection.node.isBlock) {
    return { node: selection.node, pos: $from.pos, depth: $from.depth + 1 };
  }
  return (
    around($from, nodes.list_item) ??
    ($from.depth ? { node: $from.node(1), pos: $from.before(1), depth: 1 } : null)
  );
}

export function moveBlock(step: -1 | 1): Command {
  return (state, dispatch) => {
    const block = movable(state);
    if (!block) return false;
    const end = block.pos + block.node.nodeSize;
    const other = step < 0 ? state.doc.resolve(block.pos).nodeBefore : state.doc.resolve(end).nodeAfter;
    if (!other || other.type === nodes.callout_title) return false;
    // The neighbour moves, so the selection stays where it is.
    const { tr } = state;
    if (step < 0) tr.insert(end, other).delete(block.pos - other.nodeSize, block.pos);
    else tr.delete(end, end + other.nodeSize).insert(block.pos, other);
    dispatch?.(tr.scrollIntoView());
    return true;
  };
}

export const duplicateBlock: Command = (state, dispatch) => {
  const block = movable(state);
  if (block) dispatch?.(state.tr.insert(block.pos + block.node.nodeSize, block.node));
  return block !== null;
};

export const deleteBlock: Command = (state, dispatch) => {
  const block = movable(state);
  if (block) dispatch?.(state.tr.deleteRange(block.pos, block.pos + block.node.nodeSize));
  return block !== null;
};

/** Change an attribute of the node of a type around the caret. */
export function setAround(type: NodeType, name: string, value: unknown): Command {
  return (state, dispatch) => {
    const found = around(state.selection.$from, type);
    if (found) dispatch?.(state.tr.setNodeAttribute(found.pos, name, value));
    return found !== null;
  };
}

export const isFrontMatter = (node: Node | null) => node?.attrs.kind === "front_matter";

/** Front matter counts only at the top of a text. It can be changed or deleted, but not moved or formatted. */
export const frontMatterFirst = new Plugin({
  filterTransaction(tr) {
    const { before, doc } = tr;
    if (tr.getMeta(REMOTE)) return true;
    if (!isFrontMatter(before.firstChild) || isFrontMatter(doc.firstChild)) return true;
    const words = before.child(0).textContent || null;
    let isElsewhere = false;
    doc.descendants((node) => {
      isElsewhere ||= node.isTextblock && node.textContent === words;
      return !node.isTextblock;
    });
    return !isElsewhere;
  },
});
