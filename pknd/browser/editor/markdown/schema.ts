// The editor's document. Attributes say what a text means and never how it is spelled, so a document is whole
// as JSON. All of them are validated, and no element that is made here loads or runs anything.

import {
  type AttributeSpec,
  type Mark,
  type MarkSpec,
  type Node,
  type NodeSpec,
  Schema,
} from "prosemirror-model";

export const RAW_KINDS = ["front_matter", "html", "definition", "footnote", "conflict", "other"] as const;
export const TAGS = ["u", "sub", "sup", "kbd", "small", "ins"];

const TONES = {
  note: "note info todo abstract summary tldr example quote cite question help faq seealso details spoiler",
  tip: "tip hint success check done",
  warning: "warning important caution attention danger error bug failure fail missing",
};
type Tone = keyof typeof TONES;
export const CALLOUT_KINDS = new Map(
  Object.entries(TONES).flatMap(([tone, kinds]) => kinds.split(" ").map((kind) => [kind, tone as Tone])),
);

export function toneOf(kind: string): Tone {
  return CALLOUT_KINDS.get(kind.toLowerCase()) ?? "note";
}

/** Tell whether a click on an address only leads somewhere. Browsers skip spaces and controls in a scheme. */
export function isSafeAddress(address: string): boolean {
  const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(address.replace(/[^!-\uffff]/g, ""))?.[1];
  return scheme === undefined || /^(?:https?|mailto|tel|pkn)$/i.test(scheme);
}

function attribute(isValid: (value: unknown) => boolean, ...fallback: unknown[]): AttributeSpec {
  const validate = (value: unknown) => {
    if (!isValid(value)) throw new RangeError(`invalid attribute: ${JSON.stringify(value)?.slice(0, 80)}`);
  };
  return fallback.length ? { validate, default: fallback[0] } : { validate };
}

/** The first value is the default. */
const oneOf = (...values: unknown[]) => attribute((value) => values.includes(value), values[0]);
const matching = (pattern: RegExp, ...fallback: string[]) =>
  attribute((value) => typeof value === "string" && pattern.test(value), ...fallback);
const required = { validate: "string" };
const optional = { validate: "string|null", default: null };
const CALLOUT_KIND = /^[\p{L}\p{N}_-]+$/u;
const LANGUAGE = /^[^\n\r]*$/;
const COMMENT = /^(?:%%|<!--)/;
const MOST_ORDER = 999_999_999;

/** An inline node without content. Its attributes travel through the clipboard in one attribute of HTML. */
function atom(name: string, attrs: NodeSpec["attrs"], shown: (attrs: Record<string, string>) => string) {
  const read = (element: HTMLElement) => {
    try {
      const node = schema.nodes[name].create(JSON.parse(element.getAttribute(`data-${name}`) ?? ""));
      node.check();
      return node.attrs;
    } catch {
      return false;
    }
  };
  return {
    group: "inline",
    inline: true,
    atom: true,
    attrs,
    parseDOM: [{ tag: `span[data-${name}]`, getAttrs: read }],
    toDOM: (node) => [
      "span",
      { class: name.replace("_", "-"), [`data-${name}`]: JSON.stringify(node.attrs) },
      shown(node.attrs),
    ],
  } satisfies NodeSpec;
}

/** A comment stays a node among code too. As text it would reach other people. */
const source = { group: "block", content: "(text | comment)*", marks: "", code: true, defining: true };

function cell(tag: string, tableRole: string): NodeSpec {
  const align = (element: HTMLElement) => /^(?:left|center|right)$/.exec(element.getAttribute("align") ?? "");
  return {
    content: "paragraph+",
    tableRole,
    isolating: true,
    // prosemirror-tables reads the last three. Markdown has neither merged cells nor widths.
    attrs: {
      align: oneOf(null, "left", "center", "right"),
      colspan: oneOf(1),
      rowspan: oneOf(1),
      colwidth: oneOf(null),
    },
    parseDOM: [{ tag, getAttrs: (element) => ({ align: align(element)?.[0] ?? null }) }],
    toDOM: (node) => [tag, { align: node.attrs.align }, 0],
  };
}

function data(element: HTMLElement, name: string, pattern: RegExp, fallback: string): string {
  const value = element.getAttribute(`data-${name}`);
  return value !== null && pattern.test(value) ? value : fallback;
}

