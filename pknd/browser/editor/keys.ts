// The keys. Those for formats are the Markdown editor's.

import {
  baseKeymap,
  chainCommands,
  exitCode,
  selectNodeBackward,
  selectNodeForward,
  setBlockType,
  toggleMark,
} from "prosemirror-commands";
import { GapCursor } from "prosemirror-gapcursor";
import { redo } from "prosemirror-history";
import { undoInputRule } from "prosemirror-inputrules";
import { keymap } from "prosemirror-keymap";
import { liftListItem, sinkListItem, splitListItem } from "prosemirror-schema-list";
import { type Command, type Plugin, Selection } from "prosemirror-state";
import { goToNextCell, isInTable } from "prosemirror-tables";
import {
  around,
  isDrawn,
  moveBlock,
  tickTask,
  toggleList,
  toggleQuote,
  toText,
  unwrapCallout,
} from "./blocks.ts";
import { editLink, editSelected } from "./dialogs.ts";
import { HEADING_KEYS, MOVING_KEYS } from "./dom.ts";
import type { Host } from "./host.ts";
import { schema } from "./markdown/index.ts";
import { undoOrUnformat } from "./paste/index.ts";
import { cellBelow, deleteSelectedTable, move, nextCell } from "./tables.ts";

const { nodes, marks } = schema;

export const MARKS = [
  { label: "Bold", icon: "bold", key: "Mod-b", type: marks.strong },
  { label: "Italic", icon: "italic", key: "Mod-i", type: marks.em },
  { label: "Strike through", icon: "strike", key: "Mod-Shift-x", type: marks.strike },
  { label: "Highlight", icon: "marker", key: "Mod-Shift-h", type: marks.highlight },
  { label: "Code", icon: "code", key: "Mod-e", type: marks.code },
].map((one) => ({ ...one, command: toggleMark(one.type, null, { removeWhenPresent: false }) }));

const lineBreak: Command = (state, dispatch) => {
  const { parent } = state.selection.$from;
  // Markdown has no second line in a heading or a callout's title.
  if (parent.type.spec.code) dispatch?.(state.tr.insertText("\n").scrollIntoView());
  else if (parent.type !== nodes.paragraph) return enter(state, dispatch);
  else dispatch?.(state.tr.replaceSelectionWith(nodes.hard_break.create()).scrollIntoView());
  return true;
};

/** A third Enter at the end of code leaves it. */
const leaveCode: Command = (state, dispatch) => {
  const { $from, empty } = state.selection;
  const isAtEnd = empty && $from.parentOffset === $from.parent.content.size;
  if (!$from.parent.type.spec.code || !isAtEnd || !$from.nodeBefore?.text?.endsWith("\n\n")) return false;
  return exitCode(state, (tr) => dispatch?.(tr.delete($from.pos - 2, $from.pos)));
};

/** Below code that ends the page there is no line to go to. */
const belowCode: Command = (state, dispatch, view) => {
  const { $from } = state.selection;
  const isLast = $from.parent.type.spec.code && !Selection.findFrom(state.doc.resolve($from.after()), 1);
  return Boolean(isLast && view?.endOfTextblock("down")) && exitCode(state, dispatch);
};

/** Firefox finds no way out of a table that ends the page. */
const belowTable: Command = (state, dispatch, view) => {
  const { $head, empty } = state.selection;
  const row = around($head, nodes.table_row);
  const isLast = row && row.pos + row.node.nodeSize + 1 === state.doc.content.size;
  if (!(empty && isLast && view)) return false;
  if (view.coordsAtPos($head.end(-1) - 1).top >= view.coordsAtPos($head.pos).bottom) return false;
  dispatch?.(
    state.tr.setSelection(new GapCursor(state.doc.resolve(state.doc.content.size))).scrollIntoView(),
  );
  return true;
};

