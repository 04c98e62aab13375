// Hidden comments, found by the daemon's rules (SPEC, Records, Hidden comments). The daemon removes them before it
// reads Markdown. Here each becomes a short stand-in, so that no rule of Markdown can cut one apart.

import { areInCode, withoutCode } from "./code.ts";

type Span = [begin: number, end: number];

const r = String.raw;
const BULLET = r`(?:[-*+]|\d{1,9}[.)]|\[\^[^\]\n]{1,99}\]:|:|!!!|\?\?\?\+?|===)[ \t]`;
const MARGIN = r`(?:[ \t>\ufeff]|${BULLET})*`;
// The signs come before the conditions, which makes the search many times faster.
const PERCENTS = r`%%(?:(?<!%%%)(?!%)|(?<=[^%\n]%%)(?=%%[^%\n])|(?<=[^%\n]%%%%)(?=[^%\n]))`;
const TOKEN = new RegExp(
  [
    r`^(?<![^\n])(?<margin>${MARGIN})(?<fence>\x60{3,}(?=[^\x60\n]*(?![^\n]))|~{3,}|:::(?= ?mermaid))`,
    r`^(?<![^\n])(?<indent>[ \t]+)(?=\S)`,
    r`\\[\\\x60<%]|\]\([^\s()]*\)`,
    r`(?<ticks>\x60+)`,
    r`<(?<element>pre|code|script|style|textarea|div(?= class=.mermaid))(?=[\s>])`,
    r`\{(?:%-?|\{[<%]) ?(?<shortcode>highlight|mermaid)\b`,
    `(?<html><!--)|(?<percents>${PERCENTS})`,
  ].join("|"),
  "gim",
);
const LINE_MARGIN = new RegExp(`^${MARGIN}`);
const BLANK_LINE = r`\n[ \t\r>]*(?=\n)`;
const BLOCK_END = r`${BLANK_LINE}|\n[ \t>]*(?:${BULLET}|#+ |<!--|%%|\x60{3}|~~~)`;
const AMOUNT = /(?:\d|%(?:\(\w+\))?[\d.]*[dfgis])$/;
// `for %%i in (*) do echo %%~ni` is a loop of a Windows batch file.
const LOOP = /\bfor(?: +\/\w(?: +(?:"[^"\n]*"|[^\s"/]\S*))?){0,2} +$/i;
const NO_VARIABLE = "%%(?!(?:~[a-z]*)?[a-z](?![a-z]))";
const ALPHANUMERIC = /[\p{L}\p{N}]/u;
const MOST_READINGS = 8;
const NEAR_CHARS = 80;

