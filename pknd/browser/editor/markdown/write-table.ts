// An edited table as lines. Untouched rows and cells stay as they are written.

import type { Node } from "prosemirror-model";
import { inlineForm } from "./check.ts";
import { matchTexts } from "./diff.ts";
import { escapeLineStart } from "./escapes.ts";
import type { Line, Origin } from "./origin.ts";
import { splitRow } from "./read.ts";
import { schema } from "./schema.ts";
import { type Writing, writePhrase } from "./write-leaves.ts";

type Row = ReturnType<typeof splitRow>;

const FRESH: Row = { head: "|", cells: [], tail: "|" };
const RULES: Record<string, string> = { left: ":--", center: ":-:", right: "--:" };

function joined({ head, tail }: Row, cells: string[]): string {
  const [first, last] = [cells[0].trim(), cells[cells.length - 1].trim()];
  const mayBeBare = cells.length > 1 && /^[\p{L}\p{N}*[`:-]/u.test(first) && escapeLineStart(first) === first;
  const begin = head.includes("|") || mayBeBare ? head : `${head}|`;
  const inner = cells.map((cell) => (cell.endsWith("\\") ? `${cell} ` : cell)).join("|");
  return (
    begin +
    (begin.includes("|") ? inner : inner.trimStart()) +
    (tail || (last && cells.length > 1 ? "" : "|"))
  );
}

/** Pad words like another cell. A table whose bars stand below each other stays so, if the words fit. */
function padded(words: string, like: string | undefined, isAligned: boolean): string {
  if (like === undefined) return ` ${words} `;
  const [before, after] = like.trim() ? [/^\s/.test(like), /\s$/.test(like)] : [true, true];
  const cell = (before ? " " : "") + words + (after ? " " : "");
  return isAligned ? cell.padEnd(like.length) : cell || " ";
}

/** List the cells of a row that the editor does not show: hidden comments beyond the head, or far too many. */
const hiddenOf = (row?: Origin) =>
  row ? splitRow(row.lines()[0].text).cells.slice(row.node.childCount) : [];

const formsOf = (row: Node) => row.children.map((cell) => inlineForm(...cell.children));

/** `rows` are the origins of the table's rows. `isKept` tells whether source still means what it did. */
export function writeTable(
  table: Node,
  origin: Origin | undefined,
  rows: (Origin | undefined)[],
  context: Writing,
  isKept: (source: string) => boolean,
): Line[] {
  const width = Math.max(1, ...table.children.map((row) => row.childCount));
  const [oldHeader, oldRule] = origin?.lines() ?? [];
  const rule = oldRule ? splitRow(oldRule.text) : FRESH;
  const widths = ({ cells }: Row) => cells.map((cell) => cell.length).join();
  const isAligned = oldHeader !== undefined && widths(splitRow(oldHeader.text)) === widths(rule);
  const oldColumns = origin?.node.child(0);
  const columnsOf = (row: Node, old?: Node) =>
    old?.childCount === width || !old
      ? Array.from({ length: width }, (_, at) => at)
      : matchTexts(formsOf(old), formsOf(row));
  const columns = columnsOf(table.child(0), oldColumns);

  const lines = table.children.map((row, index): Line => {
    const from = rows[index];
    const [line] = from?.lines() ?? [];
    const like = line ? splitRow(line.text) : oldHeader ? splitRow(oldHeader.text) : FRESH;
    const fits = index > 0 || (like.cells.length === width && line?.text.includes("|"));
    if (line && fits && from?.node.content.eq(row.content) && isKept(line.text)) return line;
    const found = from?.parent === origin ? columns : columnsOf(row, from?.node);
    const cells = Array.from({ length: width }, (_, at) => {
      const cell = row.maybeChild(at) ?? schema.nodes.table_cell.create();
      const isEqual = (one: Node) => cell.content.eq(one.content);
      const old = from?.node.maybeChild(found[at]);
      const source =
        like.cells[old && isEqual(old) ? found[at] : (from?.node.children.findIndex(isEqual) ?? -1)];
      if (source?.trim() && isKept(source)) return source;
      const sources = line ? [(like.cells[found[at]] ?? "").trim().replaceAll("\\|", "|")] : [];
      const words = writePhrase(cell, { sources, isSameBlock: true }, context).replaceAll("|", "\\|");
      const own = like.cells[found[at]];
      return padded(
        words,
        isAligned && !(line && own) ? rule.cells[columns[at]]?.replace(/./g, " ") : own,
        isAligned,
      );
    });
    const surplus = hiddenOf(from);
    return { text: joined(like, [...cells, ...surplus]), from: from?.from };
  });

  const rules = Array.from({ length: width }, (_, at) => {
    const align = table.child(0).maybeChild(at)?.attrs.align ?? null;
    const old = rule.cells[columns[at]];
    if (old !== undefined && oldColumns?.maybeChild(columns[at])?.attrs.align === align) return old;
    const [left, , right] = RULES[align] ?? "---";
    const dashes = "-".repeat(Math.max(1, (old?.trim().length ?? 0) - 2));
    return padded(left + dashes + right, old, false);
  });
  const isSame = oldRule && rules.join("|") === rule.cells.join("|");
  lines.splice(1, 0, isSame ? oldRule : { text: joined(rule, rules), from: oldRule?.from });
  return lines;
}