const nodes: Record<string, NodeSpec> = {
  doc: { content: "block+" },
  paragraph: { group: "block", content: "inline*", parseDOM: [{ tag: "p" }], toDOM: () => ["p", 0] },
  heading: {
    group: "block",
    content: "inline*",
    defining: true,
    attrs: { level: oneOf(1, 2, 3, 4, 5, 6) },
    parseDOM: [1, 2, 3, 4, 5, 6].map((level) => ({ tag: `h${level}`, attrs: { level } })),
    toDOM: (node) => [`h${Number(node.attrs.level)}`, 0],
  },
  blockquote: {
    group: "block",
    content: "block+",
    defining: true,
    parseDOM: [{ tag: "blockquote" }],
    toDOM: () => ["blockquote", 0],
  },
  callout: {
    group: "block",
    content: "callout_title block+",
    defining: true,
    attrs: { kind: matching(CALLOUT_KIND, "note"), fold: oneOf("", "+", "-") },
    parseDOM: [
      {
        tag: "blockquote[data-kind]",
        priority: 60,
        getAttrs: (element) => ({
          kind: data(element, "kind", CALLOUT_KIND, "note"),
          fold: data(element, "fold", /^[+-]$/, ""),
        }),
      },
    ],
    toDOM: ({ attrs }) => [
      "blockquote",
      { class: `callout callout-${toneOf(attrs.kind)}`, "data-kind": attrs.kind, "data-fold": attrs.fold },
      0,
    ],
  },
  callout_title: {
    content: "inline*",
    defining: true,
    parseDOM: [{ tag: "p.callout-title", context: "callout/", priority: 60 }],
    toDOM: () => ["p", { class: "callout-title" }, 0],
  },
  horizontal_rule: { group: "block", parseDOM: [{ tag: "hr" }], toDOM: () => ["hr"] },
  bullet_list: { group: "block", content: "list_item+", parseDOM: [{ tag: "ul" }], toDOM: () => ["ul", 0] },
  ordered_list: {
    group: "block",
    content: "list_item+",
    attrs: { order: attribute((n) => Number.isInteger(n) && Number(n) >= 0 && Number(n) <= MOST_ORDER, 1) },
    parseDOM: [
      {
        tag: "ol",
        getAttrs: (element) => ({
          order: Number(/^\d{1,9}$/.exec(element.getAttribute("start") ?? "") ?? 1),
        }),
      },
    ],
    toDOM: ({ attrs }) => ["ol", { start: attrs.order === 1 ? null : attrs.order }, 0],
  },
  list_item: {
    content: "block+",
    defining: true,
    attrs: { checked: oneOf(null, false, true) },
    parseDOM: [
      {
        tag: "li",
        getAttrs: (element) => ({
          checked: JSON.parse(data(element, "checked", /^(?:true|false)$/, "null")),
        }),
      },
    ],
    toDOM: ({ attrs }) => ["li", { "data-checked": attrs.checked === null ? null : `${attrs.checked}` }, 0],
  },
  code_block: {
    ...source,
    attrs: { language: matching(LANGUAGE, "") },
    parseDOM: [
      {
        tag: "pre",
        preserveWhitespace: "full",
        getAttrs: (element) => ({ language: data(element, "language", LANGUAGE, "") }),
      },
    ],
    toDOM: (node) => ["pre", { "data-language": node.attrs.language }, ["code", 0]],
  },
  math_block: {
    ...source,
    parseDOM: [{ tag: "pre.math-block", priority: 60, preserveWhitespace: "full" }],
    toDOM: () => ["pre", { class: "math-block" }, 0],
  },
  raw_block: {
    ...source,
    // A conflict from a shared draft has the tabs that wrote each wording, as in "a,b c".
    attrs: { kind: oneOf("other", ...RAW_KINDS), tabs: { default: "", validate: "string" } },
    parseDOM: RAW_KINDS.map((kind) => ({
      tag: `pre[data-raw="${kind}"]`,
      priority: 60,
      preserveWhitespace: "full",
      attrs: { kind },
    })),
    toDOM: (node) => ["pre", { class: "raw-block", "data-raw": node.attrs.kind }, 0],
  },
  table: {
    group: "block",
    content: "table_row+",
    tableRole: "table",
    isolating: true,
    parseDOM: [{ tag: "table" }],
    toDOM: () => ["table", ["tbody", 0]],
  },
  table_row: {
    content: "(table_cell | table_header)*",
    tableRole: "row",
    parseDOM: [{ tag: "tr" }],
    toDOM: () => ["tr", 0],
  },
  table_cell: cell("td", "cell"),
  table_header: cell("th", "header_cell"),
  text: { group: "inline" },
  hard_break: {
    group: "inline",
    inline: true,
    selectable: false,
    linebreakReplacement: true,
    leafText: () => "\n",
    parseDOM: [{ tag: "br" }],
    toDOM: () => ["br"],
  },
  image: {
    ...atom(
      "image",
      { src: required, alt: { ...required, default: "" }, title: optional },
      (a) => a.alt || "…",
    ),
    draggable: true,
  },
  wiki_link: atom(
    "wiki_link",
    { target: required, label: optional, embed: oneOf(false, true) },
    (attrs) => attrs.label || attrs.target,
  ),
  math: atom("math", { tex: required, display: oneOf(false, true) }, (attrs) => attrs.tex),
  raw_inline: atom("raw_inline", { text: required }, (attrs) => attrs.text),
  // The words are only in the attribute. Other programs then paste no hidden comment as text.
  comment: atom("comment", { text: matching(COMMENT) }, () => ""),
};

const element = (...tags: string[]): MarkSpec => ({
  parseDOM: tags.map((tag) => ({ tag })),
  toDOM: () => [tags[0], 0],
});

const marks: Record<string, MarkSpec> = {
  link: {
    attrs: { href: required, title: optional },
    inclusive: false,
    parseDOM: [
      {
        tag: "a[href], a[data-href]",
        getAttrs: (a) => ({
          href: a.getAttribute("data-href") ?? a.getAttribute("href"),
          title: a.getAttribute("title") || null,
        }),
      },
    ],
    toDOM: ({ attrs: { href, title } }) => [
      "a",
      { [isSafeAddress(href) ? "href" : "data-href"]: href, title, rel: "noopener noreferrer" },
      0,
    ],
  },
  strong: element("strong", "b"),
  em: element("em", "i"),
  strike: element("s", "del", "strike"),
  highlight: element("mark"),
  tag: {
    attrs: { name: oneOf(...TAGS) },
    excludes: "",
    parseDOM: TAGS.map((name) => ({ tag: name, attrs: { name } })),
    toDOM: (mark) => [TAGS.includes(mark.attrs.name) ? mark.attrs.name : "span", 0],
  },
  code: { ...element("code", "tt", "samp"), code: true },
};

/** Return the marks of a node that Markdown can write. Only text is code, and no link lies within a link. */
export function writtenMarks(node: Node): readonly Mark[] {
  const isLink = node.type.name === "wiki_link";
  return node.marks.filter(({ type }) => (type.spec.code ? node.isText : !(isLink && type.name === "link")));
}

export const schema: Schema = new Schema({ nodes, marks });
