// A document as lines. A block that equals one of the opened text gets that block's lines.

import type { Node } from "prosemirror-model";
import { BOX, type Line, MARKER, type Origin } from "./origin.ts";
import type { Pair, Pairing } from "./pairing.ts";
import { framing, type Writing, writePhrase, writeSource, writeText } from "./write-leaves.ts";
import { writeTable } from "./write-table.ts";

interface Written extends Pair {
  lines: Line[];
}

const BLANK: Line = { text: "" };
const isList = (node?: Node) => node?.type.name.endsWith("_list") === true;
const isParagraph = (node: Node) => node.type.name === "paragraph";
const markerOf = (line?: Line) => MARKER.exec(line?.text ?? "");
/** Tell whether a block's first line ends a paragraph directly above it. */
const interrupts = ({ text }: Line) => /^ {0,3}(?:(?:[-*+]|1[.)]) +\S|```|~~~|#{1,6} |>)/.test(text);

/** Put a margin before lines. An unchanged one gets the margin that it had in `origin`, which may be none. */
function withMargin(lines: Line[], fresh: string, origin?: Origin): Line[] {
  return lines.map((line) => {
    const { from = -1, text } = line;
    const hadMarker = from === origin?.from && origin.kind === "list_item";
    const old = hadMarker ? undefined : origin?.margin(from);
    const isUnchanged = old !== undefined && origin?.content(from, from + 1)[0].text === text;
    return { ...line, text: (isUnchanged ? old : text ? fresh : fresh.trimEnd()) + text };
  });
}

/** Number the entries of a list in the way of the old one: all alike, or counting. */
function numbersOf(list: Node, pairs: Pair[], origin?: Origin): number[] {
  const numberOf = (item?: Origin) => Number(markerOf(item?.lines()[0])?.[2]);
  const old = origin?.kind === "ordered_list" ? origin.children.map(numberOf) : [];
  const step = old.length > 1 && old.every((number) => number === old[0]) ? 0 : 1;
  const isRegular = old.every((number, index) => number === old[0] + step * index);
  let last: number = list.attrs.order;
  return pairs.map((pair, index) => {
    if (index) last = !isRegular && pair.origin?.parent === origin ? numberOf(pair.origin) : last + step;
    return last;
  });
}

export class Writer {
  /**
   * `hasNewDefinitions`: a link by reference may lead elsewhere now, so it is checked even if untouched.
   * `afresh`: outermost blocks that did not read back right with their old lines.
   */
  constructor(
    private readonly pairing: Pairing,
    private readonly context: Writing,
    private readonly hasNewDefinitions: boolean,
    private readonly afresh: ReadonlySet<Node>,
  ) {}

  private keepsSource = true;
  private readonly isKept = (source: string) => !this.hasNewDefinitions || !source.includes("]");

  private isUntouched({ node, origin }: Pair): boolean {
    if (!origin?.node.eq(node)) return false;
    return (
      !this.hasNewDefinitions || node.type.spec.code || origin.lines().every(({ text }) => this.isKept(text))
    );
  }

  private pairs({ node, origin, donors }: Pair): Pair[] {
    if (!this.keepsSource) return node.children.map((child) => ({ node: child, donors: [] }));
    return this.pairing.pairs(node.children, origin?.children ?? [], donors);
  }

  /** Write the blocks in a document, quotation or entry, with the lines around them. `title` begins a callout. */
  content(parent: Pair, title?: Line[]): Line[] {
    const { node, origin } = parent;
    const written: Written[] = [];
    for (const [index, found] of this.pairs(parent).entries()) {
      if (origin?.kind === "doc") this.keepsSource = !this.afresh.has(found.node);
      const pair = this.keepsSource ? found : { node: found.node, donors: [] };
      const above = written.at(-1);
      const lines = title && !index ? title : this.placed(pair, above, parent);
      if (lines.length) written.push({ ...pair, lines });
    }
    const [first, last] = [origin?.children[0], origin?.children.at(-1)];
    if (origin?.kind === "doc" && !first && !written.length) return origin.lines();
    if (!origin || !first || !last) return this.joined(written, node);
    const lead =
      origin.kind === "list_item" && written[0]?.origin !== first
        ? []
        : origin.content(origin.from, first.from);
    return [...lead, ...this.joined(written, node), ...origin.content(last.to, origin.to)];
  }

  /** Write a block so that it stays apart from the one above. */
  private placed(pair: Pair, above: Written | undefined, parent: Pair): Line[] {
    const { node, origin } = pair;
    const siblings = origin?.parent === parent.origin ? origin?.parent?.children : undefined;
    const isInPlace =
      siblings &&
      origin &&
      (above ? above.origin?.to === siblings[siblings.indexOf(origin) - 1]?.to : siblings[0] === origin);
    if (node.type.name === "horizontal_rule" && !(isInPlace && origin))
      // Dashes would begin front matter, or join a list's dash.
      return [{ text: above ? "---" : "___" }];
    const taken = above?.node.type === node.type ? markerOf(above.lines[0]) : null;
    if (isList(node) && taken?.[3]) return this.list(pair, taken[3]);
    const lines = this.block(pair);
    const isMisplaced =
      !isInPlace &&
      lines[0]?.text.startsWith(" ") &&
      (!above || !siblings || isList(above.node) || above.node.type === node.type);
    if (!isMisplaced || !origin) return lines;
    return this.block({ node, donors: node.isTextblock && !node.type.spec.code ? [origin] : pair.donors });
  }

  private joined(written: Written[], parent: Node): Line[] {
    return written.flatMap((block, index) =>
      index ? [...this.gap(written[index - 1], block, parent), ...block.lines] : block.lines,
    );
  }

  /** Return the lines between two blocks, if they were neighbours in the opened text. */
  private oldGap(above?: Origin, below?: Origin): Line[] | undefined {
    if (!above?.parent || above.parent !== below?.parent || above.to > below.from) return undefined;
    const lines = above.parent.content(above.to, below.from);
    return lines.some(({ text }) => text.trim()) ? undefined : lines;
  }

  private gap(above: Written, below: Written, parent: Node): Line[] {
    const old = this.oldGap(above.origin, below.origin);
    const isTitle = above.node.type.name === "callout_title";
    if (old?.length || (old && this.isUntouched(above) && this.isUntouched(below))) return old;
    const endsOpenly = isParagraph(above.node) || isTitle;
    const wasHidden = above.origin?.kind === "comments" && !this.isUntouched(above);
    if (old && !wasHidden && !(endsOpenly && isList(below.node))) return old;
    if (isTitle && isParagraph(below.node)) return [];
    const isTight = old || (parent.type.name === "list_item" && isList(below.node));
    return isTight && endsOpenly && interrupts(below.lines[0]) ? [] : [BLANK];
  }

  private block(pair: Pair): Line[] {
    const { node, origin, donors } = pair;
    if (origin && this.isUntouched(pair)) return origin.lines();
    if (node.type.spec.code) return writeSource(node, origin, this.context);
    switch (node.type.name) {
      case "blockquote":
        return this.quoted(this.content(pair), origin);
      case "callout":
        return this.callout(pair);
      case "bullet_list":
      case "ordered_list":
        return this.list(pair);
      case "table": {
        const rows = this.pairs(pair).map((row) => row.origin);
        return writeTable(node, origin, rows, this.context, this.isKept);
      }
      default: {
        const sources = (origin && !donors.includes(origin) ? [origin] : donors).map(
          (one) => framing(one)[1],
        );
        const own = origin ? framing(origin)[1] : undefined;
        // A paragraph that grew may have been joined with others.
        const grew = origin && node.content.size > origin.node.content.size && sources.length > 1;
        const isJoin =
          grew && donors.some((one) => one !== origin && node.textContent.includes(one.node.textContent));
        const earlier =
          own === undefined || isJoin
            ? { sources, isSameBlock: false }
            : { sources: [own], isSameBlock: true };
        return writeText(node, origin, earlier, this.context);
      }
    }
  }

  private quoted(lines: Line[], origin?: Origin): Line[] {
    const indent = /^ */.exec(origin?.margin(origin.from) ?? "")?.[0] ?? "";
    return withMargin(lines.length ? lines : [BLANK], `${indent}> `, origin);
  }

  private callout(pair: Pair): Line[] {
    const { node, origin } = pair;
    const [title, old] = [node.child(0), origin?.children[0]];
    const hasOldHead = old !== undefined && origin?.node.sameMarkup(node) === true;
    const isUntouched = hasOldHead && this.isUntouched({ node: title, origin: old, donors: [] });
    if (origin?.indent !== undefined && isUntouched) {
      const [head, ...lines] = this.content(pair, old.lines());
      return [origin.lines()[0] ?? head, ...withMargin(lines, " ".repeat(origin.indent), origin)];
    }
    // Other dialects are kept only while their first line is.
    const quoted = origin?.indent === undefined ? origin : undefined;
    const [head, source] = quoted && old ? framing(old) : [];
    const words = writePhrase(title, { sources: source ? [source] : [], isSameBlock: true }, this.context);
    const signs = hasOldHead && head ? head.trimEnd() : `[!${node.attrs.kind}]${node.attrs.fold}`;
    const first = isUntouched
      ? old.lines()
      : [{ text: words ? `${signs} ${words}` : signs, from: old?.from }];
    return this.quoted(this.content({ ...pair, origin: quoted }, first), quoted);
  }

  /** `taken` is the sign behind the numbers of a list directly above. With the same sign the two would be one. */
  private list(pair: Pair, taken?: string): Line[] {
    const { node, origin } = pair;
    const pairs = this.pairs(pair);
    const numbers = node.type.name === "ordered_list" ? numbersOf(node, pairs, origin) : undefined;
    let model = origin?.children[0];
    let usualGap = this.oldGap(model, origin?.children[1])?.length ? [BLANK] : [];
    return pairs.flatMap((item, index) => {
      const isOwn = origin !== undefined && item.origin?.parent === origin;
      if (isOwn) model = item.origin;
      const [, indent = "", digits, sign = ".", bullet = "-", spaces] = markerOf(model?.lines()[0]) ?? [];
      const number = numbers && (Number(digits) === numbers[index] ? digits : numbers[index]);
      const name = numbers ? `${number}${sign !== taken ? sign : sign === "." ? ")" : "."}` : bullet;
      const gap = index ? (this.oldGap(pairs[index - 1].origin, item.origin) ?? usualGap) : [];
      if (index) usualGap = gap.length ? [BLANK] : [];
      return [...gap, ...this.item(item, indent + name + (spaces || " "))];
    });
  }

  private item(pair: Pair, marker: string): Line[] {
    const { node, origin } = pair;
    const oldMarker = markerOf(origin?.lines()[0])?.[0];
    const hasOldMarker = oldMarker === marker || `${oldMarker} ` === marker;
    if (origin && hasOldMarker && this.isUntouched(pair)) return origin.lines();
    const lines = this.content(pair);
    const { checked } = node.attrs;
    const filled = node.children.find((child) => !isParagraph(child) || child.content.size > 0);
    // The box of a task needs a paragraph, and a list within an empty entry begins on the next line.
    const beginsBelow =
      filled && !isParagraph(filled) && (checked !== null || (isList(filled) && filled !== node.firstChild));
    if (!lines.length || (beginsBelow && lines[0].text)) lines.unshift(BLANK);
    if (
      checked !== null &&
      !lines[0].text &&
      lines.length > 1 &&
      !interrupts(lines[1]) &&
      lines[1].text &&
      beginsBelow
    )
      lines.splice(1, 0, BLANK);
    const oldBox =
      origin?.node.attrs.checked === checked ? BOX.exec(origin?.margin(origin.from)?.slice(-4) ?? "") : null;
    const box = checked === null ? "" : (oldBox?.[0] ?? (checked ? "[x] " : "[ ] "));
    const [first, ...others] = lines;
    const words = box + first.text;
    const width = words ? marker.length : marker.trimEnd().length + 1;
    const keepsMargins = oldMarker?.length === marker.length && width === marker.length;
    return [
      { ...first, text: words ? marker + words : marker.trimEnd(), from: origin?.from },
      ...withMargin(others, " ".repeat(width), keepsMargins ? origin : undefined),
    ];
  }
}
