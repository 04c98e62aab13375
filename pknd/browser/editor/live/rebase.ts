// Moving steps behind those that were numbered first. It is prosemirror-collab's method, with three additions:
// the steps may be a colleague's, no typed word is dropped, and two people's letters do not interleave.

import { Fragment, type Node, Slice } from "prosemirror-model";
import { Mapping, ReplaceStep, replaceStep, type Step, StepMap, Transform } from "prosemirror-transform";
import { schema } from "../markdown/schema.ts";
import { type Change, tryStep, withStep } from "./changes.ts";

export interface Run {
  id: string;
  steps: (Step | null)[];
  /** Nobody typed its words, so it yields to any change at their place. */
  isRereading?: boolean;
}

/** Make the step that takes another's place, for the document that the rebase has reached. */
export type Replacement = (tr: Transform) => Step | null;

export interface Rebased<T> {
  /** The runs that `over` lacks, with their new steps. */
  runs: T[];
  doc: Node;
  /** From the document after the old runs to `doc`. */
  mapping: Mapping;
  /** The places of `doc` that the others changed. */
  changes: Change[];
}

function insertedSizes(map: StepMap): string {
  const sizes: number[] = [];
  map.forEach((_from, _to, from, to) => {
    sizes.push(to - from);
  });
  return sizes.join();
}

function leavesOf(content: Fragment): Node[] {
  const leaves: Node[] = [];
  content.descendants((node) => void (node.isInline && leaves.push(node)));
  return leaves;
}

const closed = (nodes: readonly Node[]) => new Slice(Fragment.fromArray(nodes), 0, 0);

/** List the forms that a step may take in a changed document, the best first. */
function* formsOf(step: Step, mapping: Mapping, doc: Node, changes: Change[]): Generator<Step | null> {
  const own = step instanceof ReplaceStep ? leavesOf(step.slice.content) : [];
  if (!(step instanceof ReplaceStep) || (!own.length && step.toJSON().structure))
    return yield step.map(mapping);
  // Typing holds on to the letter before it.
  const left = mapping.mapResult(step.from, -1);
  const from = step.from === step.to && !left.deleted ? left.pos : mapping.map(step.from, 1);
  const to = step.from === step.to ? from : Math.max(from, mapping.map(step.to, -1));
  // Nobody deletes words that they have not seen.
  const unseen = changes
    .filter((one) => one.from < to && one.to > from)
    .flatMap((one) => leavesOf(doc.slice(Math.max(one.from, from), Math.min(one.to, to)).content));
  const { slice } = step;
  const words = [...own, ...unseen];
  if (from === to && (!slice.size || (!own.length && left.deletedAcross))) return;
  if (!unseen.length) yield new ReplaceStep(from, to, slice);
  const isInline = slice.content.firstChild?.isInline !== false;
  const more = unseen.length && !isInline && schema.nodes.paragraph.create(null, unseen);
  const whole = more ? new Slice(slice.content.addToEnd(more), slice.openStart, 0) : slice;
  if (words.length || to > from) yield replaceStep(doc, from, to, isInline ? closed(words) : whole);
  const text = own.map((one) => one.textContent).join("");
  if (text) yield replaceStep(doc, from, from, closed([schema.text(text)]));
  if (own.length) {
    const end = doc.content.size;
    yield new ReplaceStep(end, end, closed([schema.nodes.paragraph.create(null, own)]));
  }
}

function isTouched(step: Step, mapping: Mapping): boolean {
  if (!(step instanceof ReplaceStep)) return false;
  const [from, to] = [mapping.mapResult(step.from, 1), mapping.mapResult(step.to, -1)];
  if (step.from === step.to) return from.deletedAcross;
  return from.deleted || to.deleted || to.pos - from.pos !== step.to - step.from;
}

/** Move `old` behind `over`. Both began at one document, and `over` led to `doc`. A run in both counts once. */
export function rebase<T extends Run>(
  old: readonly T[],
  over: readonly Run[],
  doc: Node,
  replacements?: ReadonlyMap<Step, Replacement>,
): Rebased<T> {
  const mapping = new Mapping();
  const undone = new Map<string, number[]>();
  for (const { id, steps } of old.toReversed()) {
    const slots: number[] = [];
    for (let at = steps.length - 1; at >= 0; at--) {
      slots[at] = mapping.maps.length;
      mapping.appendMap(steps[at]?.getMap().invert() ?? StepMap.empty);
    }
    undone.set(id, slots);
  }
  let changes: Change[] = [];
  const append = (map: StepMap, slot?: number) => {
    const isAlike = slot !== undefined && insertedSizes(mapping.maps[slot].invert()) === insertedSizes(map);
    mapping.appendMap(map, isAlike ? slot : undefined);
  };
  for (const { id, steps } of over) {
    const slots = undone.get(id);
    undone.delete(id);
    for (const [at, step] of steps.entries()) {
      if (!step) continue;
      append(step.getMap(), slots?.[at]);
      changes = withStep(changes, step.getMap(), !slots);
    }
  }

  const tr = new Transform(doc);
  const redo = (step: Step, slot: number, run: Run): Step | null => {
    const replacement = replacements?.get(step)?.(tr);
    if (replacement) {
      tr.step(replacement);
      changes = withStep(changes, replacement.getMap());
      append(replacement.getMap());
    }
    if (replacement !== undefined) return replacement;
    if (run.isRereading && isTouched(step, mapping.slice(slot + 1))) return null;
    for (const form of formsOf(step, mapping.slice(slot + 1), tr.doc, changes)) {
      if (!tryStep(tr, form)) continue;
      changes = withStep(changes, form.getMap(), false);
      if (isWrapped(step, form)) {
        // The next letters belong into the new paragraph too.
        mapping.appendMap(new StepMap([form.from, form.to - form.from, 2]));
        mapping.appendMap(new StepMap([form.from + 1, 0, form.slice.size - 2]), slot);
      } else append(form.getMap(), slot);
      return form;
    }
    return null;
  };
  const runs = old.flatMap((run) => {
    const slots = undone.get(run.id);
    return slots ? { ...run, steps: run.steps.map((step, at) => step && redo(step, slots[at], run)) } : [];
  });
  return { runs, doc: tr.doc, mapping, changes };
}

/** Tell whether words that lost their paragraph have got one of their own. */
function isWrapped(step: Step, form: Step): form is ReplaceStep {
  if (!(step instanceof ReplaceStep && form instanceof ReplaceStep) || form.slice.openStart) return false;
  const block = form.slice.content.firstChild;
  return Boolean(
    block?.isTextblock && block.content.eq(step.slice.content) && form.slice.size === block.nodeSize,
  );
}
