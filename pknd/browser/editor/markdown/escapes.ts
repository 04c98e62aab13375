// Spelling of new text, so that it stays text, and of new nodes within a line.

import type { Mark, Node } from "prosemirror-model";

const PUNCTUATION = /[!-/:-@[-`{-~]/;
export const ALPHANUMERIC = /[\p{L}\p{N}]/u;
const BLOCK_START = new RegExp(
  [
    /#{1,6}(?:\s|$)|>|[-+*:~](?:\s|$)|~~~|\+{3}$|:::|!!!|\?\?\?|===[!+]* |\{% *(?:end)?hint|<{7}/,
    /[-=|: \t]*[-=][-=|: \t]*$|[_* \t]{3,}$|\[[ xX]\](?:\s|$)|\[\^[^\]\s]+\](?=:)/,
  ]
    .map(({ source }) => `^(?:${source})`)
    .join("|"),
);

/** Escape the signs by which a paragraph's line would begin another block. Readers get it without comments. */
export function escapeLineStart(line: string): string {
  const [margin] = /^(?:\s|\u2e00\d+\u2e01)*/.exec(line) ?? [""];
  const rest = line.slice(margin.length);
  const visible = rest.replace(/\u2e00\d+\u2e01/g, "");
  if (/^\d{1,9}[.)](?:\s|$)/.test(visible)) return margin + rest.replace(/[.)]/, "\\$&");
  if (/^\[![^[\]]*\]/.test(visible)) return margin + rest.replace("!", "\\!");
  if (!BLOCK_START.test(visible)) return line;
  return margin + (rest.startsWith("[^") ? rest.replace("]:", "]\\:") : `\\${rest}`);
}

/**
 * Tell whether a sign needs a backslash between two texts. The first cases are escaped always, since their meaning
 * may depend on other blocks. The others are escaped only `thoroughly`, after a spelling without failed.
 */
export function needsEscape(sign: string, before: string, after: string, thoroughly: boolean): boolean {
  if (!PUNCTUATION.test(sign)) return false;
  const [last, next] = [before.slice(-1), after.charAt(0)];
  switch (sign) {
    case "`":
      return true;
    case "\\":
      return !ALPHANUMERIC.test(next);
    case "%":
      return /[%\u2e01]/.test(last) || /[%\u2e00]/.test(next);
    case "<":
      return /[A-Za-z/!?]/.test(next) || (thoroughly && next !== " ");
    case "*":
      return last !== " " || next !== " ";
    case "$":
      return thoroughly || last === "$" || next === "$";
    case "_":
      return thoroughly && !(ALPHANUMERIC.test(last) && ALPHANUMERIC.test(next));
    case "=":
      return thoroughly && (last !== " " || next !== " ");
    case "&":
      return thoroughly && /^#?\w+;/.test(after);
    case "!":
      return thoroughly && !/[\s\p{L}\p{N}]/u.test(next) && next !== "";
    case "#":
      return thoroughly && (/\{:? ?$/.test(before) || /^#*$/.test(after));
    case "(":
    case ":":
      return thoroughly && last === "]";
    default:
      return thoroughly && "[]~^{".includes(sign);
  }
}

const escaped = (text: string, signs: RegExp) =>
  text.replace(signs, "\\$&").replace(/&(?=#?\w+;)|%(?=%)|(?<=%)%/g, "\\$&");

function destination(address: string, title: string | null): string {
  const line = address.replace(/[\r\n]/g, encodeURIComponent);
  const target = /[\s<>]|^$/.test(line) ? `<${escaped(line, /[<>\\]/g)}>` : escaped(line, /[()\\]/g);
  return `(${target}${title ? ` "${escaped(title.replace(/\s+/g, " "), /["\\<`]/g)}"` : ""})`;
}

const SIGNS: Record<string, string> = { strong: "**", em: "*", strike: "~~", highlight: "==" };
const ELEMENTS: Record<string, string> = { strong: "strong", em: "em", strike: "s", highlight: "mark" };

/** Return the signs that open and close a mark. */
export function signsOf({ type, attrs }: Mark, asHtml: boolean): [string, string] {
  if (type.name === "link") return ["[", `]${destination(attrs.href, attrs.title)}`];
  const [sign, element] = [SIGNS[type.name], ELEMENTS[type.name] ?? attrs.name];
  return sign && !asHtml ? [sign, sign] : [`<${element}>`, `</${element}>`];
}

/** Return a run of a sign that is longer than any in the text. */
export function fenceFor(text: string, sign: string, least: number): string {
  const runs = text.match(new RegExp(`${sign}+`, "g")) ?? [];
  return sign.repeat(runs.reduce((length, run) => Math.max(length, run.length + 1), least));
}

/** Spell code, or a node that is no text, break or comment. */
export function spellAtom({ type, attrs, text }: Node): string {
  switch (type.name) {
    case "text": {
      const code = (text ?? "").replace(/[\r\n]/g, " ");
      const [fence, pad] = [fenceFor(code, "`", 1), /^`|`$|^ .*\S.* $/.test(code) ? " " : ""];
      return fence + pad + code + pad + fence;
    }
    case "image": {
      const alt = escaped(attrs.alt.replace(/\s+/g, " "), /[[\]\\`*<$~]|\b_|_\b|=(?==)/g);
      return `![${alt}]${destination(attrs.src, attrs.title)}`;
    }
    case "wiki_link":
      return `${attrs.embed ? "!" : ""}[[${attrs.target}${attrs.label === null ? "" : `|${attrs.label}`}]]`;
    case "math": {
      const signs = attrs.display ? "$$" : "$";
      return signs + attrs.tex.replace(/\s+/g, " ").trim() + signs;
    }
    default:
      return attrs.text;
  }
}
