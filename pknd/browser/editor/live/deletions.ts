// Colleagues' words that the writer has deleted. When undo brings them back, they are still the colleagues'.

import type { Node } from "prosemirror-model";

export interface Span {
  from: number;
  to: number;
}

/** A deleted stretch of the document. Positions within it count from its start. */
export interface Deletion {
  at: number;
  size: number;
  text: string;
  theirs: Span[];
  /** Earlier deletions within it or at its edges, the oldest first. */
  inner: Deletion[];
}

export const isWithin = ({ at }: Deletion, { from, to }: Span) => from <= at && at <= to;
const shifted = (spans: Span[], by: number) =>
  spans.map(({ from, to }) => ({ from: from + by, to: to + by }));
const moved = (all: Deletion[], by: number) => all.map((one) => ({ ...one, at: one.at + by }));

/** Describe the deletion of a span, with the colleagues' words and the earlier deletions in it. */
export function deletionOf(doc: Node, { from, to }: Span, theirs: Span[], inner: Deletion[]): Deletion {
  const text = doc.textBetween(from, to);
  return { at: to, size: to - from, text, theirs: shifted(theirs, -from), inner: moved(inner, -from) };
}

/**
 * Find the colleagues' words in a span that the history has inserted at the place of the deletions `near`.
 * The history joins a run of deletions into one step. The latest of them lies at one end of the span.
 */
export function restored(doc: Node, span: Span, near: Deletion[]): { theirs: Span[]; left: Deletion[] } {
  const theirs: Span[] = [];
  const left = near.map((one) => ({ ...one, at: span.to }));
  let { from, to } = span;
  for (let latest = left.at(-1); latest && latest.size <= to - from; latest = left.at(-1)) {
    const { size, text, inner } = latest;
    const ends = inner.at(-1)?.at === 0 ? [to - size, from] : [from, to - size];
    const start = ends.find((at) => doc.textBetween(at, at + size) === text);
    if (start === undefined) break;
    theirs.push(...shifted(latest.theirs, start));
    left.splice(-1, 1, ...moved(inner, start));
    if (start === from) from += size;
    else to -= size;
  }
  return { theirs, left };
}
