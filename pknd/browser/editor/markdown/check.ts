// Comparison of two documents as a reader sees them. Markdown cannot hold empty paragraphs, spaces at the edge of
// a block or a mark, or the place where one list of bullets ends and the next begins. So these do not count.

import type { Node } from "prosemirror-model";
import { commentSpans, wordsOf } from "./comments.ts";
import { read } from "./read.ts";
import { writtenMarks } from "./schema.ts";

export interface Difference {
  /** The position in the document of the first block that differs. */
  pos: number;
  /** Its words as the writer sees them, and as they are read from the text. */
  seen: string;
  read: string;
}

/** A block without blocks in it, or the beginning or end of one with them. */
interface Entry {
  form: string;
  node: Node;
  offset: number;
}

const SHOWN_CHARS = 200;
const collapsed = (text: string) => text.replace(/\s+/g, " ").trim();

/** Describe the visible content of paragraphs, joined by line breaks. Equal looks give equal strings. */
export function inlineForm(...paragraphs: Node[]): string {
  let [form, marks, space] = ["", "", ""];
  const add = (content: string, itsMarks: string) => {
    form += (form ? space : "") + (itsMarks === marks ? "" : `\0${itsMarks}\0`) + content;
    [marks, space] = [itsMarks, ""];
  };
  const addBreak = () => {
    space = `${space.replace(" ", "")}\n`;
  };
  for (const paragraph of paragraphs) {
    for (const node of paragraph.children) {
      const names = writtenMarks(node).map(({ type, attrs }) => type.name + Object.values(attrs).join("\0"));
      const itsMarks = names.sort().join();
      if (node.type.name === "hard_break") addBreak();
      else if (node.isText)
        for (const [index, part] of node.textContent.split(/(\s+)/).entries()) {
          if (index % 2) space ||= " ";
          else if (part) add(part, itsMarks);
        }
      else if (node.type.name !== "comment")
        add(`\0${node.type.name} ${collapsed(Object.values(node.attrs).join("\0"))}\0`, itsMarks);
    }
    addBreak();
  }
  return form;
}

function leafForm(node: Node): string {
  switch (node.type.name) {
    case "paragraph": {
      // One tag or formula alone on its line is read as a block.
      const [only, other] = node.children.filter(
        (one) => one.type.name !== "comment" && one.text?.trim() !== "",
      );
      if (only?.type.name === "raw_inline" && !other) return `raw ${collapsed(only.attrs.text)}`;
      if (only?.attrs.display && !other) return `math ${collapsed(only.attrs.tex)}`;
      const form = inlineForm(node);
      return form && `paragraph ${form}`;
    }
    case "raw_block":
      return `raw ${collapsed(node.textContent)}`;
    case "math_block":
      return `math ${collapsed(node.textContent)}`;
    case "code_block":
      return `code ${node.attrs.language.trim()}\n${node.textContent.replace(/\r\n?/g, "\n").replace(/^[ \t]+$/gm, "")}`;
    default:
      return `${node.type.name} ${node.attrs.level} ${inlineForm(node)}`;
  }
}

function addEntries(node: Node, offset: number, entries: Entry[], number?: number): void {
  const add = (form: string, one = node, at = offset) =>
    form && entries.push({ form, node: one, offset: at });
  const { name } = node.type;
  if (name === "raw_block") {
    // Its text is Markdown, which the writer may have made into anything.
    for (const part of read(node.textContent).root.node.children)
      if (part.type === node.type) add(leafForm(part));
      else for (const { form } of entriesOf(part)) add(form);
  } else if (name === "table") {
    const width = Math.max(...node.children.map((row) => row.childCount));
    const columns = Array.from({ length: width }, (_, index) => index);
    add(`table ${columns.map((index) => node.firstChild?.maybeChild(index)?.attrs.align)}`);
    node.forEach((row, at) => {
      const cells = columns.map((index) => inlineForm(...(row.maybeChild(index)?.children ?? [])));
      add(`row ${cells.join("\0|")}`, row, offset + 1 + at);
    });
  } else if (node.isTextblock || node.isLeaf) add(leafForm(node));
  else {
    const isList = name.endsWith("_list");
    if (!isList) add(`${name} ${number} ${Object.values(node.attrs)}`);
    node.forEach((child, at, index) => {
      addEntries(
        child,
        offset + 1 + at,
        entries,
        name === "ordered_list" ? node.attrs.order + index : undefined,
      );
    });
    if (!isList) add("end");
  }
}

function entriesOf(...blocks: Node[]): Entry[] {
  const entries: Entry[] = [];
  let offset = 0;
  for (const block of blocks) {
    addEntries(block, offset, entries);
    offset += block.nodeSize;
  }
  return entries;
}

/** Reduce a comment to what all its spellings share. */
const gistOf = (comment: string) => wordsOf(comment).replace(/[\s<!>%-]/g, "");

export function commentsIn(parent: Node): { text: string; pos: number }[] {
  const found: { text: string; pos: number }[] = [];
  parent.descendants(({ type, attrs }, pos) => {
    if (type.name === "comment") found.push({ text: attrs.text, pos });
  });
  return found;
}

/** List the comments of a document that other people would get with its text. */
export function exposedComments(doc: Node, written: string): { text: string; pos: number }[] {
  const comments = commentsIn(doc);
  const spans = comments.length ? commentSpans(written) : [];
  const hidden = new Map<string, number>();
  for (const gist of spans.map((span) => gistOf(written.slice(...span))))
    hidden.set(gist, (hidden.get(gist) ?? 0) + 1);
  return comments.filter(({ text }) => {
    const [gist, left] = [gistOf(text), hidden.get(gistOf(text)) ?? 0];
    hidden.set(gist, left - 1);
    return gist !== "" && left < 1;
  });
}

/** Find the first place where the visible part of a document differs from the one that was read from its text. */
export function differenceOf(seen: Node, readBack: Node): Difference | null {
  const [ours, theirs] = [seen.children, readBack.children];
  let [head, i, j, pos] = [0, ours.length, theirs.length, 0];
  while (head < i && head < j && ours[head].eq(theirs[head])) pos += ours[head++].nodeSize;
  while (i > head && j > head && ours[i - 1].eq(theirs[j - 1])) [i, j] = [i - 1, j - 1];
  const [wanted, got] = [entriesOf(...ours.slice(head, i)), entriesOf(...theirs.slice(head, j))];
  const words = (entry?: Entry) =>
    entry?.node.textBetween(0, entry.node.content.size, " ").slice(0, SHOWN_CHARS) ?? "";
  for (let at = 0; at < Math.max(wanted.length, got.length); at++) {
    if (wanted[at]?.form === got[at]?.form) continue;
    const place = pos + ((wanted[at] ?? wanted.at(-1))?.offset ?? 0);
    return { pos: Math.min(place, seen.content.size - 1), seen: words(wanted[at]), read: words(got[at]) };
  }
  return null;
}
