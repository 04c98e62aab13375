// Pasted HTML as blocks. Only words, their marks and safe addresses are taken over, never an element.

import { Mark, type Node } from "prosemirror-model";
import { isSafeAddress, schema } from "../markdown/index.ts";
import { Pasted, picturesIn, type Style } from "./inert.ts";
import { type Entry, entryOfMarker, withLists } from "./lists.ts";
import { withFixedSpaces } from "./plain.ts";
import { tableOf } from "./tables.ts";

const names = (list: string) => new Set(list.split(" "));
const SKIPPED = names("script style title template noscript svg canvas select input xml rp");
/** Comments of Calc and Word. They were not written for the readers of the text. */
const REMARKS = "comment, .MsoCommentReference, [data-style*='mso-element:comment']";
const BLOCKS = names(
  "p div section article header footer main aside nav address figure figcaption details summary dl dt dd form " +
    "fieldset center caption li h1 h2 h3 h4 h5 h6",
);
/** Chats make a button of a sender's or mentioned person's name. Any other button is no part of the text. */
const PERSON = ["sender", "author", "username", "user-popover", "mention"]
  .map((word) => `[class*=${word} i]`)
  .join();
/** Tracking pixels and spacers are no wider or higher than this. */
const MAX_PIXEL_SIDE = 3;
const PLAYERS = names("iframe video audio embed");
const PICTURE = /^data:image\/(?:png|jpeg|gif|webp);base64,/i;
const EMOJI = /^(?:\p{Extended_Pictographic}\P{L}*|:[\w+-]+:)$/u;
const WEB = /^https?:\/\//i;

/** For each mark: its elements, and whether a style sets or ends it. */
const FORMATS: [Mark, Set<string>, (style: Style) => boolean | undefined][] = [
  [schema.mark("strong"), names("b strong"), (style) => stated(style["font-weight"], /bold|[6-9]00/)],
  [schema.mark("em"), names("i em cite dfn var"), (style) => stated(style["font-style"], /italic|oblique/)],
  [
    schema.mark("strike"),
    names("s del strike"),
    (style) => /line-through/.test(decoration(style)) || undefined,
  ],
  [schema.mark("highlight"), names("mark"), (style) => "mso-highlight" in style || undefined],
  [schema.mark("code"), names("code tt samp"), () => undefined],
  [schema.mark("tag", { name: "kbd" }), names("kbd"), () => undefined],
  [
    schema.mark("tag", { name: "u" }),
    names("u"),
    (style) => /underline/.test(decoration(style)) || undefined,
  ],
  [
    schema.mark("tag", { name: "sub" }),
    names("sub"),
    (style) => style["vertical-align"] === "sub" || undefined,
  ],
  [
    schema.mark("tag", { name: "sup" }),
    names("sup"),
    (style) => style["vertical-align"] === "super" || undefined,
  ],
];
const UNDERLINE = schema.mark("tag", { name: "u" });

const stated = (value: string | undefined, pattern: RegExp) =>
  value === undefined || value === "inherit" ? undefined : pattern.test(value);
const decoration = (style: Style) => style["text-decoration"] ?? style["text-decoration-line"] ?? "";
const count = (value: string | null | undefined) =>
  /^\d{1,9}$/.test(value ?? "") ? Number(value) : undefined;

const isControl = (element: Element) =>
  element.localName === "button" && !element.matches(PERSON) && !element.querySelector(PERSON);

/** Slack ends a paragraph with an empty span. */
const isBlock = (element: Element, style: Style) =>
  BLOCKS.has(element.localName) ||
  /^(?:block|flex|grid|list-item)$/.test(style.display ?? "") ||
  element.matches("[data-stringify-type=paragraph-break]");

function isPixel(picture: Element, style: Style): boolean {
  const sides = ["width", "height"].map((side) => style[side] ?? picture.getAttribute(side) ?? "");
  return sides.some((side) => /^[\d.]+(?:px)?$/.test(side) && Number.parseFloat(side) <= MAX_PIXEL_SIDE);
}

