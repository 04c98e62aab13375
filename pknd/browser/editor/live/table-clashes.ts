// Steps count positions, and know neither rows nor columns. So if waiting and numbered steps changed one table,
// and either did more than type in its cells, the daemon merges that table as text.

import { Fragment, type Node, Slice } from "prosemirror-model";
import { ReplaceStep, type Step, Transform } from "prosemirror-transform";
import { inlineForm } from "../markdown/check.ts";
import { markdownOf, parse, schema } from "../markdown/index.ts";
import { isReshaped } from "./cell-places.ts";
import { isConflict, mayBeTable, stepsBetween } from "./changes.ts";
import { type Rebased, type Replacement, type Run, rebase } from "./rebase.ts";

export type Texts = { mine: string; theirs: string; since: string };
export type MergeNow = (texts: Texts) => string;
export type Merge = (texts: Texts) => Promise<string>;

/** An act cannot go on before the daemon has merged these texts of a table. */
export class Unmerged extends Error {
  constructor(readonly texts: Texts) {
    super("a table waits for its merge");
  }
}

/** Look a merge up among the daemon's answers. */
export function answered(merges: ReadonlyMap<string, string>, texts: Texts): string {
  const merged = texts.since === texts.theirs ? texts.mine : merges.get(JSON.stringify(texts));
  if (merged === undefined) throw new Unmerged(texts);
  return merged;
}

/** Repeat an act until the daemon has answered all its merges. */
export async function afterMerges<T>(ask: Merge, act: (merge: MergeNow) => T): Promise<T> {
  const merges = new Map<string, string>();
  for (;;)
    try {
      return act((texts) => answered(merges, texts));
    } catch (error) {
      if (!(error instanceof Unmerged)) throw error;
      merges.set(JSON.stringify(error.texts), await ask(error.texts));
    }
}

/** A table before and after a step, as its writer saw it. */
interface Edit {
  id: string;
  tab: string;
  before: Fragment;
  after: Fragment;
}

export interface TableRun extends Run {
  tab: string;
  /** The edits that a merged step stands for, by its index. A further merge begins with these again. */
  merged?: Record<number, Edit[]>;
}

/** One side's changes of a table, and the table's range after them. */
interface Side {
  from: number;
  to: number;
  isTyping: boolean;
  touches: { run: TableRun; at: number; step: Step; edits: Edit[] }[];
}

function isTyping(step: Step, doc: Node): boolean {
  if (!(step instanceof ReplaceStep)) return !step.toJSON().structure;
  const $from = doc.resolve(step.from);
  return $from.parent.isTextblock && step.to <= $from.end() && !step.slice.content.firstChild?.isBlock;
}

/** List the steps of some runs, each with the documents before and after it. */
function replay(base: Node, runs: readonly TableRun[]) {
  const tr = new Transform(base);
  return runs.flatMap((run) =>
    run.steps.flatMap((step, at) => (step ? { run, at, step, doc: tr.doc, next: tr.step(step).doc } : [])),
  );
}

/** Follow a table through some steps. Returns null if one took it away along with other blocks. */
function follow(from: number, to: number, steps: ReturnType<typeof replay>): Side | null {
  const side: Side = { from, to, isTyping: true, touches: [] };
  for (const { run, at, step, doc, next } of steps) {
    const { pos = 0, from = pos, to = pos + 1 } = step as { pos?: number; from?: number; to?: number };
    const overlaps = side.from === side.to || (from < side.to && to > side.from);
    if (overlaps && from >= side.from && to <= side.to) {
      const before = doc.slice(side.from, side.to).content;
      side.to += next.content.size - doc.content.size;
      const edit = { id: run.id, tab: run.tab, before, after: next.slice(side.from, side.to).content };
      side.touches.push({ run, at, step, edits: run.merged?.[at] ?? [edit] });
      side.isTyping &&= isTyping(step, doc) && !run.merged?.[at];
    } else {
      const [start, end] = [step.getMap().mapResult(side.from, 1), step.getMap().mapResult(side.to, -1)];
      if (start.deleted || end.deleted) return null;
      [side.from, side.to] = [start.pos, end.pos];
    }
  }
  return side;
}

/** Merge edits into a table. Those that follow each other are merged as one. */
function mergeEdits(edits: readonly Edit[], table: Fragment, merge: MergeNow): Node {
  const textOf = (blocks: Fragment) => (blocks.size ? `${markdownOf(blocks)}\n` : "");
  let text = textOf(table);
  let since = edits[0].before;
  for (const [at, { after }] of edits.entries()) {
    const next = edits[at + 1]?.before;
    if (next?.eq(after)) continue;
    text = merge({ mine: textOf(after), theirs: text, since: textOf(since) });
    since = next;
  }
  return parse(text);
}

