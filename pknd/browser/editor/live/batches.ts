// The content of a batch, which daemons pass on unread. Every tab skips a bad batch in the same way.

import { Node } from "prosemirror-model";
import { Step } from "prosemirror-transform";
import { schema } from "../markdown/schema.ts";

/** A batch as the daemon has it. Its `tab` and `seq` name it for ever. */
export interface Batch {
  tab: string;
  seq: number;
  steps: string;
  by?: string;
}

export interface Fields {
  title?: string;
  tags?: string;
}

/** A step that no longer applies stays as null, so that two copies of a batch can be paired step by step. */
export interface Content {
  steps: (Step | null)[];
  fields: Fields;
}

const KINDS = "replace replaceAround addMark removeMark addNodeMark removeNodeMark attr".split(" ");
export const MOST_STEPS = 1000;
const MOST_FIELD_CHARS = 4000;
/** Each step is small, but they add up. The daemon publishes no longer text from the editor. */
const MOST_POSITIONS = 2_000_000;
/** Deeper than Markdown is read, and far from the end of the stack. */
const MOST_DEPTH = 120;

export const encoded = ({ steps, fields }: Content) => JSON.stringify({ steps, ...fields });

const heights = new WeakMap<Node, number>();

/** Check what has not been checked before. */
function heightOf(node: Node): number {
  let height = heights.get(node);
  if (height !== undefined) return height;
  if (node.isTextblock || node.isLeaf) node.check();
  else if (
    !Node.fromJSON(schema, { type: node.type.name, attrs: node.attrs }).type.validContent(node.content)
  )
    throw new RangeError(`invalid content of ${node.type.name}`);
  if (node.type === schema.nodes.comment) throw new RangeError("a hidden comment");
  // Editors fill up short rows.
  if (node.type === schema.nodes.table) {
    const width = node.children.reduce((most, row) => Math.max(most, row.childCount), 0);
    if (width * node.childCount > Math.max(node.content.size, 1000)) throw new RangeError("a ragged table");
  }
  height = 1 + node.children.reduce((most, child) => Math.max(most, heightOf(child)), 0);
  heights.set(node, height);
  return height;
}

/** Throw unless a document may be shared. */
export function checkShared(doc: Node): void {
  if (doc.content.size > MOST_POSITIONS || heightOf(doc) > MOST_DEPTH) throw new RangeError("too large");
}

function stepOf(json: Record<string, unknown>): Step {
  const { openStart = 0, openEnd = 0 } = (json.slice ?? {}) as Record<string, unknown>;
  const places = [json.pos, json.from, json.gapFrom, json.gapTo, json.to].filter((one) => one !== undefined);
  const isCount = (one: unknown) => Number.isInteger(one) && Number(one) >= 0;
  const isSound =
    KINDS.includes(json.stepType as string) &&
    [...places, json.insert ?? 0, openStart, openEnd].every(isCount) &&
    places.every((one, at) => !at || Number(places[at - 1]) <= Number(one));
  if (!isSound) throw new RangeError("invalid step");
  return Step.fromJSON(schema, json);
}

/** Read a batch, and apply it to a document. A bad one changes nothing. */
export function applied(doc: Node, batch: Batch): Content & { doc: Node } {
  try {
    const { steps = [], title, tags } = JSON.parse(batch.steps || "{}");
    const given = Object.entries({ title, tags }).filter(([, value]) => value !== undefined);
    if (given.some(([, value]) => typeof value !== "string" || value.length > MOST_FIELD_CHARS))
      throw new RangeError("invalid field");
    if (steps.length > MOST_STEPS) throw new RangeError("too many steps");
    const read: (Step | null)[] = steps.map((json: Record<string, unknown> | null) => json && stepOf(json));
    let after = doc;
    for (const step of read) {
      if (!step) continue;
      let growth = 0;
      step.getMap().forEach((from, to, newFrom, newTo) => {
        growth += newTo - newFrom - (to - from);
      });
      const next = step.apply(after).doc;
      // Positions are mapped by what a step says of itself.
      if (next?.content.size !== after.content.size + growth) throw new RangeError("the step does not fit");
      after = next;
    }
    checkShared(after);
    return { doc: after, steps: read.map((step) => step || null), fields: Object.fromEntries(given) };
  } catch {
    return { doc, steps: [], fields: {} };
  }
}
