// Colleagues' carets and selections. A cursor travels as places in the draft after some number of batches.

import { type EditorState, Plugin, PluginKey } from "prosemirror-state";
import { Decoration, DecorationSet } from "prosemirror-view";
import { element } from "../dom.ts";
import type { Binding } from "./binding.ts";
import { type Line, mappingOf, stepsIn } from "./line.ts";
import { toShared, toShown } from "./private.ts";

export interface Cursor {
  tab: string;
  name: string;
  /** The class of the person's colour. */
  hue: string;
  cursor: string;
}

export const cursorsKey = new PluginKey<DecorationSet>("cursors");

export const cursors = new Plugin({
  key: cursorsKey,
  state: {
    init: () => DecorationSet.empty,
    apply: (tr, old): DecorationSet => tr.getMeta(cursorsKey) ?? old.map(tr.mapping, tr.doc),
  },
  props: { decorations: (state) => cursorsKey.getState(state) },
});

export function cursorOf({ selection }: EditorState, { pieces }: Binding, line: Line): string {
  const back = mappingOf(stepsIn(line.pending)).invert();
  const places = [selection.anchor, selection.head].map((pos) => back.map(toShared(pieces, pos), -1));
  return JSON.stringify([line.entries.length, ...places, line.tab]);
}

/** Follow a cursor to the end of the line. Its own tab's typing takes it along. */
function placesOf({ cursor }: Cursor, line: Line): number[] | null {
  const found = /^\[(\d{1,9}),(\d{1,9}),(\d{1,9}),"(\w+)"\]$/.exec(cursor);
  if (!found) return null;
  const [[count, ...places], tab] = [found.slice(1, 4).map(Number), found[4]];
  const since = [...line.entries.slice(count), ...line.pending];
  return places.map((place) => {
    const pos = since.reduce((at, run) => mappingOf(stepsIn([run])).map(at, run.tab === tab ? 1 : -1), place);
    return Math.min(pos, line.doc.content.size);
  });
}

export function drawn(
  { doc }: EditorState,
  { pieces, line }: Binding,
  all: readonly Cursor[],
): DecorationSet {
  const decorations = all.flatMap((one) => {
    const [anchor, head] = (line && placesOf(one, line))?.map((pos) => toShown(pieces, pos, -1)) ?? [];
    if (head === undefined) return [];
    const { tab, name, hue } = one;
    const caret = () => element("span", { class: `cursor ${hue}`, "data-name": name, "aria-hidden": "true" });
    const range = Decoration.inline(Math.min(anchor, head), Math.max(anchor, head), {
      class: `theirs ${hue}`,
    });
    return [
      ...(anchor === head ? [] : [range]),
      ...(doc.resolve(head).parent.inlineContent
        ? [Decoration.widget(head, caret, { key: tab + name, side: 1 })]
        : []),
    ];
  });
  return DecorationSet.create(doc, decorations);
}
