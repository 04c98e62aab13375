// The daemon's additions to Markdown within a line. `rendering.py` has the same rules.

import type { MarkdownIt, StateInline } from "markdown-it";

type Rule = (state: StateInline, silent: boolean) => boolean;

const WIKI = /(!?)\[\[([^[\]\n]{1,1000})\]\]/y;
const DESTINATION = /\((?:https?:\/\/|[#/]|[^\s()]{1,1000}\.[a-z]{2,5}[#)])/y;
const MARKED = /==([^\s=](?:[^=\n]{0,1000}[^\s=])?)==/y;
const FORMULA =
  /(?<!\d)(?:\$\$(?!\$)((?:\\.|[^\\$]|\$(?!\$))+)\$\$|\$(?![\s$])((?:\\.|[^\\$])+)(?<!\s)\$)(?!\d)/sy;
/** `$HOME/$USER` is no formula. */
const VARIABLES =
  /\$(?:\{\w+\}|[A-Z_][A-Z0-9_]+|[a-z_]\w*(?=\/\$)|[a-z_]{3,}(?=[/:]))(?:[^\s$]{0,200}?[/:\\.,;=_-]|(?<=\}))?\$(?=\{\w+\}|[A-Za-z_]\w|(?<=\/\$)[a-z])/y;
const FOOTNOTE = /\[\^[^\]\s]+\]|\^\[(?:[^[\]]|\[[^[\]]*\])*\]/y;
const ANCHOR =
  /\{:? ?(?:#|id=["']?)[\w.:-]+[^{}]*\}$|(?<!\S)\{:? ?(?:\.[\w-]|(?:style|class|title|data-[\w-]+)=")[^{}\n]{0,200}\}$|(?:(?<!\S)|(?<=\]\]))\^[A-Za-z0-9-]+$/y;
const ATTRIBUTES = /(?<=[)\]*_`])\{:? ?(?:[.#][\w-]|[\w-]+=|data-)[^{}\n]{0,200}\}/y;
const ADDRESS_SO_FAR = /(?:https?:\/\/|\bwww\.)[^\s<>()[\]`]*$/;
const FORMER_ADDRESS = /(?<=(?:^|[\s*_~(])https?):\/\/[\p{L}\p{N}][^\s<\u2e00]*/uy;
const INNER_SIGNS = /(?:_+|\*|\$)(?=[./=&-]?[A-Za-z0-9])/y;
/** How far before a sign its address may begin. */
const NEAR_CHARS = 500;
/** Destinations that CommonMark refuses: a file's name with spaces, a template's tag, a picture's size. */
const LOOSE_DESTINATION =
  /(?:(\{[{%][^()\n]{1,400}[%}]\}[^\s()]*)|([^<>:()"\n]+\.[a-zA-Z]\w{1,7}(?:#[^<>()"\n]*)?))(?: +=\d*%?x\d*%?)?(?= *\)| +")/y;

function match(pattern: RegExp, state: StateInline, at = state.pos): RegExpExecArray | null {
  pattern.lastIndex = at;
  const found = pattern.exec(state.src);
  return found && pattern.lastIndex <= state.posMax ? found : null;
}

function take(state: StateInline, silent: boolean, type: string, found: RegExpExecArray | null): boolean {
  if (!found) return false;
  if (!silent) state.push(type, "", 0).content = found[0];
  state.pos += found[0].length;
  return true;
}

const wikiLink: Rule = (state, silent) => {
  const found = "![".includes(state.src[state.pos]) ? match(WIKI, state) : null;
  if (!found || match(DESTINATION, state, state.pos + found[0].length)) return false;
  const cited = state.env.references?.[state.md.utils.normalizeReference(found[2])];
  return !/^https?:/i.test(cited?.href ?? "") && take(state, silent, "wiki_link", found);
};

const marked: Rule = (state, silent) => {
  const found = state.src[state.pos] === "=" ? match(MARKED, state) : null;
  if (!found || /[A-Za-z0-9]/.test(state.src.charAt(state.pos - 1))) return false;
  const [end, limit] = [state.pos + found[0].length, state.posMax];
  if (!silent) {
    [state.pos, state.posMax] = [state.pos + 2, end - 2];
    state.push("mark_open", "mark", 1).markup = "==";
    state.md.inline.tokenize(state);
    state.push("mark_close", "mark", -1).markup = "==";
  }
  [state.pos, state.posMax] = [end, limit];
  return true;
};

const formula: Rule = (state, silent) =>
  state.src[state.pos] === "$" &&
  !match(VARIABLES, state) &&
  take(state, silent, "math", match(FORMULA, state));

/** Keep footnotes, anchors and the attributes of site generators as they are written. */
const kept: Rule = (state, silent) => {
  if (silent || !"[^{".includes(state.src[state.pos])) return false;
  const found =
    match(FOOTNOTE, state) ?? match(ANCHOR, state) ?? (state.pending ? null : match(ATTRIBUTES, state));
  return take(state, silent, "html_inline", found);
};

/** Read the underscores of `https://example.org/__init__.py` as text. Only the daemon links bare addresses. */
const innerSigns: Rule = (state, silent) => {
  const [signs] = match(INNER_SIGNS, state) ?? [];
  if (
    !signs ||
    state.env.isFormer ||
    !ADDRESS_SO_FAR.test(state.src.slice(Math.max(0, state.pos - NEAR_CHARS), state.pos))
  )
    return false;
  if (!silent) state.pending += signs;
  state.pos += signs.length;
  return true;
};

/** Release 0.4.0 read neither emphasis nor escapes in a bare address. */
const formerAddress: Rule = (state, silent) => {
  if (!state.env.isFormer || silent || state.linkLevel || state.src[state.pos] !== ":") return false;
  FORMER_ADDRESS.lastIndex = state.pos;
  const [address] = FORMER_ADDRESS.exec(state.src.slice(0, state.posMax)) ?? [];
  if (!address) return false;
  const opened = address.split("(").length;
  let [end, closed] = [address.length, address.split(")").length];
  while (/[?!.,:*_~'";[\]]/.test(address[end - 1]) || (address[end - 1] === ")" && closed-- > opened)) end--;
  state.pending += address.slice(0, end);
  state.pos += end;
  return true;
};

/** Keep a backslash before a comment's stand-in from taking its first sign. */
const backslash: Rule = (state, silent) => {
  if (!state.src.startsWith("\\\u2e00", state.pos)) return false;
  if (!silent) state.pending += "\\";
  state.pos++;
  return true;
};

/** Note in `map` where the last token of a rule ends. The spelling of every token follows from that. */
function placed(rule: Rule): Rule {
  return (state, silent) => {
    const [count, start] = [state.tokens.length, state.pos];
    if (!rule(state, silent)) return false;
    if (state.tokens.length > count) state.tokens[state.tokens.length - 1].map = [start, state.pos];
    return true;
  };
}

export function inlineRules(markdown: MarkdownIt): void {
  const { ruler } = markdown.inline;
  ruler.before("escape", "formula", formula);
  ruler.before("link", "wiki_link", wikiLink);
  ruler.before("emphasis", "marked", marked);
  ruler.after("image", "kept", kept);
  ruler.push("former_address", formerAddress);
  ruler.after("text", "inner_signs", innerSigns);
  ruler.before("escape", "backslash", backslash);
  for (const { name, fn } of ruler.__rules__)
    if (!["text", "emphasis", "strikethrough"].includes(name)) ruler.at(name, placed(fn));

  // An address stays as its author wrote it.
  markdown.normalizeLink = markdown.normalizeLinkText = (text) => text;
  const strict = markdown.helpers.parseLinkDestination;
  const parseLinkDestination: typeof strict = (text, start, limit) => {
    const found = strict(text, start, limit);
    if (text[start - 1] !== "(" || text[start] === "<" || text[found.pos] !== " ") return found;
    LOOSE_DESTINATION.lastIndex = start;
    const loose = LOOSE_DESTINATION.exec(text);
    return loose ? { ok: true, pos: start + loose[0].length, str: loose[1] ?? loose[2] } : found;
  };
  markdown.helpers = { ...markdown.helpers, parseLinkDestination };
}
