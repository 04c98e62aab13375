// A shared draft in one tab: the batches that the host has numbered, and those that wait for a number.
// Typing, a takeover and a healed split are one case. Whatever the line lacks is rebased and offered again.

import type { Node } from "prosemirror-model";
import { Mapping, type Step, Transform } from "prosemirror-transform";
import {
  applied,
  type Batch,
  type Content,
  checkShared,
  encoded,
  type Fields,
  MOST_STEPS,
} from "./batches.ts";
import { type Change, changesOf, stepsBetween } from "./changes.ts";
import { leavingOut } from "./leaving-out.ts";
import type { Rebased } from "./rebase.ts";
import { bytesOf, sizeOf, split } from "./splitting.ts";
import { type MergeNow, rebaseWithTables, type TableRun, type Tabs } from "./table-clashes.ts";

/** The daemon takes 256 KiB in a batch, and 256 batches or 384 KiB in an offer. Rebasing may add a little. */
const MOST_BATCH_BYTES = 240_000;
const MOST_OFFERED = 200;

export interface Entry extends Content {
  id: string;
  tab: string;
  seq: number;
  /** A numbered batch as it came. */
  text?: string;
  isRereading?: boolean;
}

/** A change of `Line.doc` that was not typed here. `steps` make it, if they are known. */
export interface Update {
  mapping: Mapping;
  changes: Change[];
  steps?: Step[];
}

const idOf = ({ tab, seq }: { tab: string; seq: number }) => `${tab}.${seq}`;
export const stepsIn = (runs: readonly Content[]) =>
  runs.flatMap((run) => run.steps.filter((one) => one !== null));
const docAfter = (from: Node, runs: readonly Content[]) =>
  stepsIn(runs).reduce((doc, step) => step.apply(doc).doc as Node, from);
export const mappingOf = (steps: readonly Step[]) => new Mapping(steps.map((step) => step.getMap()));
export const updateOf = (steps: Step[]): Update => ({
  steps,
  mapping: mappingOf(steps),
  changes: changesOf(steps),
});

function read(from: Node, batches: readonly Batch[]): { doc: Node; entries: Entry[] } {
  let doc = from;
  const entries = batches.map((batch) => {
    const { doc: after, ...content } = applied(doc, batch);
    doc = after;
    return { ...content, id: idOf(batch), tab: batch.tab, seq: batch.seq, text: batch.steps };
  });
  return { doc, entries };
}

/** Carry the difference between two documents over to a third, which also came from the first. */
export function carried(ancestor: Node, changed: Node, onto: Node, [theirs, mine]: Tabs, merge?: MergeNow) {
  const own: TableRun = { id: "own", tab: mine, steps: stepsBetween(ancestor, changed) };
  const others = { id: "others", tab: theirs, steps: stepsBetween(ancestor, onto) };
  return rebaseWithTables(ancestor, [own], [others], onto, merge);
}

export const newName = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(8)), (byte) => byte.toString(16).padStart(2, "0")).join(
    "",
  );

export class Line {
  /** The name of this tab's batches. In another draft it has another, since a name's numbers must rise. */
  readonly tab = newName();
  private seq = 0;
  entries: Entry[] = [];
  pending: Entry[] = [];
  head = "";
  /** The document after the entries, and after the pending batches too. */
  confirmed: Node;
  doc: Node;
  private confirmedFields: Required<Fields>;
  /** The batch that has not been offered yet, and so can still grow. */
  private open: { id: string; bytes: number } | null = null;
  private offeredAt = "";
  /** A change waits that only the daemon can put into the line, and that counts its positions in `start`. */
  needsStart = false;

  /**
   * The first batch counts its positions in `base`, the document that release 0.4.0 makes of the draft's text.
   * If `start` differs, a batch leads there. All tabs name it after the draft's `key`, so it enters the line once.
   */
  constructor(
    readonly start: Node,
    private readonly startFields: Required<Fields>,
    readonly base = start,
    key = "",
  ) {
    this.confirmed = this.doc = base;
    this.confirmedFields = startFields;
    if (base === start) return;
    this.type(stepsBetween(base, start));
    const tab = key.slice(0, this.tab.length);
    this.pending = this.pending.map((one) => ({ ...one, tab, id: idOf({ ...one, tab }), isRereading: true }));
  }

  /** Opening a page is no change, so the way to `start` waits for somebody's first one. */
  get hasOffers(): boolean {
    return this.pending.some((one) => this.needsStart || this.entries.length > 0 || !one.isRereading);
  }

  get isBeforeStart(): boolean {
    return this.pending.some((one) => one.isRereading);
  }

  get fields(): Required<Fields> {
    return Object.assign({ ...this.confirmedFields }, ...this.pending.map((one) => one.fields));
  }

  /** Add what was typed here. Throws, and changes nothing, if colleagues would refuse it. */
  type(typed: readonly Step[], fields: Fields = {}): void {
    const tr = new Transform(this.doc);
    for (const step of typed) tr.step(step);
    checkShared(tr.doc);
    const steps = typed.flatMap((step, at) =>
      split(step, tr.docs[at], tr.docs[at + 1] ?? tr.doc, MOST_BATCH_BYTES),
    );
    const sizes = steps.map(sizeOf);
    if (sizes.some((size) => size > MOST_BATCH_BYTES)) throw new RangeError("too large");
    for (const [at, step] of steps.entries()) this.growing(sizes[at]).steps.push(step);
    if (Object.keys(fields).length) Object.assign(this.growing(0).fields, fields);
    this.doc = tr.doc;
  }

