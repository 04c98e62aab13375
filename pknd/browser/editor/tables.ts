// Commands for tables. Markdown's tables have one row of headings, and one alignment for each column.

import type { Node } from "prosemirror-model";
import { type Command, type EditorState, Plugin, Selection, type Transaction } from "prosemirror-state";
import {
  addColumn,
  addRow,
  CellSelection,
  deleteTable,
  goToNextCell,
  isInTable,
  moveTableColumn,
  moveTableRow,
  removeRow,
  selectedRect,
  TableMap,
  type TableRect,
} from "prosemirror-tables";
import { around } from "./blocks.ts";
import { schema } from "./markdown/index.ts";

const { nodes } = schema;
export type Axis = "row" | "column";

export function newTable(rows: number, columns: number): Node {
  const row = (_: unknown, index: number) => {
    const cell = () => (index ? nodes.table_cell : nodes.table_header).create(null, nodes.paragraph.create());
    return nodes.table_row.create(null, Array.from({ length: columns }, cell));
  };
  return nodes.table.create(null, Array.from({ length: rows }, row));
}

/** Put the caret at the end of a cell. */
function toCell(tr: Transaction, tableStart: number, row: number, column: number): Transaction {
  const table = tr.doc.resolve(tableStart).parent;
  const $cell = tr.doc.resolve(tableStart + TableMap.get(table).positionAt(row, column, table) + 1);
  return tr.setSelection(Selection.near(tr.doc.resolve($cell.end()), -1)).scrollIntoView();
}

function inTable(change: (state: EditorState, rect: TableRect) => Transaction | null): Command {
  return (state, dispatch) => {
    const tr = isInTable(state) ? change(state, selectedRect(state)) : null;
    if (tr) dispatch?.(tr);
    return tr !== null;
  };
}

export function add(axis: Axis, where: "before" | "after" | "last"): Command {
  return inTable(({ tr }, rect) => {
    const { tableStart, map, top, bottom, left, right } = rect;
    if (axis === "row") {
      const row = { before: top, after: bottom, last: map.height }[where];
      return toCell(addRow(tr, rect, row), tableStart, row, where === "last" ? 0 : left);
    }
    const column = { before: left, after: right, last: map.width }[where];
    return toCell(addColumn(tr, rect, column), tableStart, 0, column);
  });
}

/** Move the caret's row or column. `target` computes its new number from its present one. */
export function move(axis: Axis, target: (from: number) => number): Command {
  return inTable((state, { tableStart, map, top, left }) => {
    const [from, count] = axis === "row" ? [top, map.height] : [left, map.width];
    const to = target(from);
    if (to < 0 || to >= count || to === from) return null;
    let moved: Transaction | null = null;
    (axis === "row" ? moveTableRow : moveTableColumn)({ from, to, select: false })(state, (tr) => {
      moved = axis === "row" ? toCell(tr, tableStart, to, left) : toCell(tr, tableStart, top, to);
    });
    return moved;
  });
}

export function align(side: "left" | "center" | "right"): Command {
  return inTable(({ tr }, { map, tableStart, left, right }) => {
    for (const pos of map.cellsInRect({ left, right, top: 0, bottom: map.height })) {
      tr.setNodeAttribute(tableStart + pos, "align", side);
    }
    return tr;
  });
}

export const nextCell: Command = (state, dispatch) =>
  goToNextCell(1)(state, dispatch) || add("row", "last")(state, dispatch);

/** Go to the cell below, as in a spreadsheet. An empty last row ends the table, as an empty entry ends a list. */
export const cellBelow: Command = inTable(({ tr }, rect) => {
  const { table, tableStart, map, bottom, left } = rect;
  if (bottom < map.height) return toCell(tr, tableStart, bottom, left);
  const isEmpty = table.lastChild?.children.every((cell) => cell.content.size === 2);
  if (!isEmpty || map.height === 1) return toCell(addRow(tr, rect, bottom), tableStart, bottom, 0);
  const end = tableStart + table.nodeSize - 1;
  tr.insert(end, nodes.paragraph.create()).setSelection(Selection.near(tr.doc.resolve(end)));
  removeRow(tr, rect, bottom - 1);
  return tr.scrollIntoView();
});

export const deleteSelectedTable: Command = (state, dispatch) => {
  const { selection } = state;
  const isWhole =
    selection instanceof CellSelection && selection.isRowSelection() && selection.isColSelection();
  return isWhole && deleteTable(state, dispatch);
};

/** Keep the caret's table as Markdown can write it, after rows were added, moved, pasted or removed. */
export const tidyTables = new Plugin({
  appendTransaction(transactions, _, state) {
    const found = transactions.some((one) => one.docChanged) && around(state.selection.$from, nodes.table);
    if (!found) return null;
    const { tr } = state;
    const [head, second] = found.node.children;
    found.node.forEach((row, rowOffset, rowIndex) => {
      const type = rowIndex ? nodes.table_cell : nodes.table_header;
      row.forEach((cell, offset, column) => {
        const align = head.maybeChild(column)?.attrs.align ?? second?.maybeChild(column)?.attrs.align ?? null;
        if (cell.type === type && cell.attrs.align === align) return;
        tr.setNodeMarkup(found.pos + 2 + rowOffset + offset, type, { ...cell.attrs, align });
      });
    });
    return tr.docChanged ? tr : null;
  },
});
