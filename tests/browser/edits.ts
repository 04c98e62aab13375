// Seeded edits of a document, as a writer makes them. The tests and the benchmark share them.

import { joinBackward, lift, setBlockType, splitBlock, toggleMark, wrapIn } from "prosemirror-commands";
import type { Node } from "prosemirror-model";
import { liftListItem, sinkListItem, splitListItem, wrapInList } from "prosemirror-schema-list";
import { type Command, EditorState, TextSelection } from "prosemirror-state";
import { addColumnAfter, addRowAfter, deleteColumn, deleteRow } from "prosemirror-tables";
import { Transform } from "prosemirror-transform";
import { gapsOf, matches } from "../../pknd/browser/editor/markdown/diff.ts";
import { schema } from "../../pknd/browser/editor/markdown/index.ts";

/** Return a whole number below a limit. */
export type Random = (limit: number) => number;
/** Return the edited document, or nothing if it has no place for this edit. */
export type Edit = (doc: Node, random: Random) => Node | undefined;

export function seeded(seed: number): Random {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  return (limit) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor(((state ^ (state >>> 15)) >>> 0) % limit);
  };
}

export const pick = <T>(choices: readonly T[], random: Random): T => choices[random(choices.length || 1)];

function places(doc: Node, name: string): { node: Node; pos: number }[] {
  const found: { node: Node; pos: number }[] = [];
  doc.descendants((node, pos, parent) => {
    if (node.type.name === name && !parent?.type.spec.code) found.push({ node, pos });
  });
  return found;
}

function onWord(change: (edit: Transform, from: number, to: number) => Transform): Edit {
  return (doc, random) => {
    const words = places(doc, "text").flatMap(({ node, pos }) =>
      [...node.textContent.matchAll(/(?<!\S)\p{L}{2,}(?= )/gu)].map((word) => [
        pos + word.index,
        word[0].length,
      ]),
    );
    const [from, length] = pick(words, random) ?? [];
    return from === undefined ? undefined : change(new Transform(doc), from, from + length).doc;
  };
}

function onNode(name: string, change: (edit: Transform, node: Node, pos: number) => Transform): Edit {
  return (doc, random) => {
    const place = pick(places(doc, name), random);
    return place && change(new Transform(doc), place.node, place.pos).doc;
  };
}

const paragraph = (text: string) => schema.node("paragraph", null, schema.text(text));

/** Edits of one word, list entry or cell. */
export const SMALL_EDITS: Record<string, Edit> = {
  "insert a word": onWord((edit, from, to) =>
    edit.insert(to, schema.text(" zebra", edit.doc.resolve(from + 1).marks())),
  ),
  "delete a word": onWord((edit, from, to) => edit.delete(from, to)),
  "embolden a word": onWord((edit, from, to) => edit.addMark(from, to, schema.mark("strong"))),
  "add a list entry": onNode("list_item", (edit, node, pos) =>
    edit.insert(pos + node.nodeSize, node.type.create(node.attrs, paragraph("zebra"))),
  ),
  "rewrite a cell": onNode("table_cell", (edit, node, pos) =>
    edit.replaceWith(pos + 1, pos + node.nodeSize - 1, paragraph("zebra")),
  ),
  "add a row": onNode("table_row", (edit, node, pos) => {
    const cells = node.children.map(() => schema.node("table_cell", null, paragraph("zebra")));
    return edit.insert(pos + node.nodeSize, node.type.create(null, cells));
  }),
};

/** Count the lines that are gone and those that are new, apart from the numbers of lists. */
export function changedLines(before: string, after: string): [gone: number, added: number] {
  const lines = (text: string) => text.split("\n").map((line) => line.replace(/^([\s>]*)\d+(?=[.)])/, "$1"));
  const [old, now] = [lines(before), lines(after)];
  const gaps = gapsOf(matches(old, now), old.length);
  return gaps.reduce(([gone, added], [i, iEnd, j, jEnd]) => [gone + iEnd - i, added + jEnd - j], [0, 0]);
}

/** Tell whether a small edit changed its own line alone. A new entry of a loose list brings an empty line. */
export function isLocal(name: string, before: string, after: string): boolean {
  const [gone, added] = changedLines(before, after);
  return name.startsWith("add") ? gone === 0 && added <= 2 : gone <= 1 && added <= 1;
}

export const TYPED = [
  ..."* ** _ __ ` ``` ~~ == $ $$ # > - + 1. 2) [ ] ( ) ! | \\ < & : ^ { } % %% <!-- --> --- === ::: !!!".split(
    " ",
  ),
  ...[
    "[[a]]",
    "[a](b)",
    "[x] ",
    "[!note]",
    "[^1]",
    "<b>",
    "<div>",
    "&amp;",
    "{#a}",
    "^id",
    "[ref]",
    "<<<<<<<",
  ],
  ...[
    " ",
    " ",
    "  ",
    "word",
    "a_b",
    "5",
    "é",
    "日本",
    "😀",
    ".",
    "\u2e00",
    "https://example.org/a_b",
    "@ada",
    "#tag",
  ],
];

const type: (text: string) => Command = (text) => (state, dispatch) => {
  dispatch?.(state.tr.insertText(text));
  return true;
};

const insert: (node: Node) => Command = (node) => (state, dispatch) => {
  dispatch?.(state.tr.replaceSelectionWith(node));
  return true;
};

const { nodes, marks } = schema;
const COMMANDS: Command[] = [
  ...["strong", "em", "strike", "highlight", "code"].map((name) => toggleMark(marks[name])),
  toggleMark(marks.link, { href: "a (b).md" }),
  ...[splitBlock, joinBackward, lift, addRowAfter, addColumnAfter, deleteRow, deleteColumn],
  ...[splitListItem, sinkListItem, liftListItem].map((command) => command(nodes.list_item)),
  ...[wrapInList(nodes.bullet_list), wrapInList(nodes.ordered_list), wrapIn(nodes.blockquote)],
  ...[
    setBlockType(nodes.heading, { level: 2 }),
    setBlockType(nodes.paragraph),
    setBlockType(nodes.code_block),
  ],
  ...[
    nodes.hard_break.create(),
    nodes.horizontal_rule.create(),
    nodes.wiki_link.create({ target: "A b" }),
  ].map(insert),
  type(""),
];

/** Type signs of Markdown or run a command, at any place outside source blocks. */
export const anyEdit: Edit = (doc, random) => {
  const near = (pos: number) => TextSelection.near(doc.resolve(Math.min(pos, doc.content.size))).$from;
  let $from = near(random(doc.content.size));
  if (!random(3) && $from.parent.isTextblock) $from = doc.resolve(random(2) ? $from.start() : $from.end());
  const $to = random(2) ? $from : near($from.pos + random(random(4) ? 12 : 80));
  const selection = TextSelection.between($from, $to);
  let isPlain = selection instanceof TextSelection;
  doc.nodesBetween(Math.max(0, selection.from - 3), selection.to, (node) => {
    isPlain &&= node.type !== nodes.raw_block && node.type !== nodes.math_block;
  });
  const splitsPair = ($at: typeof $from) => /[\ud800-\udbff]$/.test($at.nodeBefore?.text ?? "");
  if (!isPlain || splitsPair(selection.$from) || splitsPair(selection.$to)) return undefined;
  const typed = Array.from({ length: 1 + random(3) }, () => pick(TYPED, random)).join("");
  let edited: Node | undefined;
  (random(3) ? pick(COMMANDS, random) : type(typed))(EditorState.create({ doc, selection }), (change) => {
    edited = change.doc;
  });
  return edited;
};