function search(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

/** Count the entries of a sorted list that are below a value. */
function below(sorted: number[], value: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (sorted[middle] < value) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Replace tabs by spaces up to the next multiple of four columns. */
export function expandTabs(text: string): string {
  return text.split("\t").reduce((done, part) => done + " ".repeat(4 - (done.length % 4)) + part);
}

/** Tell whether the `%%` at a place belong to the text before them, as in "100%%". They open no long comment. */
export const followsAmount = (text: string, at: number) =>
  AMOUNT.test(text.slice(Math.max(0, at - NEAR_CHARS), at));

const endOf = (found: RegExpExecArray) => found.index + found[0].length;

/** Port of `_CommentScanner` in the daemon's `comments.py`, which explains the rules. A test compares them. */
class Scanner {
  private budget: number;
  private loopEnd = 0;
  private readonly places = new Map<string, number[]>();

  constructor(
    private readonly text: string,
    private readonly knowsCode = true,
    private readonly knowsLoops = true,
  ) {
    this.budget = MOST_READINGS * text.length;
  }

  *comments(): Generator<Span> {
    const last = Math.max(this.text.lastIndexOf("%%"), this.text.lastIndexOf("<!--"));
    let at = 0;
    for (
      let token = search(TOKEN, this.text, at);
      token && at <= last;
      token = search(TOKEN, this.text, at)
    ) {
      if (token.groups?.html || token.groups?.percents) {
        const end = token.groups.html ? this.htmlEnd(token.index) : this.percentsEnd(token.index);
        if (end !== null) yield [token.index, end];
        at = end ?? endOf(token);
      } else at = this.codeEnd(token);
    }
  }

  private htmlEnd(begin: number): number | null {
    const [end, size] = [this.next("-->", begin + 2), this.text.length];
    if (this.beginsLine(begin)) return Math.min(end + 3, size);
    const another = this.next("<!--", begin + 1);
    return end === size || (this.next(BLANK_LINE, begin) < another && another < end) ? null : end + 3;
  }

  private percentsEnd(begin: number): number | null {
    if (this.knowsLoops && this.isInLoop(begin)) return null;
    const [text, inside, size] = [this.text, begin + 2, this.text.length];
    const end = this.next(PERCENTS, inside);
    const endsLine = search(/[ \t\r]*(?:\n|$)/y, text, end + 2) !== null;
    if (followsAmount(text, begin)) {
      if (end >= this.next("\n", begin)) return null;
      return /^\p{L}/u.test(text.slice(inside, inside + 2)) || (text[end - 1] === " " && endsLine)
        ? end + 2
        : null;
    }
    if (this.beginsLine(begin) && /\s/.test(text.charAt(inside)))
      return Math.min((this.closing(inside, size) ?? end) + 2, size);
    const closing = this.closing(inside, this.next(BLANK_LINE, begin));
    if (closing !== null) return closing + 2;
    if (end === size) return null;
    const marks = this.all(PERCENTS);
    const isPaired = (marks.length - below(marks, inside)) % 2 || text[end - 1].trim();
    const isAmount = /\d/.test(text[end - 1]) && !this.beginsLine(begin);
    const isEnd = endsLine || (!" \n`".includes(text[end - 1]) && !ALPHANUMERIC.test(text[end + 2]));
    return isEnd && isPaired && !isAmount ? end + 2 : null;
  }

  private isInLoop(at: number): boolean {
    const { text } = this;
    if (search(/%%[a-z] +in +\(/iy, text, at) && LOOP.test(text.slice(Math.max(0, at - NEAR_CHARS), at))) {
      const end = this.next(BLANK_LINE, at);
      this.loopEnd = this.next(NO_VARIABLE, at, "gi") >= end ? end : 0;
    }
    return at < this.loopEnd;
  }

  private closing(from: number, limit: number): number | null {
    const text = this.text.slice(0, limit);
    let at = from;
    while (this.budget > 0) {
      const token = search(TOKEN, text, at);
      this.budget -= Math.max(0, (token ? endOf(token) : limit) - at);
      if (!token) return null;
      const { percents, fence, ticks } = token.groups ?? {};
      if (percents) return token.index;
      if (token[0] === "\\%") {
        at = token.index + 1;
        continue;
      }
      const isCode = fence || (ticks && !ALPHANUMERIC.test(text[token.index - 1]));
      const end = isCode ? this.codeEnd(token) : endOf(token);
      this.budget -= end - endOf(token);
      at = fence && end === this.text.length ? endOf(token) : end;
    }
    const end = this.next(PERCENTS, at);
    return end < limit ? end : null;
  }

  private codeEnd(token: RegExpExecArray): number {
    const { fence, margin, indent, ticks, element, shortcode } = token.groups ?? {};
    const at = endOf(token);
    if (!this.knowsCode && (fence || indent || ticks)) return at;
    if (fence) return this.fenceEnd(fence, margin, at);
    if (indent) return Math.max(this.indentedEnd(token.index), at);
    if (ticks) {
      const end = this.next(r`\x60(?<!\x60\x60)\x60{${ticks.length - 1}}(?!\x60)`, at);
      return end < this.next(BLOCK_END, at) ? end + ticks.length : at;
    }
    const name = (element ?? shortcode)?.toLowerCase();
    if (!name) return at;
    const end = element ? this.next(r`</${name}\s*>`, at, "gi") : this.next(r`(?:end|/ ?)${name}\b`, at);
    return end < this.text.length ? end : at;
  }

  private fenceEnd(fence: string, margin: string, at: number): number {
    const deepest = expandTabs(margin).length + 3;
    let closing = r`\n[ \t>]{0,${deepest}}${fence[0]}{${fence.length},}[ \t\r]*(?![^\n])`;
    if (margin.includes(">")) closing += r`|(?=\n(?![ \t]*>))`;
    else if (/[^ \ufeff]/.test(margin) || margin.length > 3) closing += r`|(?=\n\S)`;
    const end = search(new RegExp(closing, "g"), this.text, at);
    return end ? endOf(end) : this.text.length;
  }

  private indentedEnd(start: number): number {
    const text = this.text;
    let [above, least, at] = [start, 4, start];
    while (above && /\s/.test(text[above - 1])) above--;
    if (above) {
      const line = text.slice(text.lastIndexOf("\n", above - 1) + 1, above);
      if (!/\n.*\n/s.test(text.slice(above, start)) && !/^#[ #]/.test(line)) return start;
      least += expandTabs(LINE_MARGIN.exec(line)?.[0] ?? "").length;
    }
    while (at < text.length) {
      const end = this.next("\n", at);
      if (/\S/.test(expandTabs(text.slice(at, Math.min(end, at + least))).slice(0, least))) break;
      at = end + 1;
    }
    return at;
  }

  private beginsLine(at: number): boolean {
    return /(?:^|\n)[ \t>\ufeff]*$/.test(this.text.slice(Math.max(0, at - NEAR_CHARS), at));
  }

  private next(pattern: string, at: number, flags = "g"): number {
    const places = this.all(pattern, flags);
    return places[below(places, at)] ?? this.text.length;
  }

  private all(pattern: string, flags = "g"): number[] {
    let places = this.places.get(pattern);
    if (!places) {
      places = Array.from(this.text.matchAll(new RegExp(pattern, flags)), (found) => found.index);
      this.places.set(pattern, places);
    }
    return places;
  }
}

const isMarked = (text: string) => text.includes("%%") || text.includes("<!--");

/** An empty comment hides nothing. */
const filled = (text: string, spans: Iterable<Span>) =>
  [...spans].filter((span) => /[^<!>% \t\r\n-]/.test(text.slice(...span)));

/** Widen a comment by the spaces that the daemon removes with it. */
function withSpace(text: string, [begin, end]: Span, least: number): Span {
  let first = begin;
  while (first > least && " \t".includes(text[first - 1])) first--;
  if (first && text[first - 1] !== "\n") return [text.charAt(end).trim() ? begin : first, end];
  const rest = search(/[ \t\r]*(?:\n|$)/y, text, end);
  return rest ? [first, endOf(rest)] : [begin, end + Number(text[end] === " ")];
}

/** Find the comments in what only the scanner takes for code, such as between backticks in two cells. */
function inDoubtfulCode(text: string, known: Span[]): Span[] {
  const [cuts, removed] = [[] as number[], [0]];
  let [rest, at] = ["", 0];
  for (const span of known) {
    const [begin, end] = withSpace(text, span, at);
    rest += text.slice(at, begin);
    at = end;
    cuts.push(rest.length);
    removed.push(end - rest.length);
  }
  rest += text.slice(at);
  if (!isMarked(rest) || areInCode(rest, /%%|<!--/)) return [];
  return filled(rest, new Scanner(withoutCode(rest), false).comments())
    .filter(([begin, end]) => /(?:%%|-->)$/.test(rest.slice(begin + 2, end)))
    .map(([begin, end]) => [begin + removed[below(cuts, begin + 1)], end + removed[below(cuts, end)]]);
}

/** Find where each hidden comment begins and ends. `isFormer` asks for those that release 0.4.0 saw. */
export function commentSpans(whole: string, isFormer = false): Span[] {
  if (!isMarked(whole)) return [];
  if (isFormer) return filled(whole, new Scanner(whole, true, false).comments());
  const start = Number(whole[0] === "\ufeff");
  const text = whole.slice(start).replace(/\r(?!\n)/g, "\n");
  const known = filled(text, new Scanner(text).comments());
  const more = inDoubtfulCode(text, known);
  return [...more, ...known.filter(([at]) => !more.some(([begin, end]) => begin < at && at < end))]
    .sort(([one], [other]) => one - other)
    .map(([begin, end]) => [begin + start, end + start]);
}

/** Return a comment without its marks. */
export function wordsOf(comment: string): string {
  return comment.slice(comment[0] === "%" ? 2 : 4).replace(comment[0] === "%" ? /%%$/ : /-->$/, "");
}

/** Spell a comment in HTML's way, which depends least on its surroundings. */
export const asHtml = (comment: string) =>
  `<!--${wordsOf(comment).replace(/(?<=<!)-+(?=-)|-+(?=->)|^(?=-?>)/g, " ")}-->`;

/** Two rare signs of punctuation enclose a stand-in's number. */
export const OPEN = "\u2e00";
export const STAND_IN = /\u2e00(\d+)\u2e01/g;
export const withoutStandIns = (text: string) => (text.includes(OPEN) ? text.replace(STAND_IN, "") : text);

/** Table of the comments that stand-ins name. */
export class Masks {
  private readonly comments: string[] = [];
  private readonly numbers = new Map<string, number>();

  standIn(comment: string): string {
    if (!this.numbers.has(comment)) this.numbers.set(comment, this.comments.push(comment) - 1);
    return `${OPEN}${this.numbers.get(comment)}\u2e01`;
  }

  /** Keep a text's own signs from being read as a stand-in. They get one too. */
  guard(text: string): string {
    return text.includes(OPEN) ? text.replaceAll(OPEN, this.standIn(OPEN)) : text;
  }

  mask(text: string, isFormer = false): string {
    let [masked, at] = ["", 0];
    for (const [begin, end] of commentSpans(text, isFormer)) {
      masked += this.guard(text.slice(at, begin)) + this.standIn(text.slice(begin, end));
      at = end;
    }
    return masked + this.guard(text.slice(at));
  }

  /** Put the comments back. One that was open until the text's end is closed when something follows now. */
  unmask(masked: string): string {
    const last = masked.trimEnd().length;
    return masked.replace(STAND_IN, (whole, number, at) => {
      const comment = this.comments[number];
      const closing = comment[0] === "%" ? "%%" : "-->";
      const isOpen = comment !== OPEN && !comment.slice(2).endsWith(closing);
      return isOpen && at + whole.length < last ? comment + closing : comment;
    });
  }

  /** Split a masked text. Entries with an odd index are comments. */
  split(masked: string): string[] {
    const parts = [""];
    for (const [index, part] of masked.split(STAND_IN).entries()) {
      const text = index % 2 ? this.comments[Number(part)] : part;
      if (index % 2 && text !== OPEN) parts.push(text, "");
      else parts[parts.length - 1] += text;
    }
    return parts;
  }
}
