// The batches that bring an earlier draft into the present one: one for each writer, and no deleted word in any.

import type { Node } from "prosemirror-model";
import { applied, type Batch, encoded, type Fields, MOST_STEPS } from "./batches.ts";
import { fewSteps, stepsBetween, withoutPassingWords } from "./changes.ts";
import { Draft, type Start } from "./draft.ts";
import { carried, type Line } from "./line.ts";
import { afterMerges, type Merge, type MergeNow, type Tabs, tabsOf, withWriters } from "./table-clashes.ts";

/** A tab's batches behind the number `after`. */
interface Typing {
  tab: string;
  after: number;
}

export interface Earlier extends Start {
  batches: Batch[];
  known: number;
  time: number;
  ask: boolean;
  writers: string[];
  discarded: (Typing & { name: string })[];
  /** The tabs of each writer whose words stay apart. The first tab names that writer's batch. */
  shares: Typing[][];
}

/** The present draft without and with the changes of one writer and of all before him. */
interface Stage {
  tab: string;
  before: Node;
  after: Node;
  fields: Fields;
  /** The number of the draft's batches that `before` has. */
  count: number;
}

export function replayed(earlier: Earlier): Draft {
  const old = new Draft(earlier);
  old.line.receive(0, earlier.batches, "");
  return old;
}

export async function stagesOf(earlier: Earlier, draft: Draft, merge: Merge): Promise<Stage[]> {
  const old = replayed(earlier);
  const { shares, discarded, known } = earlier;
  const states = await afterMerges(merge, (mergeNow) =>
    shares.map((_, at) => old.line.without([...discarded, ...shares.slice(at + 1).flat()], mergeNow)),
  );
  const last = states[states.length - 1].fields;
  const reached = old.line.docAt(known);
  let previous = old.line.fieldsAt(known);
  const stages: Stage[] = [];
  for (const [at, state] of states.entries()) {
    // A title that somebody has replaced is a deleted word too.
    const names = (["title", "tags"] as const).filter(
      (name) => state.fields[name] === last[name] && previous[name] !== last[name],
    );
    const fields = Object.fromEntries(names.map((name) => [name, last[name]]));
    const { entries } = draft.line;
    const count = entries.length;
    // Another start has the words of people who never were in the draft.
    const tabs: Tabs = [
      old.text === draft.text ? tabsOf(entries) : "",
      tabsOf(shares.slice(0, at + 1).flat()),
    ];
    const [before, merged] = await changeOf(old, reached, state.doc, draft, merge);
    const after =
      merged === state.doc ? merged : merged.copy(withWriters(merged.content, before.content, tabs));
    stages.push({ tab: shares[at][0].tab, before, after, fields, count });
    previous = { ...previous, ...fields };
  }
  return stages;
}

/** Return `draft`'s document without and with the changes that lead from `reached` to `wanted` in `old`. */
async function changeOf(old: Draft, reached: Node, wanted: Node, draft: Draft, merge: Merge) {
  const { confirmed, base, start, fields } = draft.line;
  // Markdown would lose what a writer is in the middle of, such as a space or an empty line.
  if (base === start && reached.eq(confirmed)) return [confirmed, wanted];
  const { title } = fields;
  const theirs = draft.textOf(confirmed, title);
  const texts = { mine: old.textOf(wanted, title), theirs, since: old.textOf(reached, title) };
  return [draft.docOf(theirs, title), draft.docOf(await merge(texts), title)];
}

export function batchesOf(
  stages: readonly Stage[],
  { confirmed, entries }: Line,
  merge: MergeNow,
): Pick<Batch, "tab" | "steps">[] {
  const carriedOver = stages.map(({ before, after, count }, at) => {
    const tabs: Tabs = [tabsOf(entries.slice(count)), tabsOf(stages.slice(0, at + 1))];
    return carried(before, after, confirmed, tabs, merge).doc;
  });
  const last = carriedOver[carriedOver.length - 1];
  let doc = confirmed;
  return stages.map(({ tab, fields }, at) => {
    const next = withoutPassingWords(confirmed, carriedOver[at], last);
    const fine = stepsBetween(doc, next);
    const steps = encoded({ steps: fine.length > MOST_STEPS ? fewSteps(doc, next) : fine, fields });
    doc = applied(doc, { tab, seq: 0, steps }).doc;
    // A batch that every tab skips would still count as the joined draft.
    if (!doc.eq(next)) throw new RangeError("the earlier draft does not fit");
    return { tab, steps };
  });
}
