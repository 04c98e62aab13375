// A text as a document, with the origin of each block.

import type { Token } from "markdown-it";
import type { Attrs, Node } from "prosemirror-model";
import { BEGIN, type CalloutHead, END } from "./block-rules.ts";
import { expandTabs, Masks } from "./comments.ts";
import type { Context } from "./context.ts";
import { hasTooManyCells, MOST_NESTING, markdown } from "./dialect.ts";
import { BOX, Origin } from "./origin.ts";
import { closedElements } from "./prose.ts";
import { readInline } from "./read-inline.ts";
import { schema } from "./schema.ts";

export const CALLOUT = /^\[!([\p{L}\p{N}_-]+)(?:\|[^\]\n]*)?\]([+-]?)/u;
export const LINE_MARGIN = /^(?:[ \t>]|(?:[-*+]|\d{1,9}[.)])(?=[ \t]))*/;

export interface Reading extends Context {
  root: Origin;
  /** The byte order mark, if the text has one. */
  head: string;
  /** The lines as written, with stand-ins for comments, and the end of each. */
  lines: string[];
  ends: string[];
  /** A table has got further columns, for the cells beyond its head. */
  hasSurplus: boolean;
}

const ONLY_COMMENTS = /^(?:\u2e00\d+\u2e01\s*)*$/;

/** Split a row's source into its cells with their padding, and the bars at its ends. */
export function splitRow(line: string): { head: string; cells: string[]; tail: string } {
  const head = /^\s*\|?/.exec(line)?.[0] ?? "";
  const tail = /(?<!\\)\|\s*$/.exec(line.slice(head.length))?.[0] ?? "";
  return { head, cells: line.slice(head.length, line.length - tail.length).split(/(?<!\\)\|/), tail };
}

/** Replace the tabs in a line's margin. A list may need half of one. */
export const expanded = (line: string) =>
  line.includes("\t") ? line.replace(LINE_MARGIN, expandTabs) : line;

class Builder {
  private at = 0;
  hasSurplus = false;

  constructor(
    private readonly tokens: Token[],
    private readonly lines: string[],
    private readonly context: Context,
  ) {}

  /** Read the blocks up to the token that closes their parent. */
  blocks(parent: Origin): Node[] {
    while (this.at < this.tokens.length) {
      const token = this.tokens[this.at++];
      if (token.nesting < 0) break;
      const origin = this.place(token, parent);
      origin.node = this.block(token, origin);
      parent.children.push(origin);
    }
    const nodes = parent.children.map(({ node }) => node);
    return nodes.some((node) => node.type.name !== "callout_title")
      ? nodes
      : [...nodes, schema.node("paragraph")];
  }

  private place(token: Token, parent: Origin): Origin {
    let [from, to] = token.map ?? [0, 0];
    const above = parent.children.at(-1);
    const joined =
      token.type === "reference_definition" ? token.type : token.info === "conflict" ? "table" : "";
    if (above?.to === from && above.kind === joined) from = parent.children.pop()?.from ?? from;
    return new Origin(token.type.replace(/_open$/, ""), from, Math.min(to, this.lines.length), parent);
  }

  /** Return the content of the paragraph or heading whose opening token was read last. */
  private inline(): Node[] {
    this.at += 2;
    return readInline(this.tokens[this.at - 2].content, this.context);
  }

  source(type: string, attrs: Attrs | null, masked: string): Node {
    const parts = this.context.masks.split(masked).flatMap((text, index) => {
      if (index % 2) return schema.node("comment", { text });
      return text ? schema.text(text) : [];
    });
    return schema.nodes[type].create(attrs, parts);
  }

  private text(origin: Origin): string {
    const isOutermost = !origin.parent?.parent;
    const lines = isOutermost
      ? this.lines.slice(origin.from, origin.to)
      : origin.lines().map(({ text }) => text);
    return lines.join("\n");
  }

  private raw(kind: string, origin: Origin): Node {
    return this.source("raw_block", { kind }, this.text(origin));
  }

  private block(token: Token, origin: Origin): Node {
    const { nodes } = schema;
    switch (origin.kind) {
      case "paragraph":
        return nodes.paragraph.create(null, this.inline());
      case "comments":
        return nodes.paragraph.create(null, readInline(this.text(origin).trim(), this.context));
      case "heading":
        return nodes.heading.create({ level: Number(token.tag[1]) }, this.inline());
      case "hr":
        return nodes.horizontal_rule.create();
      case "fence":
      case "code_block":
        return this.code(token, origin);
      case "formula": {
        const tex = /^\s*\$\$(.*)\$\$\s*$/s.exec(this.text(origin))?.[1];
        return tex === undefined ? this.raw("other", origin) : this.source("math_block", null, tex.trim());
      }
      case "bullet_list":
      case "ordered_list": {
        const items = this.blocks(origin);
        origin.to = origin.children[items.length - 1].to;
        return nodes[origin.kind].create({ order: Number(token.attrGet("start") ?? 1) }, items);
      }
      case "list_item":
        return this.item(origin);
      case "blockquote":
        return this.quotation(origin);
      case "callout": {
        const { kind, fold, title, indent } = token.meta as unknown as CalloutHead;
        origin.indent = indent;
        this.title(origin, origin.from, title);
        return nodes.callout.create({ kind, fold }, this.blocks(origin));
      }
      case "table":
        return this.table(origin);
      case "html_block":
        return this.raw("html", origin);
      case "reference_definition":
        return this.raw("definition", origin);
      default:
        return this.raw(token.info, origin);
    }
  }