function addressOf(link: Element): string | undefined {
  const href = link.getAttribute("href")?.trim() ?? "";
  // Google Docs sends its links through Google.
  const inner = /^https:\/\/www\.google\.com\/url\?/.test(href) ? new URL(href).searchParams.get("q") : null;
  const address = inner ?? href;
  return /^[^#]/.test(address) && isSafeAddress(address) ? address : undefined;
}

function headingLevel(element: Element, style: Style): number | undefined {
  const byRole = element.getAttribute("role") === "heading" ? element.getAttribute("aria-level") : undefined;
  const byClass =
    /^(?:MsoTitle|title)$/.test(element.className) && element.localName === "p" ? "1" : undefined;
  const level = count(
    /^h([1-6])$/.exec(element.localName)?.[1] ?? byRole ?? style["mso-outline-level"] ?? byClass,
  );
  return level ? Math.min(level, 6) : undefined;
}

/** The formatting that an element's content inherits. */
interface Format {
  marks: readonly Mark[];
  heading?: number;
  keepsLines?: boolean;
  /** The sign before an entry of Word is no text. */
  isEntry?: boolean;
}

/** Collector of the blocks in one container. */
class Collector {
  private readonly parts: (Node | Entry)[] = [];
  private line: Node[] = [];
  private heading?: number;

  constructor(
    private readonly pasted: Pasted,
    private readonly pictures: Map<Element, string>,
  ) {}

  blocks(parent: Element, format: Format): Node[] {
    const inner = new Collector(this.pasted, this.pictures);
    inner.children(parent, format);
    inner.endLine();
    return withLists(inner.parts);
  }

  private children(parent: Element, format: Format): void {
    for (const child of parent.childNodes)
      if (child instanceof Element) this.element(child, format);
      else if (child instanceof Text) this.text(child.data, format);
  }

  private add(node: Node, { marks, heading }: Format): void {
    // Links are underlined and headings are bold by themselves.
    const own = schema.marks.link.isInSet(marks) ? UNDERLINE.removeFromSet(marks) : marks;
    this.line.push(node.mark(heading ? schema.marks.strong.removeFromSet(own) : own));
    this.heading = heading;
  }

  private text(data: string, format: Format): void {
    const lines = format.keepsLines ? data.split(/\r?\n/) : [data];
    for (const [index, line] of lines.entries()) {
      if (index) this.add(schema.node("hard_break"), format);
      const last = this.line.at(-1);
      const beginsLine = !last || last.type === schema.nodes.hard_break;
      const isAfterSpace = beginsLine || last.text?.endsWith(" ");
      let text = line.replace(/[\u200b\ufeff]/g, "");
      if (format.keepsLines) text = withFixedSpaces(text, isAfterSpace);
      else {
        // Spaces that do not break are meant, but for a lone one beside a tag, and the gap in a numbered heading.
        text = text
          .replace(format.heading ? /\s{2,}|[\t\r\n]/g : /[ \t\r\n]+/g, " ")
          .replace(/^\u00a0(?!\s)|(?<!\s)\u00a0$/g, " ");
        if (isAfterSpace) text = text.replace(/^ /, "");
      }
      if (text) this.add(schema.text(text), format);
    }
  }

  private endLine(): void {
    const { line, heading } = this;
    const isBlank = (node?: Node) => node?.type === schema.nodes.hard_break || node?.text?.trim() === "";
    while (isBlank(line.at(-1))) line.pop();
    while (line[0]?.type === schema.nodes.hard_break) line.shift();
    const last = line.pop();
    if (!last) return;
    line.push(last.text ? schema.text(last.text.trimEnd(), last.marks) : last);
    this.parts.push(schema.node(heading ? "heading" : "paragraph", { level: heading }, line));
    this.line = [];
  }

  private block(...parts: (Node | Entry)[]): void {
    this.endLine();
    for (const part of parts) this.parts.push(part);
  }

  private formatOf(element: Element, style: Style, outer: Format): Format {
    let { marks } = outer;
    for (const [mark, elements, byStyle] of FORMATS) {
      const isSet = byStyle(style) ?? (elements.has(element.localName) || undefined);
      if (isSet !== undefined) marks = isSet ? mark.addToSet(marks) : mark.removeFromSet(marks);
    }
    const href = element.localName === "a" ? addressOf(element) : undefined;
    if (href) marks = schema.mark("link", { href }).addToSet(marks);
    const keepsLines = stated(style["white-space"], /^(?:pre|break-spaces)/) ?? outer.keepsLines;
    return { ...outer, marks, keepsLines, heading: headingLevel(element, style) ?? outer.heading };
  }

  private element(element: Element, outer: Format): void {
    const name = element.localName;
    const style = this.pasted.styleOf(element);
    const isHidden = style.display === "none" || element.matches(`[hidden], [aria-hidden=true], ${REMARKS}`);
    const isNoText = SKIPPED.has(name) || isControl(element) || (name === "img" && isPixel(element, style));
    if (isNoText || isHidden || (outer.isEntry && style["mso-list"] === "ignore")) return;
    const format = this.formatOf(element, style, outer);
    const level = count(/\blevel(\d+)/.exec(style["mso-list"] ?? "")?.[1]);
    if (name === "br") this.add(schema.node("hard_break"), format);
    else if (name === "img" || PLAYERS.has(name)) this.picture(element, format);
    else if (name === "math") this.formula(element, format);
    else if (name === "hr") this.block(schema.node("horizontal_rule"));
    else if (name === "pre") this.code(element);
    else if (name === "ul" || name === "ol") this.list(element, format, 1);
    else if (name === "table") this.table(element as HTMLTableElement, format);
    else if (name === "blockquote") {
      const blocks = this.blocks(element, format);
      if (blocks.length) this.block(schema.node("blockquote", null, blocks));
    } else if (level && name === "p" && !format.heading) this.wordEntry(element, format, level);
    else {
      const hasOwnLines = isBlock(element, style);
      if (hasOwnLines) this.endLine();
      this.children(element, format);
      if (hasOwnLines) this.endLine();
    }
  }

  /** Keep a picture whose bytes were pasted. One from the web becomes a link, and any other leaves a note. */
  private picture(element: Element, format: Format): void {
    if (element.getAttribute("aria-roledescription") === "checkbox") return;
    const src = this.pictures.get(element) ?? element.getAttribute("src")?.trim() ?? "";
    const alt = element.getAttribute("alt")?.replace(/\s+/g, " ").trim() ?? "";
    if (element.localName === "img" && PICTURE.test(src))
      this.add(schema.node("image", { src, alt }), format);
    else if (EMOJI.test(alt)) this.text(alt, format);
    else if (WEB.test(src)) {
      const link = schema.marks.link.isInSet(format.marks) ?? schema.mark("link", { href: src });
      this.text(alt || (element.localName === "img" ? "Picture" : src), {
        ...format,
        marks: link.addToSet(format.marks),
      });
    } else if (element.localName === "img") this.text(`(picture not pasted${alt && `: ${alt}`})`, format);
  }

  private formula(element: Element, format: Format): void {
    const tex = element.querySelector('annotation[encoding="application/x-tex"]')?.textContent?.trim();
    if (tex) this.add(schema.node("math", { tex }), format);
    else this.children(element, format);
  }

  /** The text of a code block, in which each block has lines of its own. */
  private codeText(code: Element): string {
    const pieces: string[] = [];
    let isAtBorder = false;
    const add = (piece: string, endsLine: boolean) => {
      const isInLine = pieces.length > 0 && !pieces.at(-1)?.endsWith("\n");
      if (isAtBorder && isInLine && !endsLine) pieces.push("\n");
      pieces.push(piece);
      isAtBorder = false;
    };
    const visit = (parent: Element) => {
      for (const child of parent.childNodes) {
        if (child instanceof Text && child.data) add(child.data, /^[\r\n]/.test(child.data));
        if (!(child instanceof Element) || child.matches("script, button")) continue;
        // Between two blocks, `br` is an empty line, whereas a line feed only separates them.
        if (child.localName === "br") add("\n", false);
        const hasOwnLines = isBlock(child, this.pasted.styleOf(child));
        isAtBorder ||= hasOwnLines;
        visit(child);
        isAtBorder ||= hasOwnLines;
      }
    };
    visit(code);
    return pieces.join("");
  }

  private code(element: Element): void {
    const text = this.codeText(element).replace(/\r\n?/g, "\n").replace(/\n$/, "");
    const classes = [element, element.firstElementChild, element.parentElement]
      .map((one) => one?.className)
      .join(" ");
    const language = /\b(?:language|lang|highlight-source)-([\w+#]+)/.exec(classes)?.[1] ?? "";
    if (text.trim()) this.block(schema.node("code_block", { language }, schema.text(text)));
  }

  private wordEntry(element: Element, format: Format, level: number): void {
    const sign = [...element.querySelectorAll("span")].find(
      (one) => this.pasted.styleOf(one)["mso-list"] === "ignore",
    );
    const blocks = this.blocks(element, { ...format, isEntry: true });
    this.block({ level, ...entryOfMarker(sign?.textContent?.trim() ?? ""), checked: null, blocks });
  }

  private list(list: Element, format: Format, depth: number): void {
    let number = count(list.getAttribute("start")) ?? 1;
    for (const item of list.children) {
      if (item.matches("ul, ol")) this.list(item, format, depth + 1);
      else if (item.localName !== "li") this.element(item, format);
      else {
        const box = [...item.querySelectorAll("input[type=checkbox]")].find(
          (one) => one.closest("li") === item,
        );
        const state = item.getAttribute("aria-checked");
        this.block({
          level: count(item.getAttribute("aria-level") ?? item.getAttribute("data-aria-level")) ?? depth,
          isOrdered: list.localName === "ol",
          number: number++,
          checked: box ? box.hasAttribute("checked") : state ? state === "true" : null,
          blocks: this.blocks(item, this.formatOf(item, this.pasted.styleOf(item), format)),
        });
      }
    }
  }

  private table(table: HTMLTableElement, format: Format): void {
    if (table.caption) this.element(table.caption, format);
    const rows = Array.from(table.rows, (row) =>
      Array.from(row.cells, (cell) => ({
        blocks: this.blocks(cell, this.formatOf(cell, this.pasted.styleOf(cell), format)),
        columns: cell.colSpan,
        rows: cell.rowSpan || table.rows.length,
      })),
    );
    this.block(...tableOf(rows));
  }
}

/** `rtf` is the same content as RTF, if the clipboard has it. */
export function blocksOfHtml(html: string, rtf = ""): Node[] {
  const pasted = new Pasted(html);
  const files = [...pasted.body.querySelectorAll('img[src^="file:"]')];
  const found = files.length ? picturesIn(rtf) : [];
  // With a drawing among them, the order would not tell which picture is which.
  const pictures = new Map(found.length === files.length ? files.map((file, at) => [file, found[at]]) : []);
  return new Collector(pasted, pictures).blocks(pasted.body, { marks: Mark.none });
}
