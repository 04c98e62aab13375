// Nested lists from a flat run of entries. Word and Google Docs state an entry's level and do not nest.

import { Node } from "prosemirror-model";
import { schema } from "../markdown/index.ts";

export interface Entry {
  level: number;
  isOrdered: boolean;
  /** The number that it shows, where that is known. */
  number?: number;
  checked: boolean | null;
  blocks: Node[];
}

/** Read the sign that Word puts before a paragraph of a list. Its second level of bullets has the letter "o". */
export function entryOfMarker(marker: string): Pick<Entry, "isOrdered" | "number"> {
  const digits = /(\d{1,9})\W*$/.exec(marker)?.[1];
  return { isOrdered: /\d|\p{L}[.)]/u.test(marker), number: digits ? Number(digits) : undefined };
}

function nested(entries: Entry[]): Node[] {
  const lists: { first: Entry; items: Node[] }[] = [];
  for (let at = 0, end = 1; at < entries.length; at = end++) {
    const entry = entries[at];
    while (end < entries.length && entries[end].level > entry.level) end++;
    const own = entry.blocks.length ? entry.blocks : [schema.node("paragraph")];
    const item = schema.node("list_item", { checked: entry.checked }, [
      ...own,
      ...nested(entries.slice(at + 1, end)),
    ]);
    const list = lists.at(-1);
    const startsAgain = entry.isOrdered && entry.number === 1 && entry.level === list?.first.level;
    if (list?.first.isOrdered === entry.isOrdered && !startsAgain) list.items.push(item);
    else lists.push({ first: entry, items: [item] });
  }
  return lists.map(({ first, items }) =>
    schema.node(first.isOrdered ? "ordered_list" : "bullet_list", { order: first.number ?? 1 }, items),
  );
}

/** Replace each run of entries by lists. */
export function withLists(parts: (Node | Entry)[]): Node[] {
  const blocks: Node[] = [];
  let run: Entry[] = [];
  for (const part of parts) {
    if (part instanceof Node) {
      blocks.push(...nested(run), part);
      run = [];
    } else run.push(part);
  }
  return [...blocks, ...nested(run)];
}
