// Replaying a line without some runs. Later steps count on the rows and columns that such a run has left,
// so a run that reshaped a table is taken back as if a colleague had undone it meanwhile.

import type { Node } from "prosemirror-model";
import { Transform } from "prosemirror-transform";
import { isReshaped } from "./cell-places.ts";
import { rebase } from "./rebase.ts";
import { type MergeNow, rebaseWithTables, type TableRun } from "./table-clashes.ts";

function transformsOf(base: Node, runs: readonly TableRun[]): Transform[] {
  let doc = base;
  return runs.map(({ steps }) => {
    const tr = new Transform(doc);
    for (const step of steps) if (step) tr.step(step);
    doc = tr.doc;
    return tr;
  });
}

function reshapesTable({ before, doc, mapping }: Transform): boolean {
  let found = false;
  before.descendants((node, pos) => {
    if (node.type.name !== "table") return !node.isTextblock;
    found ||= isReshaped(node, doc.nodeAt(mapping.map(pos)));
    return false;
  });
  return found;
}

/** Empty the cells that have got their words from a change. */
function withoutNewValues({ before, doc }: Transform): Transform {
  const old = new Set<string>();
  before.descendants((node) => void (node.isTextblock && old.add(`${node.content}`)));
  const tr = new Transform(doc);
  doc.descendants((node, pos, parent) => {
    if (node.isTextblock && parent?.type.spec.tableRole && !old.has(`${node.content}`))
      tr.delete(tr.mapping.map(pos + 1), tr.mapping.map(pos + 1 + node.content.size));
  });
  return tr;
}

const inverseOf = ({ steps, docs }: Transform) => steps.map((step, at) => step.invert(docs[at])).reverse();

/** Replay runs from `base`, without those whose ids are `unwanted`. Without `merge`, tables go by positions too. */
export function leavingOut(base: Node, all: readonly TableRun[], unwanted: string[], merge?: MergeNow): Node {
  const transforms = merge ? transformsOf(base, all) : [];
  const reshapes = (at: number) => merge && reshapesTable(transforms[at]);
  // A run that the other side has without steps is left out, and the later ones are moved.
  const empty = all.flatMap(({ id }, at) =>
    unwanted.includes(id) && !reshapes(at) ? { id, steps: [] } : [],
  );
  let { runs, doc } = rebase(all, empty, base);
  if (!merge) return doc;
  for (const [at, tr] of [...transformsOf(base, runs).entries()].reverse()) {
    const { id, tab } = runs[at];
    if (!unwanted.includes(id)) continue;
    // The words go first, so that no conflict shows them.
    const emptying = withoutNewValues(tr);
    const later = rebase(runs.slice(at + 1), [{ id, steps: emptying.steps }], emptying.doc).runs;
    const undoing = { id, tab, steps: [...inverseOf(emptying), ...inverseOf(tr)] };
    const rebased = rebaseWithTables(emptying.doc, later, [undoing], tr.before, merge);
    [runs, doc] = [[...runs.slice(0, at), ...rebased.runs], rebased.doc];
  }
  return doc;
}
