// A long pasted text is one step, and may not fit a batch. Several smaller steps make the same document.

import type { Node } from "prosemirror-model";
import { ReplaceStep, type Step, Transform } from "prosemirror-transform";
import { fewSteps } from "./changes.ts";

export const bytesOf = (text: string) => new TextEncoder().encode(text).length;
export const sizeOf = (step: Step) => bytesOf(JSON.stringify(step)) + 1;

/** Delete the inserted text piece by piece from its end, and return the way back. The editor makes each piece fit. */
export function split(step: Step, before: Node, after: Node, mostBytes: number): Step[] {
  if (!(step instanceof ReplaceStep) || sizeOf(step) <= mostBytes) return [step];
  const steps: Step[] = [];
  let doc = after;
  let end = step.from + step.slice.size;
  let length = Math.floor((step.slice.size * mostBytes) / sizeOf(step) / 2);
  while (length > 0 && end > step.from) {
    const from = Math.max(step.from, end - length);
    const tr = new Transform(doc).delete(from, end);
    const back = tr.steps.map((one, at) => one.invert(tr.docs[at]));
    if (back.some((one) => sizeOf(one) > mostBytes)) length >>= 1;
    else {
      steps.push(...back);
      [doc, end] = [tr.doc, from];
    }
  }
  return [...(before.eq(doc) ? [] : fewSteps(before, doc)), ...steps.reverse()];
}
