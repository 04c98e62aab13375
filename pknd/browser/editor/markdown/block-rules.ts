// The daemon's additions to Markdown's blocks. Syntax without a node of its own becomes a token "raw".

import type { MarkdownIt, StateBlock } from "markdown-it";
import { CALLOUT_KINDS } from "./schema.ts";

type Rule = (state: StateBlock, line: number, end: number, silent: boolean) => boolean;
/** Find the line behind a block that begins with `text`. */
type Extent = (state: StateBlock, text: string, line: number, end: number) => number | null;

export const [BEGIN, END] = ["<<<<<<<", ">>>>>>>"];
const COLONS = /^:{3,} *\{?(?:\.callout-)?(\w+)\}?(?:\[(.*)\](?:\{.*\})?| +(.*))?$/;
const HINT = /^\{% *hint(?: +style=["'](\w+)["'])?[^%]*%\}(.*)/;
const HINT_END = /\{% *endhint *%\}$/;
const ADMONITION = /^(!!!|\?\?\?\+?) *(\S+)(?:[^"]*"(.*)"[^\s"]*$| +(.*))?/;
const TAB = /^===[!+]{0,2} +".*"$|^<[a-z]+(?=[^<>]*\smarkdown(?:[\s>]|=["']?(?:1|block|span)))[^<>]*>$/;
const FOOTNOTE = /^\[\^[^\]\s]+\]:/;
const DEFINITION = /^[:~][ \t]+\S/;
const FOLDS: Record<string, string> = { "???": "-", "???+": "+" };

const textAt = (state: StateBlock, line: number) =>
  state.src.slice(state.bMarks[line] + state.tShift[line], state.eMarks[line]).trimEnd();
const signAt = (state: StateBlock, line: number) => state.src[state.bMarks[line] + state.tShift[line]];
const depthAt = (state: StateBlock, line: number) => state.sCount[line] - state.blkIndent;

function push(state: StateBlock, type: string, info: string, line: number, behind: number): true {
  Object.assign(state.push(type, "", 0), { info, map: [line, behind] });
  state.line = behind;
  return true;
}

/** Make the rule for a block that begins with one of some signs. */
function block(type: string, info: string, signs: string, extent: Extent): Rule {
  return (state, line, end, silent) => {
    if (!signs.includes(signAt(state, line)) || depthAt(state, line) >= 4) return false;
    const behind = extent(state, textAt(state, line), line, end);
    return behind !== null && (silent || push(state, type, info, line, behind));
  };
}

/** Skip the indented lines below a line, and those that `goesOn` takes. */
function indented(
  state: StateBlock,
  line: number,
  end: number,
  depth: number,
  goesOn?: (at: number) => boolean,
) {
  let behind = line + 1;
  for (let at = state.skipEmptyLines(behind); at < end; at = state.skipEmptyLines(behind)) {
    if (depthAt(state, at) < depth && !goesOn?.(at)) break;
    behind = at + 1;
  }
  return behind;
}

function continuesParagraph(state: StateBlock, line: number, end: number): boolean {
  const interrupts = (rule: Rule) => rule(state, line, end, true);
  return !state.isEmpty(line - 1) && !state.md.block.ruler.getRules("paragraph").some(interrupts);
}

const frontMatter: Extent = (state, text, line, end) => {
  const fence = (line ? /^(?:---|\+{3})$/ : /^-{3,}|^\+{3}$/).exec(text)?.[0];
  if (!fence || state.level || state.sCount[line] || state.skipEmptyLines(0) < line) return null;
  const closing = fence === "+++" ? /^\+{3}$/ : new RegExp(`^(?:${fence}+|\\.\\.\\.)$`);
  for (let at = line + 1; at < end; at++)
    if (depthAt(state, at) < 4 && closing.test(textAt(state, at))) return at + 1;
  return null;
};

/** Take a conflict whole, with the rows of a table that it interrupts. A mark without fellows is a block too. */
const conflict: Extent = (state, text, line, end) => {
  if (text !== BEGIN && text !== END) return null;
  let [depth, at] = [0, line];
  do depth += Number(textAt(state, at) === BEGIN) - Number(textAt(state, at) === END);
  while (++at < end && depth > 0);
  if (depth) return line + 1;
  const isRow = (number: number) => number < end && textAt(state, number).includes("|");
  if (state.env.isFormer) return isRow(at) && isRow(at - 2) ? at + 1 : at;
  if (!isRow(line + 1) && !isRow(at - 2)) return at;
  // The table goes on, perhaps with further conflicts.
  for (; at < end && (depth || isRow(at) || textAt(state, at) === BEGIN); at++)
    depth += Number(textAt(state, at) === BEGIN) - Number(textAt(state, at) === END);
  return at;
};

const formula: Extent = (state, text, line, end) => {
  const closing = /\$\$(?:\s*\([^)$]+\))?$/;
  if (!text.startsWith("$$")) return null;
  if (text.length > 3 && text.includes("$$", 2)) return closing.test(text) ? line + 1 : null;
  for (let at = line + 1; at < end; at++) if (closing.test(textAt(state, at))) return at + 1;
  return null;
};

const footnote: Rule = (state, line, end, silent) => {
  if (signAt(state, line) !== "[" || depthAt(state, line) >= 4 || !FOOTNOTE.test(textAt(state, line)))
    return false;
  const goesOn = (at: number) => continuesParagraph(state, at, end);
  return silent || push(state, "raw", "footnote", line, indented(state, line, end, 4, goesOn));
};

const definitions: Rule = (state, line, end) => {
  const defines = (at: number) =>
    at < end &&
    ":~".includes(signAt(state, at)) &&
    depthAt(state, at) >= 0 &&
    DEFINITION.test(textAt(state, at));
  if (!defines(line + 1) && !(state.isEmpty(line + 1) && defines(line + 2))) return false;
  const goesOn = (at: number) => defines(at) || continuesParagraph(state, at, end);
  return push(state, "raw", "other", line, indented(state, line, end, 2, goesOn));
};

const tab: Extent = (state, text, line, end) =>
  TAB.test(text) ? indented(state, line, end, depthAt(state, line) + 1) : null;

/** Read a line of hidden comments. Readers never get it, so it must not join the block below. */
const comments: Rule = (state, line) =>
  signAt(state, line) === "\u2e00" &&
  /^(?:\u2e00\d+\u2e01\s*)+$/.test(textAt(state, line)) &&
  push(state, "comments", "", line, line + 1);

/** Find the line that closes a callout, past code and other callouts within it. */
function closingLine(state: StateBlock, first: number, end: number, isHint: boolean): number | null {
  let [depth, fence] = [0, ""];
  for (let line = first; line < end; line++) {
    const text = textAt(state, line);
    if (text && state.sCount[line] < Math.min(state.blkIndent, state.sCount[first])) break;
    const code = /^(?:`{3,}(?!.*`)|~{3,})/.exec(text);
    if (fence) fence = text.startsWith(fence) && !text.replaceAll(fence[0], "") ? "" : fence;
    else if (code) fence = code[0];
    else if (isHint) depth += Number(HINT.test(text)) - Number(HINT_END.test(text));
    else if (text.startsWith(":::")) depth += /[^:]/.test(text) ? 1 : -1;
    if (!depth) return line;
  }
  return null;
}

const diagram: Extent = (state, text, line, end) => {
  const last = /^:{3,} *mermaid$/.test(text) ? closingLine(state, line, end, false) : null;
  return last && last + 1;
};

export interface CalloutHead {
  kind: string;
  fold: string;
  title: string;
  /** Columns by which the content is indented. */
  indent: number;
}

function pushCallout(state: StateBlock, head: CalloutHead, line: number, last: number, behind: number): true {
  const { lineMax, blkIndent } = state;
  Object.assign(state.push("callout_open", "", 1), { meta: head, map: [line, behind] });
  Object.assign(state, { lineMax: last, blkIndent: blkIndent + head.indent });
  state.md.block.tokenize(state, line + 1, last);
  state.push("callout_close", "", -1);
  Object.assign(state, { lineMax, blkIndent, line: behind });
  return true;
}

/** Read the callouts of MkDocs, Docusaurus and GitBook. */
const callout: Rule = (state, line, end, silent) => {
  if (!":{!?".includes(signAt(state, line)) || depthAt(state, line) >= 4) return false;
  const text = textAt(state, line);
  const [admonition, hint, colons] = [ADMONITION.exec(text), HINT.exec(text), COLONS.exec(text)];
  if (admonition) {
    const [, mark, word, quoted, bare] = admonition;
    const kind = /^[\w-]+$/.test(word) ? word : "note";
    const head = { kind, fold: FOLDS[mark] ?? "", title: quoted ?? bare ?? "", indent: 4 };
    const behind = indented(state, line, end, 4);
    return silent || pushCallout(state, head, line, behind, behind);
  }
  if (!hint && !(colons && CALLOUT_KINDS.has(colons[1].toLowerCase()))) return false;
  const last = closingLine(state, line, end, hint !== null);
  if (last === null || silent) return last !== null;
  if (hint && (hint[2] || textAt(state, last).replace(HINT_END, "")))
    return push(state, "raw", "other", line, last + 1);
  const kind = hint?.[1] ?? colons?.[1] ?? "info";
  const head = {
    kind,
    fold: kind === "details" || kind === "spoiler" ? "-" : "",
    title: colons?.[2] ?? colons?.[3] ?? "",
    indent: 0,
  };
  return pushCallout(state, head, line, last, last + 1);
};

export function blockRules(markdown: MarkdownIt): void {
  const { ruler } = markdown.block;
  const interrupting = { alt: ["paragraph", "reference", "blockquote", "list"] };
  ruler.before("table", "front_matter", block("raw", "front_matter", "-+", frontMatter));
  ruler.before("table", "conflict", block("raw", "conflict", "<>", conflict), interrupting);
  ruler.before("table", "comments", comments);
  ruler.before("fence", "callout", callout, interrupting);
  ruler.before("fence", "diagram", block("raw", "other", ":", diagram), interrupting);
  ruler.before("fence", "formula", block("formula", "", "$", formula));
  ruler.before("reference", "footnote", footnote, { alt: ["paragraph", "reference"] });
  ruler.before("html_block", "tab", block("raw", "other", "=<", tab), { alt: ["paragraph"] });
  ruler.before("paragraph", "definitions", definitions);
}
