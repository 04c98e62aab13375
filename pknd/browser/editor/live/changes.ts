// Steps that turn one document into another, and touch as little as they can.

import type { Node } from "prosemirror-model";
import { ReplaceStep, type Step, type StepMap, Transform } from "prosemirror-transform";
import { type Gap, gapsOf, matches, pairGap } from "../markdown/diff.ts";

/** A range of a changed document, and the size of what stood there before. */
export interface Change {
  from: number;
  to: number;
  removed: number;
}

/** Add a step to a sorted list of changes. Without `counts` the step only moves them. */
export function withStep(changes: readonly Change[], map: StepMap, counts = true): Change[] {
  let all = [...changes];
  map.forEach((oldFrom, oldTo, from, to) => {
    const end = from + oldTo - oldFrom;
    const moved = (pos: number) => (pos >= end ? pos + to - end : Math.min(pos, from));
    const made = { from, to, removed: end - from };
    const kept: Change[] = [];
    for (const one of all) {
      if (counts && one.from <= end && one.to >= from) {
        made.removed += one.removed - (Math.min(one.to, end) - Math.max(one.from, from));
        [made.from, made.to] = [Math.min(made.from, one.from), Math.max(made.to, moved(one.to))];
      } else {
        const start = moved(one.from);
        kept.push({ ...one, from: start, to: Math.max(start, one.to > from ? moved(one.to) : one.to) });
      }
    }
    all = counts ? [...kept, made].sort((one, other) => one.from - other.from) : kept;
  });
  return all;
}

export const changesOf = (steps: readonly Step[]) =>
  steps.reduce<Change[]>((changes, step) => withStep(changes, step.getMap()), []);

/** Apply a step if it fits. Steps also throw, where a position lies outside the document. */
export function tryStep(tr: Transform, step: Step | null): step is Step {
  try {
    return step !== null && !tr.maybeStep(step).failed;
  } catch {
    return false;
  }
}

/** Make changes from the top down. One that cannot stand alone, like a list's opening, takes in the next. */
function make(tr: Transform, target: Node, changes: readonly Change[]): void {
  let open: Change | null = null;
  for (const next of changes) {
    const change: Change = open
      ? { from: open.from, to: next.to, removed: open.removed + next.from - open.to + next.removed }
      : next;
    const { from, to, removed } = change;
    if (from > to || to > target.content.size || removed < 0) return;
    const isMade = tryStep(tr, new ReplaceStep(from, from + removed, target.slice(from, to)));
    open = isMade ? null : change;
  }
}

const keys = new WeakMap<Node, string>();
function keyOf(block: Node): string {
  if (!keys.has(block)) keys.set(block, JSON.stringify(block));
  return keys.get(block) as string;
}

/** Words, single signs, and the edges of nodes. `starts` has one more entry, for the end. */
function tokensOf(blocks: readonly Node[], start: number): { keys: string[]; starts: number[] } {
  const tokens = { keys: [] as string[], starts: [start] };
  const add = (key: string, size: number) =>
    tokens.starts.push(tokens.starts[tokens.keys.push(key) - 1] + size);
  const walk = (node: Node) => {
    const marks = node.marks.length ? JSON.stringify(node.marks) : "";
    if (node.text)
      for (const [word] of node.text.matchAll(/[\p{L}\p{M}\p{N}]+|./gsu))
        add(`"${marks}${word}`, word.length);
    else add(node.type.name + JSON.stringify(node.attrs) + marks, 1);
    if (node.isLeaf) return;
    node.forEach(walk);
    add("", 1);
  };
  blocks.forEach(walk);
  return tokens;
}

const sizeOf = (blocks: readonly Node[]) => blocks.reduce((sum, block) => sum + block.nodeSize, 0);

export const isConflict = (node: Node) => node.attrs.kind === "conflict" && node.type.name === "raw_block";
/** A table's conflict is one block with all its rows. */
export const mayBeTable = (node: Node) => node.type.name === "table" || isConflict(node);

