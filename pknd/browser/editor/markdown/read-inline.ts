// The content of a paragraph, heading or cell as nodes, each with its spelling.

import type { Token } from "markdown-it";
import { Mark, type Node } from "prosemirror-model";
import { OPEN, withoutStandIns } from "./comments.ts";
import type { Context } from "./context.ts";
import { markdown } from "./dialect.ts";
import { schema, TAGS } from "./schema.ts";

/** A mark with the signs that open and close it. */
export interface Span {
  mark: Mark;
  open: string;
  close: string;
}

export interface Piece {
  node: Node;
  spelling: string;
  /** The outermost is first. */
  spans: readonly Span[];
}

const MARKS = new Map<string, Mark>([
  ...Object.entries({ strong: "strong b", em: "em i", strike: "s del", highlight: "mark" }).flatMap(
    ([name, tags]) => tags.split(" ").map((tag) => [tag, schema.mark(name)] as const),
  ),
  ...TAGS.map((name) => [name, schema.mark("tag", { name })] as const),
]);
/** The backslashes of `C:\_old` and `\\server\.git` escape nothing. Those of `C:\\old` do. */
const IN_WINDOWS_PATH = /(?:\b[A-Za-z]:|%\w+%)\\(?!\\)\S*$|(?<![^\s("])\\\\\w\S*$/;
const PATH_CHARS = 260;
const CODE = schema.mark("code");

/** Turn pairs such as `<b>` and `</b>` into marks. Markdown's own signs cannot stand everywhere. */
function pairTags(tokens: Token[]): void {
  const opened: Record<string, Token | undefined> = {};
  for (const token of tokens) {
    const [, slash, tag] = (token.type === "html_inline" && /^<(\/?)([a-z]+)>$/.exec(token.content)) || [];
    if (!tag || !MARKS.has(tag)) continue;
    const opening = opened[tag];
    if (slash && opening) {
      Object.assign(opening, { nesting: 1, tag });
      Object.assign(token, { nesting: -1, tag });
    }
    opened[tag] = slash ? undefined : token;
  }
}

const plainText = (tokens: Token[]): string =>
  tokens
    .map((one) => (one.children ? plainText(one.children) : one.tag === "br" ? " " : one.content))
    .join("");

export function readPieces(source: string, context: Context): Piece[] {
  const { masks, references, closed, isPasted, isFormer } = context;
  const tokens: Token[] = [];
  markdown.inline.parse(
    source.replaceAll("\0", "\ufffd"),
    markdown,
    { references, closed, isPasted, isFormer },
    tokens,
  );
  if (source.includes("</")) pairTags(tokens);
  const pieces: Piece[] = [];
  const opened: { span: Span; tag: string; count: number }[] = [];
  let [spans, marks, at] = [[] as Span[], Mark.none, 0];
  let hidden: string[] = [];

  const add = (node: Node, spelling: string) => pieces.push({ node, spelling, spans });
  const atom = (type: string, attrs: object | null, spelling: string) =>
    add(schema.nodes[type].create(attrs, null, marks), spelling);
  /** Take the comments out of an attribute. They follow as nodes. */
  const visible = (text: string) => {
    if (!text.includes(OPEN)) return text;
    const parts = masks.split(text);
    hidden.push(...parts.filter((_, index) => index % 2));
    return parts.filter((_, index) => index % 2 === 0).join("");
  };
  const attribute = (token: Token, name: string) => visible(`${token.attrGet(name) ?? ""}`);

  function addText(text: string): void {
    for (const [index, part] of (text.includes(OPEN) ? masks.split(text) : [text]).entries())
      if (index % 2) atom("comment", { text: part }, masks.standIn(part));
      else if (part) add(schema.text(part, marks), masks.guard(part));
  }

  function changeMarks(token: Token, spelling: string): void {
    const index = token.nesting < 0 ? opened.findLastIndex(({ tag }) => tag === token.tag) : opened.length;
    const [closed] = opened.splice(index, 1);
    if (closed) closed.span.close = spelling;
    else {
      const mark =
        MARKS.get(token.tag) ??
        schema.mark("link", { href: attribute(token, "href"), title: attribute(token, "title") || null });
      opened.push({ span: { mark, open: spelling, close: "" }, tag: token.tag, count: pieces.length });
    }
    spans = opened.map(({ span }) => span);
    marks = spans.reduce((set, { mark }) => mark.addToSet(set), Mark.none);
    // No node could carry the mark of a link without words.
    if (closed?.count === pieces.length) {
      const text = closed.span.open + spelling;
      atom("raw_inline", { text: withoutStandIns(text) }, text);
    }
  }

  function addToken(token: Token, spelling: string): void {
    const content = token.type === "text" || token.type === "image" ? token.content : visible(token.content);
    switch (token.type) {
      case "text":
        addText(content);
        break;
      case "text_special": {
        const isPath =
          isPasted && IN_WINDOWS_PATH.test(source.slice(Math.max(0, at - PATH_CHARS), at + 1).trimEnd());
        add(schema.text(isPath ? spelling : content, marks), spelling);
        break;
      }
      case "softbreak":
        add(isPasted ? schema.node("hard_break").mark(marks) : schema.text(" ", marks), spelling);
        break;
      case "hardbreak":
        atom("hard_break", null, spelling);
        break;
      case "code_inline":
        if (content) add(schema.text(content, CODE.addToSet(marks)), spelling);
        break;
      case "image": {
        const [src, title] = [attribute(token, "src"), attribute(token, "title") || null];
        atom("image", { src, alt: visible(plainText(token.children ?? [])), title }, spelling);
        break;
      }
      case "wiki_link": {
        const [, embed, target, label = null] = /^(!?)\[\[([^|]*)(?:\|(.*))?\]\]$/s.exec(content) ?? [];
        atom("wiki_link", { target, label, embed: embed === "!" }, spelling);
        break;
      }
      case "math": {
        const signs = content.startsWith("$$") ? 2 : 1;
        atom("math", { tex: content.slice(signs, -signs), display: signs === 2 }, spelling);
        break;
      }
      default:
        if (/^<br ?\/?>$/i.test(content)) atom("hard_break", null, spelling);
        else atom("raw_inline", { text: content }, spelling);
    }
  }

  for (const token of tokens) {
    const length = token.type === "link_open" ? 1 : (token.nesting ? token.markup : token.content).length;
    const end = token.map?.[1] ?? at + length;
    const spelling = source.slice(at, end);
    at = end;
    if (token.nesting) changeMarks(token, spelling);
    else addToken(token, spelling);
    if (!hidden.length || token.nesting > 0) continue;
    for (const text of hidden) atom("comment", { text }, "");
    hidden = [];
  }
  return pieces;
}

export function readInline(source: string, context: Context): Node[] {
  // Many paragraphs and most cells are plain words, which need no parser.
  if (!/[\n\\`*_~[<&$=^{\u2e00]/.test(source) && !source.includes("\0"))
    return source ? [schema.text(source)] : [];
  return readPieces(source, context).map(({ node }) => node);
}