  /** Return the batches to offer, once for each head. */
  offer(): Batch[] {
    if (!this.hasOffers || this.offeredAt === this.head) return [];
    [this.offeredAt, this.open] = [this.head, null];
    const batches: Batch[] = [];
    let bytes = 0;
    for (const one of this.pending.slice(0, MOST_OFFERED)) {
      one.text = encoded(one);
      bytes += bytesOf(one.text);
      if (batches.length && bytes > MOST_BATCH_BYTES) break;
      batches.push({ tab: one.tab, seq: one.seq, steps: one.text });
    }
    return batches;
  }

  /** Offer again, since the connection to the daemon is new. */
  reconnected(): void {
    this.offeredAt = "";
  }

  /**
   * The line is now its first `keep` batches and these. Returns null if `doc` stays as it is.
   * If `merge` throws, nothing has changed.
   */
  receive(keep: number, batches: readonly Batch[], head: string, merge?: MergeNow): Update | null {
    const isKnown = (batch?: Batch, entry?: Entry) =>
      batch !== undefined && entry?.id === idOf(batch) && entry.text === batch.steps;
    let known = 0;
    while (isKnown(batches[known], this.entries[keep + known])) known++;
    const lost = this.entries.slice(keep + known);
    const pending = [...lost, ...this.pending];
    const fork = lost.length ? this.docAt(keep + known) : this.confirmed;
    const { doc, entries } = read(fork, batches.slice(known));
    let own = 0;
    while (
      isKnown(batches[known + own], pending[own]) &&
      entries[own].steps.length === pending[own].steps.length
    )
      own++;
    const [waiting, over] = [pending.slice(own), entries.slice(own)];
    const rebased =
      waiting.length && over.length
        ? rebaseWithTables(docAfter(fork, entries.slice(0, own)), waiting, over, doc, merge)
        : null;

    if (head !== this.head) this.offeredAt = "";
    [this.head, this.confirmed, this.pending] = [head, doc, waiting];
    this.entries.splice(keep + known);
    if (lost.length) this.confirmedFields = this.fieldsAt(this.entries.length);
    for (const one of entries) {
      this.entries.push(one);
      this.confirmedFields = { ...this.confirmedFields, ...one.fields };
    }
    if (rebased) return this.take(rebased);
    if (!over.length) return null;
    this.doc = doc;
    return updateOf(stepsIn(over));
  }

  /** Take over a branch that left the line after `keep` batches. The daemon names it again if this tab is busy. */
  adopt(keep: number, batches: readonly Batch[], merge?: MergeNow): Update | null {
    if (this.pending.length) return null;
    const fork = this.docAt(keep);
    const { entries } = read(fork, batches);
    this.take(rebaseWithTables(fork, entries, this.entries.slice(keep), this.confirmed, merge));
    return updateOf(stepsIn(this.pending));
  }

  /** Replay the line without the batches of some tabs after a number, and perhaps without the pending ones. */
  without(tabs: readonly { tab: string; after: number }[], merge?: MergeNow, dropsPending = false) {
    const isUnwanted = (one: Entry) => tabs.some(({ tab, after }) => one.tab === tab && one.seq > after);
    const all = [...this.entries, ...(dropsPending ? [] : this.pending)];
    const first = all.findIndex(isUnwanted);
    const fields: Required<Fields> = { ...this.startFields };
    for (const one of all) if (!isUnwanted(one)) Object.assign(fields, one.fields);
    if (first < 0) return { doc: dropsPending ? this.confirmed : this.doc, fields };
    const count = Math.min(first, this.entries.length);
    const unwanted = all.filter(isUnwanted).map(({ id }) => id);
    return { doc: leavingOut(this.docAt(count), all.slice(count), unwanted, merge), fields };
  }

  docAt(count: number): Node {
    return docAfter(this.base, this.entries.slice(0, count));
  }

  fieldsAt(count: number): Required<Fields> {
    return this.entries
      .slice(0, count)
      .reduce((all, one) => Object.assign(all, one.fields), { ...this.startFields });
  }

  private take({ runs, doc, mapping, changes }: Rebased<Entry>): Update {
    this.pending = runs.map((run) => ({ ...run, text: undefined }));
    this.doc = doc;
    return { mapping, changes };
  }

  private growing(bytes: number): Entry {
    const last = this.pending.at(-1);
    if (last && last.id === this.open?.id && last.steps.length < MOST_STEPS) {
      this.open.bytes += bytes;
      if (this.open.bytes <= MOST_BATCH_BYTES) return last;
    }
    const name = { tab: this.tab, seq: ++this.seq };
    const made = { ...name, id: idOf(name), steps: [], fields: {} };
    this.open = { id: made.id, bytes };
    this.pending.push(made);
    return made;
  }
}
