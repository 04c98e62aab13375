// Decorations. They change how the text looks, and never the text.

import type { Node } from "prosemirror-model";
import { Plugin, type PluginKey } from "prosemirror-state";
import { Decoration, DecorationSet, type EditorView } from "prosemirror-view";
import { around, isDrawn } from "./blocks.ts";
import { schema } from "./markdown/index.ts";

const { nodes } = schema;
/** Plain words that readers get as links. */
const LINKED = /(?<![\p{L}\p{N}/`])https?:\/\/[^\s<>]*[^\s<>.,;:!?)]/gu;

export const isPlainText = ({ marks }: Node) => !marks.some(({ type }) => /^(?:code|link)$/.test(type.name));

/** Hand a plugin an answer of the daemon. */
export function redecorate(view: EditorView, key: PluginKey, answer: unknown): void {
  // The browser reports a move of the caret late, and drawing would undo it.
  document.dispatchEvent(new Event("selectionchange"));
  view.dispatch(view.state.tr.setMeta(key, answer));
}

/** Mark the caret's empty line, cell or source. */
export const caretHints = new Plugin({
  props: {
    decorations({ doc, selection: { $head, empty } }) {
      const { parent } = $head;
      const cell = around($head, nodes.table_cell, nodes.table_header);
      const mark = (pos: number, node: Node, name: string) =>
        DecorationSet.create(doc, [Decoration.node(pos, pos + node.nodeSize, { class: name })]);
      if (cell) return mark(cell.pos, cell.node, "current");
      if (isDrawn(parent)) return mark($head.before(), parent, "opened");
      const isBlank = empty && $head.depth === 1 && parent.type === nodes.paragraph && !parent.content.size;
      return isBlank ? mark($head.before(), parent, "blank") : null;
    },
  },
});

function linkedWords(doc: Node, from: number, to: number): Decoration[] {
  const found: Decoration[] = [];
  doc.nodesBetween(from, to, (node, pos) => {
    if (node.text?.includes("://") && isPlainText(node)) {
      for (const { 0: words, index } of node.text.matchAll(LINKED)) {
        const attrs = { class: "address", spellcheck: "false" };
        found.push(Decoration.inline(pos + index, pos + index + words.length, attrs));
      }
    }
    return !node.type.spec.code;
  });
  return found;
}

/** Show bare addresses as readers see them. Only changed blocks are searched again. */
export const linkHints: Plugin<DecorationSet> = new Plugin({
  state: {
    init: (_, { doc }) => DecorationSet.create(doc, linkedWords(doc, 0, doc.content.size)),
    apply({ doc, before, docChanged, mapping }, old) {
      const start = docChanged ? before.content.findDiffStart(doc.content) : null;
      if (start === null) return old;
      const end = Math.max(start, before.content.findDiffEnd(doc.content)?.b ?? 0);
      const [$start, $end] = [doc.resolve(start), doc.resolve(end)];
      const [from, to] = [
        $start.parent.isTextblock ? $start.start() : start,
        $end.parent.isTextblock ? $end.end() : end,
      ];
      const mapped = old.map(mapping, doc);
      return mapped.remove(mapped.find(from, to)).add(doc, linkedWords(doc, from, to));
    },
  },
  props: { decorations: (state) => linkHints.getState(state) },
});