const openFence: Command = (state, dispatch) => {
  const { $from } = state.selection;
  const found =
    $from.parent.type === nodes.paragraph && /^(?:```([\w+#-]*)|\$\$)$/.exec($from.parent.textContent);
  if (!found || $from.parent.childCount > 1) return false;
  const make =
    found[0] === "$$"
      ? setBlockType(nodes.math_block)
      : setBlockType(nodes.code_block, { language: found[1] });
  return make(state, (tr) => dispatch?.(tr.delete($from.start(), $from.end())));
};

const intoCallout: Command = (state, dispatch) => {
  const { $from } = state.selection;
  if ($from.parent.type !== nodes.callout_title) return false;
  dispatch?.(state.tr.setSelection(Selection.near(state.doc.resolve($from.after()))).scrollIntoView());
  return true;
};

/** The entry after a task is an open task. */
const nextEntry: Command = (state, dispatch) => {
  const { $from, empty } = state.selection;
  const item = around($from, nodes.list_item);
  if (!item || $from.parent.type.spec.code) return false;
  const attrs = { checked: item.node.attrs.checked === null ? null : false };
  if (empty && $from.pos === item.pos + 2 && $from.parent.content.size) {
    dispatch?.(state.tr.insert(item.pos, nodes.list_item.create(attrs, nodes.paragraph.create())));
    return true;
  }
  const isNested = item.depth > 2 && $from.node(item.depth - 2).type === nodes.list_item;
  if (isNested && item.node.content.size === 2) return liftListItem(nodes.list_item)(state, dispatch);
  return splitListItem(nodes.list_item, attrs)(state, dispatch);
};

const enter = chainCommands(
  editSelected,
  leaveCode,
  cellBelow,
  openFence,
  intoCallout,
  nextEntry,
  baseKeymap.Enter,
);

/** Backspace at the start of a block takes its format away before it joins anything. */
const unformat: Command = (state, dispatch) => {
  const { $from, empty } = state.selection;
  if (!empty || !$from.parent.isTextblock || $from.parentOffset) return false;
  const { parent } = $from;
  if (isDrawn(parent)) return parent.content.size > 0 || setBlockType(nodes.paragraph)(state, dispatch);
  const outer = $from.node(-1);
  if (outer.type === nodes.callout && $from.index(-1) < 2 && !outer.firstChild?.content.size) {
    return unwrapCallout(state, dispatch);
  }
  if (outer.type === nodes.callout && $from.index(-1) === 1) {
    dispatch?.(state.tr.setSelection(Selection.near(state.doc.resolve($from.before()), -1)));
    return true;
  }
  if (parent.type === nodes.callout_title) return unwrapCallout(state, dispatch);
  const beginsEntry = outer.type === nodes.list_item && $from.index(-1) === 0;
  return (beginsEntry || parent.type !== nodes.paragraph) && toText(state, dispatch);
};

/** Words must not slip into the source of a neighbour, nor its source into the text. It is selected instead. */
function besideSource(step: -1 | 1): Command {
  return (state, dispatch, view) => {
    const { $from, empty } = state.selection;
    const size = $from.parent.content.size;
    if (!empty || !$from.parent.isTextblock || !size || $from.parentOffset !== (step < 0 ? 0 : size))
      return false;
    const other = $from.node(-1).maybeChild($from.index(-1) + step);
    if (!other || !(other.type.spec.code || $from.parent.type.spec.code)) return false;
    return (step < 0 ? selectNodeBackward : selectNodeForward)(state, dispatch, view);
  };
}

const indentCode: Command = (state, dispatch) => {
  if (state.selection.$from.parent.type !== nodes.code_block || !state.selection.empty) return false;
  dispatch?.(state.tr.insertText("    "));
  return true;
};

/** The same key leads back to text, since Windows may keep Ctrl+Shift+0 for itself. */
function toggleHeading(level: number): Command {
  return (state, dispatch) =>
    setBlockType(nodes.heading, { level })(state, dispatch) ||
    (state.selection.$from.parent.type === nodes.heading && setBlockType(nodes.paragraph)(state, dispatch));
}

export function keys(host: Host): Plugin[] {
  // After Escape, Tab leaves the text also from a table or from code.
  let hasEscaped = false;
  const unlessEscaped = (...commands: Command[]): Command => {
    return (...given) => !hasEscaped && chainCommands(...commands)(...given);
  };
  const inList: Command = (state) => around(state.selection.$from, nodes.list_item) !== null;
  const moving = (step: -1 | 1): Command => {
    return (state, dispatch) =>
      (isInTable(state) ? move("row", (from) => from + step) : moveBlock(step))(state, dispatch);
  };
  const own = keymap({
    ...Object.fromEntries(MARKS.map((one) => [one.key, one.command])),
    ...Object.fromEntries([1, 2, 3].map((n) => [`${HEADING_KEYS}-${n}`, toggleHeading(n + 1)])),
    [`${HEADING_KEYS}-0`]: toText,
    "Mod-Shift-7": toggleList("numbers"),
    "Mod-Shift-8": toggleList("list"),
    "Mod-Shift-l": toggleList("tasks"),
    "Mod-Shift-.": toggleQuote,
    "Mod-Shift-Enter": tickTask,
    "Mod-k": editLink(host),
    // Browsers would underline, which Markdown cannot.
    "Mod-u": toggleMark(marks.tag, { name: "u" }),
    "Mod-z": undoOrUnformat,
    "Mod-Shift-z": redo,
    "Mod-y": redo,
    "Mod-Enter": () => {
      host.submit();
      return true;
    },
    [`${MOVING_KEYS}-ArrowUp`]: moving(-1),
    [`${MOVING_KEYS}-ArrowDown`]: moving(1),
    Enter: enter,
    "Shift-Enter": lineBreak,
    Backspace: chainCommands(undoInputRule, deleteSelectedTable, unformat, besideSource(-1)),
    Delete: chainCommands(deleteSelectedTable, besideSource(1)),
    ArrowDown: chainCommands(belowCode, belowTable),
    Tab: unlessEscaped(nextCell, indentCode, sinkListItem(nodes.list_item), inList),
    "Shift-Tab": unlessEscaped(goToNextCell(-1), liftListItem(nodes.list_item)),
  });
  const handle = own.props.handleKeyDown;
  own.props.handleKeyDown = (view, event) => {
    const isHandled = handle?.call(own, view, event);
    if (event.key !== "Shift") hasEscaped = event.key === "Escape";
    return isHandled;
  };
  return [own, keymap(baseKeymap)];
}
