// Pasted tables as Markdown can hold them: a header, no merged cells, and only lines of text in a cell.

import { Fragment, type Node, Slice } from "prosemirror-model";
import { schema } from "../markdown/index.ts";
import { withFixedSpaces } from "./plain.ts";

export interface Cell {
  blocks: Node[];
  columns?: number;
  rows?: number;
}

const MOST_MERGED_COLUMNS = 100;
const paragraph = (content: readonly Node[]) => schema.node("paragraph", null, content);

/** Flatten a block into paragraphs. Entries keep a sign, and the rows of an inner table become lines. */
function linesOf(block: Node): Node[] {
  const { name } = block.type;
  if (block.type.spec.code) {
    const comments = block.children.filter(({ isText }) => !isText);
    const code = (line: string) => (line ? [schema.text(withFixedSpaces(line), [schema.mark("code")])] : []);
    return block.textContent
      .split("\n")
      .map((line, at) => paragraph([...code(line), ...(at ? [] : comments)]));
  }
  if (block.isLeaf) return [paragraph([schema.text("---")])];
  if (block.isTextblock) return [paragraph(block.children)];
  if (name === "table_row") {
    const lines = block.children.flatMap(linesOf).filter((line) => line.childCount);
    return [paragraph(lines.flatMap((line, at) => [...(at ? [schema.text(" · ")] : []), ...line.children]))];
  }
  if (!name.endsWith("_list")) return block.children.flatMap(linesOf);
  return block.children.flatMap((item, index) => {
    const [first, ...others] = linesOf(item);
    const sign = name === "ordered_list" ? `${block.attrs.order + index}. ` : "• ";
    const box = item.attrs.checked === null ? "" : item.attrs.checked ? "☑ " : "☐ ";
    const behind = (margin: string, line?: Node) =>
      paragraph([schema.text(margin), ...(line?.children ?? [])]);
    return [behind(sign + box, first), ...others.map((line) => behind("\u00a0\u00a0", line))];
  });
}

/** Make lines of the blocks that are pasted into a cell. Cells stay, and fill those of the table. */
export function forCell(slice: Slice): Slice {
  let blocks = slice.content.content;
  for (let depth = Math.min(slice.openStart, slice.openEnd); depth && blocks.length === 1; depth--)
    if (!blocks[0].isTextblock) blocks = blocks[0].children;
  const role = blocks[0]?.type.spec.tableRole;
  if (!blocks[0]?.isBlock || (role && (role !== "table" || blocks.length === 1))) return slice;
  if (blocks[0].type === schema.nodes.list_item) blocks = slice.content.content;
  const joins = slice.openStart > 0 && blocks[0].isTextblock;
  return new Slice(Fragment.from(blocks.flatMap(linesOf)), Number(joins), Math.min(slice.openEnd, 1));
}

/** Make a table. A merged cell's value stands in its first place, and its other places stay empty. */
export function tableOf(rows: Cell[][]): Node[] {
  const grid: Node[][][] = rows.map(() => []);
  for (const [y, cells] of rows.entries()) {
    let x = 0;
    for (const cell of cells) {
      while (grid[y][x]) x++;
      const columns = Math.min(cell.columns ?? 1, MOST_MERGED_COLUMNS);
      for (const row of grid.slice(y, y + (cell.rows ?? 1)))
        for (let at = x; at < x + columns; at++) row[at] ??= [];
      grid[y][x] = cell.blocks;
    }
  }
  while (grid.at(-1)?.every((blocks) => !blocks.length) && grid.length > 2) grid.pop();
  const width = grid.reduce((most, row) => Math.max(most, row.length), 0);
  // One cell is a frame around a text, or one value from a spreadsheet.
  if (width * grid.length <= 1) return grid[0]?.[0] ?? [];
  const cell = (blocks: Node[], isHeader: boolean) => {
    const lines = blocks.flatMap(linesOf);
    // A header is bold by itself.
    const plain = (line: Node) =>
      paragraph(line.children.map((one) => one.mark(schema.marks.strong.removeFromSet(one.marks))));
    const content = lines.length ? lines : [paragraph([])];
    return isHeader
      ? schema.node("table_header", null, content.map(plain))
      : schema.node("table_cell", null, content);
  };
  const filled = grid.map((row, y) => Array.from({ length: width }, (_, x) => cell(row[x] ?? [], y === 0)));
  return [
    schema.node(
      "table",
      null,
      filled.map((cells) => schema.node("table_row", null, cells)),
    ),
  ];
}
