// Undo spares colleagues' words. The history deletes what the writer inserted, with all that was typed into it since.

import { isHistoryTransaction } from "prosemirror-history";
import { Fragment, type Node } from "prosemirror-model";
import { Plugin, PluginKey, type Transaction } from "prosemirror-state";
import { schema } from "../markdown/schema.ts";
import { REMOTE } from "./binding.ts";
import { changesOf } from "./changes.ts";

/** A range that colleagues wrote. If the writer has moved it, the history holds its words at their former place. */
interface Range {
  from: number;
  to: number;
  isMoved?: boolean;
}

/** Colleagues' words from one block that a change has deleted, and the place where they stood. */
interface Loss {
  at: number;
  words: Fragment;
  isMoved?: boolean;
}

const key = new PluginKey<{ ranges: Range[]; losses: Loss[] }>();
const textOf = (content: Fragment) => content.textBetween(0, content.size, "", "\ufffc");

/** List the parts of lines within a range. */
function wordsIn(doc: Node, from: number, to: number): Loss[] {
  const found: Loss[] = [];
  if (from < to)
    doc.nodesBetween(from, to, ({ isTextblock, content }, pos) => {
      const [at, end] = [Math.max(from, pos + 1), Math.min(to, pos + 1 + content.size)];
      if (isTextblock && at < end) found.push({ at, words: content.cut(at - pos - 1, end - pos - 1) });
      return !isTextblock;
    });
  return found.filter(({ words }) => textOf(words).trim());
}

function joined(ranges: Range[]): Range[] {
  const all: Range[] = [];
  for (const range of ranges.sort((one, other) => one.from - other.from)) {
    const last = all.at(-1);
    if (last && last.to >= range.from && last.isMoved === range.isMoved)
      last.to = Math.max(last.to, range.to);
    else if (range.from < range.to) all.push({ ...range });
  }
  return all;
}

/** Follow the ranges through a change. */
function followed(before: Range[], tr: Transaction): { ranges: Range[]; losses: Loss[] } {
  const isTheirs = tr.getMeta(REMOTE) || tr.getMeta(key);
  const deleted: Loss[] = [];
  let ranges = before;
  for (const [index, map] of tr.mapping.maps.entries()) {
    map.forEach((start, end) => {
      ranges = ranges.flatMap((range) => {
        if (range.to <= start || range.from >= end) return range;
        for (const { words } of isTheirs
          ? []
          : wordsIn(tr.docs[index], Math.max(range.from, start), Math.min(range.to, end)))
          deleted.push({ words, at: tr.mapping.slice(index).map(end), isMoved: range.isMoved });
        return [
          { ...range, to: start },
          { ...range, from: end },
        ].filter(({ from, to }) => from < to);
      });
    });
    ranges = ranges.map((range) => ({ ...range, from: map.map(range.from), to: map.map(range.to, -1) }));
  }
  const changes = isTheirs || deleted.length ? changesOf(tr.steps) : [];
  if (isTheirs)
    return {
      ranges: joined([...ranges, ...changes.map((one) => ({ ...one, isMoved: tr.getMeta(key) }))]),
      losses: [],
    };

  const inserted = changes.flatMap(({ from, to }) => wordsIn(tr.doc, from, to));
  const losses = deleted.filter(({ words, isMoved }) => {
    const text = textOf(words);
    const copy =
      (isMoved || !isHistoryTransaction(tr)) && inserted.find((one) => textOf(one.words).includes(text));
    if (!copy) return isHistoryTransaction(tr);
    const from = copy.at + textOf(copy.words).indexOf(text);
    ranges.push({ from, to: from + words.size, isMoved: true });
    return false;
  });
  return { ranges: joined(ranges), losses };
}

/** Put words into the line at their place, or else into a paragraph behind the row or entry that is gone. */
function putBack(tr: Transaction, { at, words }: Loss, isAlone: boolean): void {
  const $at = tr.doc.resolve(at);
  const paragraph = Fragment.from(schema.nodes.paragraph.create(null, words));
  for (let depth = $at.depth; depth >= 0; depth--) {
    const index = $at.indexAfter(depth);
    const fitting = (isAlone ? [words, paragraph] : [paragraph]).find((one) =>
      $at.node(depth).canReplace(index, index, one),
    );
    if (!fitting) continue;
    tr.insert(depth === $at.depth ? at : $at.after(depth + 1), fitting);
    return;
  }
}

/** It must come before other plugins that append changes. */
export const sparingUndo = new Plugin<ReturnType<typeof followed>>({
  key,
  state: {
    init: () => ({ ranges: [], losses: [] }),
    apply: (tr, known) => (tr.docChanged ? followed(known.ranges, tr) : known),
  },
  appendTransaction(transactions, _, state) {
    const losses = key.getState(state)?.losses.toSorted((one, other) => one.at - other.at);
    if (!losses?.length || !transactions.some((tr) => tr.docChanged)) return null;
    const { tr } = state;
    for (let index = losses.length; index--; )
      putBack(tr, losses[index], losses[index - 1]?.at !== losses[index].at);
    return tr.setMeta(key, true);
  },
});