  private code({ content, info }: Token, origin: Origin): Node {
    const hasConflict = `\n${content}`.includes(`\n${BEGIN}\n`) && content.includes(`\n${END}\n`);
    if (hasConflict) return this.raw("conflict", origin);
    if (info.includes("\u2e00")) return this.raw("other", origin);
    return this.source("code_block", { language: info.trim() }, content.replace(/\n$/, ""));
  }

  private item(origin: Origin): Node {
    const [first, inline] = [this.tokens[this.at], this.tokens[this.at + 1]];
    const mayBeTask = first.map?.[0] === origin.from && inline.type === "inline" && inline.content[0] === "[";
    const box = mayBeTask ? BOX.exec(origin.margin(origin.from)?.slice(-4) ?? "") : null;
    if (box) inline.content = inline.content.slice(3).trimStart();
    const content = this.blocks(origin);
    origin.to = origin.children.at(-1)?.to ?? origin.from + 1;
    return schema.nodes.list_item.create({ checked: box && box[1] !== " " }, content);
  }

  private title(callout: Origin, line: number, words: string): void {
    const title = new Origin("title", line, line + 1, callout);
    title.node = schema.nodes.callout_title.create(null, readInline(words.trim(), this.context));
    callout.children.push(title);
  }

  private quotation(origin: Origin): Node {
    const [first, inline] = [this.tokens[this.at], this.tokens[this.at + 1]];
    const head = first.type === "paragraph_open" ? CALLOUT.exec(inline.content) : null;
    if (!head || !first.map) return schema.nodes.blockquote.create(null, this.blocks(origin));
    const [words, ...rest] = inline.content.slice(head[0].length).split("\n");
    this.title(origin, first.map[0]++, words);
    inline.content = rest.join("\n").trim();
    if (!rest.length) this.at += 3;
    return schema.nodes.callout.create({ kind: head[1], fold: head[2] }, this.blocks(origin));
  }

  /** List each row's cells beyond the head, which the parser drops. All rows get as many. */
  private surplusOf(table: Origin): string[][] {
    if (this.context.isFormer) return [];
    const lines = table.lines().map(({ text }) => text);
    const [, rule, ...body] = lines.map((line) => splitRow(line).cells.map((cell) => cell.trim()));
    const width = rule.filter(Boolean).length;
    // Colleagues lack the hidden comments, and must see the same columns.
    const countOf = (cells: string[]) => cells.findLastIndex((cell) => !ONLY_COMMENTS.test(cell)) + 1;
    const length = body.reduce((most, cells) => Math.max(most, countOf(cells)), 0) - width;
    // One long row must not multiply the cells of all others.
    if (length <= 0 || length * body.length > lines.join().length) return [];
    this.hasSurplus = true;
    return [[], ...body].map((cells) =>
      Array.from({ length }, (_, at) => cells[width + at]?.replaceAll("\\|", "|") ?? ""),
    );
  }

  private table(origin: Origin): Node {
    let cells: Node[] = [];
    const surplus = this.surplusOf(origin);
    for (let token = this.tokens[this.at++]; token.type !== "table_close"; token = this.tokens[this.at++]) {
      if (token.type === "th_open" || token.type === "td_open") {
        const align = `${token.attrGet("style") ?? ""}`.split(":")[1] ?? null;
        const type = token.tag === "th" ? schema.nodes.table_header : schema.nodes.table_cell;
        cells.push(type.create({ align }, schema.nodes.paragraph.create(null, this.inline())));
      } else if (token.type === "tr_close") {
        const count = origin.children.length;
        const line = origin.from + count + Number(count > 0);
        const type = count ? schema.nodes.table_cell : schema.nodes.table_header;
        for (const text of surplus[count] ?? [])
          cells.push(type.create(null, schema.nodes.paragraph.create(null, readInline(text, this.context))));
        const row = new Origin("row", line, line + 1, origin);
        row.node = schema.nodes.table_row.create(null, cells);
        origin.children.push(row);
        cells = [];
      }
    }
    return schema.nodes.table.create(
      null,
      origin.children.map(({ node }) => node),
    );
  }
}

/** Read a text. `known` is the context of the whole, if the text is a part of another. */
export function read(text: string, known: Partial<Context> = {}): Reading {
  const head = text.startsWith("\ufeff") ? "\ufeff" : "";
  const masks = new Masks();
  const masked = masks.mask(text, known.isFormer).slice(head.length);
  const hasReturns = masked.includes("\r");
  const lines = hasReturns ? masked.split(/\r\n?|\n/) : masked.split("\n");
  const ends = hasReturns
    ? (masked.match(/\r\n?|\n/g) ?? [])
    : new Array<string>(lines.length - 1).fill("\n");
  if (!lines.at(-1)) lines.pop();

  const tokens: Token[] = [];
  const references = Object.assign(Object.create(null), known.references);
  const closed = new Set([...closedElements(masked), ...(known.closed ?? [])]);
  const context = { masks, references, closed, isPasted: known.isPasted, isFormer: known.isFormer };
  const source = `${lines.join("\n").replaceAll("\0", "\ufffd")}\n`;
  markdown.block.parse(source, markdown, context, tokens);
  const root = new Origin("doc", 0, lines.length, null, lines.map(expanded));
  const builder = new Builder(tokens, lines, context);
  if (hasTooManyCells(tokens, source) || tokens.some(({ level }) => level >= MOST_NESTING - 1)) {
    const whole = new Origin("raw", 0, lines.length, root);
    whole.node = builder.source("raw_block", null, lines.join("\n"));
    root.children.push(whole);
    root.node = schema.nodes.doc.create(null, whole.node);
  } else root.node = schema.nodes.doc.create(null, builder.blocks(root));
  return { ...context, root, head, lines, ends, hasSurplus: builder.hasSurplus };
}
