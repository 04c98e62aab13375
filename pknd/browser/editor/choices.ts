// The entries of the menus. Each menu offers only what is possible at the caret.

import { setBlockType } from "prosemirror-commands";
import type { Command, EditorState } from "prosemirror-state";
import { deleteColumn, deleteRow, deleteTable, isInTable, selectedRect } from "prosemirror-tables";
import type { EditorView } from "prosemirror-view";
import * as blocks from "./blocks.ts";
import { askForAtom, editLink } from "./dialogs.ts";
import { keyName, MOVING_KEYS } from "./dom.ts";
import type { Host } from "./host.ts";
import { schema } from "./markdown/index.ts";
import type { Choice } from "./menu.ts";
import * as tables from "./tables.ts";

const { nodes } = schema;
const DIAGRAM = "graph LR\n  Idea --> Draft --> Done";
const LANGUAGES =
  "bash c cpp csharp css diff go html java javascript json mermaid python ruby rust sql toml typescript yaml";

export interface Entry extends Choice {
  /** More words that find it. */
  also?: string;
  isPossible(state: EditorState): boolean;
}

function entry(label: string, icon: string, command: Command, more: Partial<Entry> = {}): Entry {
  const run = (view: EditorView) => command(view.state, view.dispatch, view);
  return { label, icon, run, isPossible: (state) => command(state), ...more };
}

/** An entry for what stands within a line. */
function inline(label: string, icon: string, run: Choice["run"], more: Partial<Entry>): Entry {
  return { label, icon, run, isPossible: (state) => !state.selection.$from.parent.type.spec.code, ...more };
}

const possible = (state: EditorState, entries: Entry[]) => entries.filter((one) => one.isPossible(state));
const heading = (level: number) => setBlockType(nodes.heading, { level });
const typing = (signs: string) => (view: EditorView) => view.dispatch(view.state.tr.insertText(signs));

// The page's title is its heading of the first level.
const KINDS = {
  text: entry("Text", "text", blocks.toText, { detail: "A plain paragraph", also: "paragraph" }),
  heading: entry("Heading", "heading", heading(2), {
    detail: "Begins a section",
    hint: "##",
    also: "h1 h2 title",
  }),
  subheading: entry("Subheading", "heading", heading(3), {
    detail: "A part of a section",
    hint: "###",
    also: "h3 heading",
  }),
  small: entry("Small heading", "heading", heading(4), {
    detail: "A part of a part",
    hint: "####",
    also: "h4",
  }),
  list: entry("List", "list", blocks.toggleList("list"), {
    detail: "With bullets",
    hint: "-",
    also: "bullets",
  }),
  numbers: entry("Numbered list", "numbers", blocks.toggleList("numbers"), {
    detail: "Step by step",
    hint: "1.",
    also: "numbers",
  }),
  tasks: entry("Tasks", "tasks", blocks.toggleList("tasks"), {
    detail: "A list to tick off",
    hint: "[ ]",
    also: "todo checklist",
  }),
  callout: entry("Callout", "info", blocks.wrapInCallout("note"), {
    detail: "A note that stands out",
    also: "note info tip",
  }),
  quote: entry("Quotation", "quote", blocks.toggleQuote, {
    detail: "Another's words",
    hint: ">",
    also: "quote",
  }),
  code: entry("Code block", "code", blocks.toCode(), { detail: "Kept exactly as typed", hint: "```" }),
};

/** Name the kind of the caret's block. */
export function kindName(state: EditorState): string {
  const { $from } = state.selection;
  const { type, attrs } = $from.parent;
  if (type === nodes.heading)
    return KINDS[attrs.level < 3 ? "heading" : attrs.level < 4 ? "subheading" : "small"].label;
  if (type.spec.code) return KINDS.code.label;
  const outer = blocks.around($from, nodes.callout, nodes.blockquote)?.node.type;
  return KINDS[blocks.listKind(state) ?? (outer ? (outer === nodes.callout ? "callout" : "quote") : "text")]
    .label;
}

export function kindChoices(state: EditorState): Choice[] {
  if (isInTable(state)) return [];
  return possible(state, Object.values(KINDS)).map((one) => ({ ...one, detail: undefined }));
}

