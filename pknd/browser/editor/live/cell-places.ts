// A place in a cell stays in that cell, also if a step has replaced the whole table to move a row or column.

import type { Node } from "prosemirror-model";
import type { Mappable } from "prosemirror-transform";
import { schema } from "../markdown/schema.ts";
import { isConflict } from "./changes.ts";

type Grid = string[][];

const rowsOf = (table: Node): Grid =>
  table.children.map((row) => row.children.map((cell) => cell.textContent));
const columnsOf = (rows: Grid): Grid => rows[0].map((_, at) => rows.map((row) => row[at] ?? ""));

/** Tell whether a table has other rows or columns, or whether a value has gone to another cell. */
export function isReshaped(before: Node | null, after: Node | null): boolean {
  if (before?.type !== schema.nodes.table || after?.type !== before.type) return false;
  const [old, now] = [before, after].map((table) => rowsOf(table).flat());
  const left = new Set(old.filter((value, at) => value && value !== now[at]));
  return old.length !== now.length || now.some((value, at) => value !== old[at] && left.has(value));
}

/** Count the values that only one of two rows or columns has. */
const distance = (one: string[], other: string[]) =>
  2 * new Set([...one, ...other]).size - new Set(one).size - new Set(other).size;

/** Find the row or column that continues an old one: it has the most similar values, and then is nearest to `near`. */
function successorOf(index: number, near: number, old: Grid, now: Grid): number {
  const costs = now.map((line, at) => distance(old[index] ?? [], line) * now.length + Math.abs(at - near));
  const best = costs.indexOf(costs.reduce((least, cost) => Math.min(least, cost)));
  const least = distance(old[index] ?? [], now[best] ?? []);
  const isTaken = old.some((line) => distance(line, now[best] ?? []) < least);
  return isTaken ? -1 : best;
}

/** Map a position from `before` to `after`. If its cell is gone, it lands behind the table. */
export function mapWithCells(before: Node, after: Node, mapping: Mappable, pos: number, side = 1): number {
  const mapped = mapping.map(pos, side);
  const $old = before.resolve(pos);
  if ($old.depth < 4 || $old.node(-3).type !== schema.nodes.table) return mapped;
  const tablePos = mapping.map($old.before(-3), 1);
  const table = after.nodeAt(tablePos);
  if (table?.type !== schema.nodes.table)
    return table && isConflict(table) ? tablePos + table.nodeSize : mapped;
  const paragraph = mapping.mapResult($old.start(), -1);
  const $kept = paragraph.deleted ? null : after.resolve(paragraph.pos);
  // A paragraph that was joined to another has lost its start, but not its words.
  const isKept = $kept !== null || !mapping.mapResult(pos, side).deletedAcross;
  if (isKept && !isReshaped($old.node(-3), table))
    return $kept?.parent.eq($old.parent) ? $kept.pos + $old.parentOffset : mapped;

  const [old, now] = [$old.node(-3), table].map(rowsOf);
  const $near = $kept?.depth === $old.depth ? $kept : $old;
  const row = successorOf($old.index(-3), $near.index(-3), old, now);
  const column = successorOf($old.index(-2), $near.index(-2), columnsOf(old), columnsOf(now));
  if (!table.maybeChild(row)?.maybeChild(column)) return tablePos + table.nodeSize;
  const rowPos = after.resolve(tablePos + 1).posAtIndex(row);
  const $start = after.resolve(after.resolve(rowPos + 1).posAtIndex(column) + 2);
  return Math.min($start.pos + $old.parentOffset, $start.end());
}
