// Undo spares colleagues' words. The history deletes what the writer inserted, with all that was typed into it since.

import { isHistoryTransaction } from "prosemirror-history";
import { Fragment, type Node } from "prosemirror-model";
import { Plugin, PluginKey, type Transaction } from "prosemirror-state";
import { schema } from "../markdown/schema.ts";
import { REMOTE } from "./binding.ts";
import { changesOf } from "./changes.ts";
import { type Deletion, deletionOf, isWithin, restored, type Span } from "./deletions.ts";

/** A range that colleagues wrote. If the writer has moved it, the history holds its words at their former place. */
interface Range {
  from: number;
  to: number;
  isMoved?: boolean;
  /** The writer had deleted it, and undo has brought it back. So redo may delete it again. */
  isRestored?: boolean;
}

/** Colleagues' words from one block that a change has deleted, and the place where they stood. */
interface Loss {
  at: number;
  words: Fragment;
  isMoved?: boolean;
}

interface Known {
  ranges: Range[];
  losses: Loss[];
  deletions: Deletion[];
}

const key = new PluginKey<Known>();
const isRedo = (tr: Transaction) => Boolean(tr.getMeta("history$")?.redo);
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
    if (
      last &&
      last.to >= range.from &&
      last.isMoved === range.isMoved &&
      last.isRestored === range.isRestored
    )
      last.to = Math.max(last.to, range.to);
    else if (range.from < range.to) all.push({ ...range });
  }
  return all;
}

/** Split ranges into their parts outside a span, and those within it. */
function splitAt(ranges: Range[], span: Span): [Range[], Range[]] {
  const clipped = (from: number, to: number) =>
    ranges
      .map((range) => ({ ...range, from: Math.max(range.from, from), to: Math.min(range.to, to) }))
      .filter((range) => range.from < range.to);
  return [[...clipped(0, span.from), ...clipped(span.to, Infinity)], clipped(span.from, span.to)];
}

/** Follow the ranges through a change. */
function followed(before: Known, tr: Transaction): Known {
  const isTheirs = tr.getMeta(REMOTE) || tr.getMeta(key);
  const isHistory = isHistoryTransaction(tr);
  const deleted: Loss[] = [];
  let { ranges, deletions } = before;
  for (const [index, map] of tr.mapping.maps.entries()) {
    const [doc, next] = [tr.docs[index], tr.docs[index + 1] ?? tr.doc];
    const returned: Range[] = [];
    const placed: Deletion[] = [];
    map.forEach((from, to, newFrom, newTo) => {
      const [outside, within] = splitAt(ranges, { from, to });
      ranges = outside;
      if (isTheirs) return;
      // What the writer deletes on purpose is not put back.
      const meant = within.filter(({ isRestored }) => !isHistory || (isRestored && isRedo(tr)));
      const lost = within.filter((one) => !(isHistory && meant.includes(one)));
      for (const { isMoved, ...range } of joined(lost.map((one) => ({ ...one, isRestored: false }))))
        for (const { words } of wordsIn(doc, range.from, range.to))
          deleted.push({ words, at: tr.mapping.slice(index).map(to), isMoved });

      const near = deletions.filter((one) => isWithin(one, { from, to }));
      if (isHistory && !isRedo(tr)) {
        const { theirs, left } = restored(next, { from: newFrom, to: newTo }, near);
        returned.push(...theirs.map((span) => ({ ...span, isRestored: true })));
        placed.push(...left);
      } else if (from < to && meant.length + near.length) {
        placed.push({ ...deletionOf(doc, { from, to }, meant, near), at: newTo });
      } else return;
      deletions = deletions.filter((one) => !near.includes(one));
    });
    ranges = ranges.map((range) => ({ ...range, from: map.map(range.from), to: map.map(range.to, -1) }));
    ranges.push(...returned);
    deletions = [...deletions.map((one) => ({ ...one, at: map.map(one.at) })), ...placed];
  }
  const changes = isTheirs || deleted.length ? changesOf(tr.steps) : [];
  if (isTheirs)
    return {
      ranges: joined([...ranges, ...changes.map((one) => ({ ...one, isMoved: tr.getMeta(key) }))]),
      losses: [],
      deletions,
    };

  const inserted = changes.flatMap(({ from, to }) => wordsIn(tr.doc, from, to));
  const losses = deleted.filter(({ words, isMoved }) => {
    const text = textOf(words);
    const copy = (isMoved || !isHistory) && inserted.find((one) => textOf(one.words).includes(text));
    if (!copy) return isHistory;
    const from = copy.at + textOf(copy.words).indexOf(text);
    const range = { from, to: from + words.size, isMoved: true };
    ranges = [...splitAt(ranges, range)[0], range];
    return false;
  });
  return { ranges: joined(ranges), losses, deletions };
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

function countRaggedTables(doc: Node): number {
  let count = 0;
  doc.descendants((node) => {
    if (node.type !== schema.nodes.table) return !node.isTextblock;
    if (node.children.some((row) => row.childCount !== node.child(0).childCount)) count++;
    return false;
  });
  return count;
}

/** It must come before other plugins that append changes. */
export const sparingUndo = new Plugin<Known>({
  key,
  // The history knows no cell of a row or column that a colleague has added since. Values would change their heads.
  filterTransaction: (tr) =>
    !isHistoryTransaction(tr) || countRaggedTables(tr.doc) <= countRaggedTables(tr.before),
  state: {
    init: () => ({ ranges: [], losses: [], deletions: [] }),
    apply: (tr, known) => (tr.docChanged ? followed(known, tr) : known),
  },
  appendTransaction(transactions, _, state) {
    const losses = key.getState(state)?.losses.toSorted((one, other) => one.at - other.at);
    if (!losses?.length || !transactions.some((tr) => tr.docChanged)) return null;
    const { tr } = state;
    for (let index = losses.length; index--;)
      putBack(tr, losses[index], losses[index - 1]?.at !== losses[index].at);
    return tr.setMeta(key, true);
  },
});