/** Markdown drops the space that a writer has just typed. So cells come back as they were written. */
function withWrittenCells(merged: Node, tables: readonly Fragment[]): Fragment {
  const written = new Map<string, Node>();
  for (const table of tables)
    table.descendants((cell) => {
      const form = cell.isTextblock && inlineForm(cell);
      if (form && !written.get(form)?.textContent.endsWith(" ")) written.set(form, cell);
    });
  const tr = new Transform(merged);
  merged.descendants((cell, pos) => {
    const old = cell.type === schema.nodes.paragraph && written.get(inlineForm(cell));
    if (old && !old.eq(cell)) tr.replaceWith(tr.mapping.map(pos), tr.mapping.map(pos + cell.nodeSize), old);
  });
  return merged.textContent || merged.firstChild?.childCount ? tr.doc.content : Fragment.empty;
}

/** The tabs that wrote the shared text, and those that wrote the waiting one. Empty if that is unknown. */
export type Tabs = [theirs: string, mine: string];
export const tabsOf = (runs: readonly { tab: string }[]) => [...new Set(runs.map(({ tab }) => tab))].join();

/** Note on each conflict that `old` lacks whose wordings it has. */
export function withWriters(blocks: Fragment, old: Fragment, tabs: Tabs): Fragment {
  const isNew = (node: Node) => isConflict(node) && !old.content.some((one) => one.content.eq(node.content));
  const named = (node: Node) => node.type.create({ ...node.attrs, tabs: tabs.join(" ") }, node.content);
  return Fragment.from(blocks.content.map((node) => (isNew(node) ? named(node) : node)));
}

/** Like `rebase`, for runs that began at `base`. A merged table enters with the last step that changed it. */
export function rebaseWithTables<T extends TableRun>(
  base: Node,
  old: readonly T[],
  over: readonly TableRun[],
  doc: Node,
  merge?: MergeNow,
): Rebased<T> {
  if (!merge) return rebase(old, over, doc);
  const [ownSteps, theirSteps] = [replay(base, old), replay(base, over)];
  const replacements = new Map<Step, Replacement>();
  const merged = new Map<string, TableRun["merged"]>();
  const numbered = new Set(over.map(({ id }) => id));
  base.descendants((node, pos) => {
    if (!mayBeTable(node)) return !node.isTextblock;
    const own = follow(pos, pos + node.nodeSize, ownSteps);
    const last = own?.touches.at(-1);
    if (!own || !last || numbered.has(last.run.id)) return false;
    const theirs = follow(pos, pos + node.nodeSize, theirSteps);
    if (!theirs?.touches.length) return false;
    // Steps that came from a comparison spell a move as typing.
    const hasReshaped = ({ isTyping, touches }: Side) =>
      !isTyping || isReshaped(node, touches.at(-1)?.edits.at(-1)?.after.firstChild ?? null);
    if (![own, theirs].some(hasReshaped)) return false;
    // Another tab may have brought in the first edits already.
    const [all, theirEdits] = [own, theirs].map((side) => side.touches.flatMap((touch) => touch.edits));
    const known = new Set(theirEdits.map(({ id }) => id));
    const edits = all.slice(all.findLastIndex(({ id }) => known.has(id)) + 1);
    const table = doc.slice(theirs.from, theirs.to).content;
    const cells = withWrittenCells(mergeEdits(edits, table, merge), [table, edits[edits.length - 1].after]);
    // A conflict that is merged again keeps its wordings in their order, and so their names.
    const named = table.firstChild?.attrs.tabs?.split(" ");
    const tabs: Tabs = named?.length === 2 ? named : [tabsOf(theirEdits), tabsOf(edits)];
    const wanted = new Slice(withWriters(cells, Fragment.empty, tabs), 0, 0);
    for (const { step } of own.touches) replacements.set(step, () => null);
    replacements.set(last.step, (tr) => {
      const from = tr.mapping.map(theirs.from, 1);
      const to = Math.max(from, tr.mapping.map(theirs.to, -1));
      const fine = stepsBetween(tr.doc, tr.doc.replace(from, to, wanted));
      // Only one step can take another's place. Typing in one cell stays typing.
      return fine.length > 1 ? new ReplaceStep(from, to, wanted) : (fine[0] ?? null);
    });
    merged.set(last.run.id, { ...last.run.merged, ...merged.get(last.run.id), [last.at]: edits });
    return false;
  });
  const runs = old.map((run) => (merged.has(run.id) ? { ...run, merged: merged.get(run.id) } : run));
  return rebase(runs, over, doc, replacements);
}