/** List the runs of blocks that differ. A changed table is a run of its own, so that no step crosses its edge. */
function changedRuns(old: readonly Node[], now: readonly Node[]): Gap[] {
  const found = matches(old.map(keyOf), now.map(keyOf));
  for (const gap of gapsOf(found, old.length))
    pairGap(found, gap, (i, j) => Number(mayBeTable(old[i]) && mayBeTable(now[j])));
  const tables = found.flatMap((i, j): Gap[] =>
    i < 0 || keyOf(old[i]) === keyOf(now[j]) ? [] : [[i, i + 1, j, j + 1]],
  );
  return [...gapsOf(found, old.length), ...tables].sort(
    (one, other) => one[0] - other[0] || one[2] - other[2],
  );
}

/** Compare two documents: the blocks that differ, and the words within each run of them. */
export function compared(doc: Node, target: Node): { blocks: Change; words: Change[] }[] {
  const [old, now] = [doc.children, target.children];
  return changedRuns(old, now).map(([i, iEnd, j, jEnd]) => {
    const from = sizeOf(now.slice(0, j));
    const [before, after] = [tokensOf(old.slice(i, iEnd), 0), tokensOf(now.slice(j, jEnd), from)];
    const change = ([x, xEnd, y, yEnd]: number[]) => ({
      from: after.starts[y],
      to: after.starts[yEnd],
      removed: before.starts[xEnd] - before.starts[x],
    });
    return {
      blocks: change([0, before.keys.length, 0, after.keys.length]),
      words: gapsOf(matches(before.keys, after.keys), before.keys.length).map(change),
    };
  });
}

/** A word stays its writer's if another makes it bold. A link's address is words too, and so stays. */
function unformatted(doc: Node): Node {
  const tr = new Transform(doc);
  for (const type of Object.values(doc.type.schema.marks))
    if (type.name !== "link") tr.removeMark(0, doc.content.size, type);
  return tr.doc;
}

/** Take out of `middle` the words that were typed after `first`, and are deleted in `last`. */
export function withoutPassingWords(first: Node, middle: Node, last: Node): Node {
  const plain = unformatted(middle);
  const lackedBy = (doc: Node) => compared(unformatted(doc), plain).flatMap((run) => run.words);
  const deleted = lackedBy(last);
  const tr = new Transform(middle);
  for (const typed of lackedBy(first))
    for (const gone of deleted) {
      const [from, to] = [Math.max(typed.from, gone.from), Math.min(typed.to, gone.to)];
      if (from < to) tr.delete(tr.mapping.map(from), tr.mapping.map(to));
    }
  return tr.doc;
}

/** Replace each run of changed blocks in one step. */
export function fewSteps(doc: Node, target: Node): Step[] {
  const tr = new Transform(doc);
  make(
    tr,
    target,
    compared(doc, target).map((run) => run.blocks),
  );
  return tr.steps;
}

/** Find the steps. `expected` are tried first, since a comparison cannot tell which of two equal letters is new. */
export function stepsBetween(doc: Node, target: Node, expected: readonly Change[] = []): Step[] {
  let tr = new Transform(doc);
  make(tr, target, expected);
  if (tr.doc.eq(target)) return tr.steps;
  tr = new Transform(doc);
  for (const { blocks, words } of compared(doc, target)) {
    const fine = new Transform(tr.doc);
    make(fine, target, words);
    const isWhole =
      fine.doc.content.size - tr.doc.content.size === blocks.to - blocks.from - blocks.removed &&
      fine.doc.slice(blocks.from, blocks.to).eq(target.slice(blocks.from, blocks.to));
    if (isWhole) for (const step of fine.steps) tr.step(step);
    else make(tr, target, [blocks]);
  }
  return tr.doc.eq(target) ? tr.steps : [new ReplaceStep(0, doc.content.size, target.slice(0))];
}