export function insertChoices(view: EditorView, host: Host): Entry[] {
  const { state } = view;
  const within = [
    inline("Picture or file", "picture", () => host.chooseFiles(), {
      detail: "Gets the readers of this page",
      also: "image photo attach upload",
    }),
    inline("Link to a page", "page", typing("[["), { detail: "Find it by its title", hint: "[[" }),
    inline("Web link", "link", () => editLink(host)(view.state, view.dispatch, view), {
      detail: "An address with words",
      also: "url",
    }),
    inline("Mention", "people", typing("@"), { detail: "Tells a colleague", hint: "@", also: "person" }),
    inline("Today's date", "clock", typing(new Date().toLocaleDateString("en-GB", { dateStyle: "long" })), {
      detail: "As words",
      also: "date",
    }),
    inline("Formula in the line", "formula", () => askForAtom(view, nodes.math.create({ tex: "" })), {
      detail: "Mathematics among words",
      also: "math tex latex",
    }),
    inline("Hidden comment", "lock", () => askForAtom(view, nodes.comment.create({ text: "%%%%" })), {
      detail: "Only you see it",
      also: "private",
    }),
  ];
  if (isInTable(state)) return [...tableChoices(view), ...possible(state, within)];
  const diagram = nodes.code_block.create({ language: "mermaid" }, schema.text(DIAGRAM));
  return possible(state, [
    KINDS.heading,
    KINDS.subheading,
    KINDS.list,
    KINDS.numbers,
    KINDS.tasks,
    entry("Table", "table", blocks.insertBlock(tables.newTable(3, 3)), {
      detail: "Or paste one from Word or Excel",
    }),
    KINDS.callout,
    entry("Warning", "warning", blocks.wrapInCallout("warning"), {
      detail: "A callout in amber",
      also: "callout",
    }),
    ...within.slice(0, 4),
    KINDS.quote,
    KINDS.code,
    entry("Divider", "rule", blocks.insertBlock(nodes.horizontal_rule.create(), "behind"), {
      detail: "A line across the page",
      hint: "---",
      also: "rule",
    }),
    entry("Diagram", "fork", blocks.insertBlock(diagram), {
      detail: "Boxes and arrows",
      also: "mermaid chart",
    }),
    entry("Formula", "formula", blocks.insertBlock(nodes.math_block.create()), {
      detail: "Mathematics on its own line",
      hint: "$$",
      also: "math equation tex latex",
    }),
    inline("Embed a page", "copy", typing("![["), { detail: "Shows its text here", hint: "![[" }),
    ...within.slice(4),
    KINDS.small,
    KINDS.text,
  ]);
}

/** Without an axis, the choices for both. */
export function tableChoices(view: EditorView, axis?: tables.Axis): Entry[] {
  const { map, tableStart, top, bottom, left, right } = selectedRect(view.state);
  // Such a table is mirrored, and so is the alignment of its columns.
  const isRtl = (view.nodeDOM(tableStart - 1) as Element).matches(":dir(rtl)");
  const [start, end] = isRtl ? (["right", "left"] as const) : (["left", "right"] as const);
  const rows = [
    entry("Add a row below", "plus", tables.add("row", "after")),
    entry("Add a row above", "plus", tables.add("row", "before")),
    entry(
      "Move the row up",
      "up",
      tables.move("row", (from) => from - 1),
    ),
    entry(
      "Move the row down",
      "down",
      tables.move("row", (from) => from + 1),
    ),
    entry(bottom - top > 1 ? "Delete the rows" : "Delete the row", "trash", deleteRow, {
      isPossible: () => bottom - top < map.height,
    }),
  ];
  const columns = [
    entry(`Add a column to the ${end}`, "plus", tables.add("column", "after")),
    entry(`Add a column to the ${start}`, "plus", tables.add("column", "before")),
    entry(
      `Move the column ${start}`,
      start,
      tables.move("column", (from) => from - 1),
    ),
    entry(
      `Move the column ${end}`,
      end,
      tables.move("column", (from) => from + 1),
    ),
    entry("Align left", "align-left", tables.align(start)),
    entry("Align in the centre", "align-center", tables.align("center"), { also: "center" }),
    entry("Align right", "align-right", tables.align(end)),
    entry(right - left > 1 ? "Delete the columns" : "Delete the column", "trash", deleteColumn, {
      isPossible: () => right - left < map.width,
    }),
  ];
  const whole = entry("Delete the table", "trash", deleteTable);
  return possible(view.state, [
    ...(axis === "column" ? [] : rows),
    ...(axis === "row" ? [] : columns),
    whole,
  ]);
}

export function blockChoices(state: EditorState): Entry[] {
  return possible(state, [
    entry("Move up", "up", blocks.moveBlock(-1), { hint: keyName(`${MOVING_KEYS}-↑`) }),
    entry("Move down", "down", blocks.moveBlock(1), { hint: keyName(`${MOVING_KEYS}-↓`) }),
    entry("Duplicate", "copy", blocks.duplicateBlock),
    entry("Delete", "trash", blocks.deleteBlock),
  ]);
}

export const TONE_ICONS = { note: "info", tip: "true", warning: "warning" };
export const capitalised = (word: string) => word.charAt(0).toUpperCase() + word.slice(1).toLowerCase();

export const calloutChoices = (): Choice[] => [
  ...Object.entries(TONE_ICONS).map(([kind, icon]) =>
    entry(capitalised(kind), icon, blocks.setAround(nodes.callout, "kind", kind)),
  ),
  entry("Ordinary text", "text", blocks.unwrapCallout),
];

export const languageChoices = (): Choice[] =>
  ["", ...LANGUAGES.split(" ")].map((name) =>
    entry(name || "No language", "", blocks.setAround(nodes.code_block, "language", name)),
  );
