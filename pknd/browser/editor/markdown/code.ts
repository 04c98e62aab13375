// The code in a text, as the parser finds it. The daemon's counterpart is `without_code` in `code.py`.

import type { Token } from "markdown-it";
import { markdown } from "./dialect.ts";
import { closedElements } from "./prose.ts";

/** The signs at both ends of code and formulas within a line. */
const ENDS = /[`$]/g;
/** Code in HTML, Org, Jekyll and Hugo. */
const FOREIGN = [
  /<(?:script|style)[\s>].*?(?:(<\/(?:script|style)\s*>)|$)/gis,
  /#\+begin_(?:src|example)\b.*?(?:(#\+end_(?:src|example)\b)|$)/gis,
  /\{%-?\s*highlight\b.*?(?:(\{%-?\s*endhighlight\b)|$)/gs,
  /\{\{[<%]\s*highlight\b.*?(?:(\{\{[<%]\s*\/\s*highlight\b)|$)/gs,
  /<pre[\s>].*?(?:(<\/pre\s*>)|$)/gis,
  /<code[\s>].*?(?:(<\/code\s*>)|$)/gis,
];
const HTML_START =
  /^\ufeff?(?:--- ?\n.{0,4000}?\n---)?\s*(?:<!--(?:(?!-->).)*-->\s*)*<(?:(!doctype|\?xml|(?:html|head|body|meta|title)[\s>])|[a-z][a-z0-9]*[\s>])/is;

/** Tell whether a text is really HTML, where indentation makes no code. The daemon's rule is `_is_html`. */
export function isHtml(text: string): boolean {
  const start = HTML_START.exec(text);
  if (!start) return false;
  const isMarkdown = ["](", "[[", "```", "\n# ", "\n## "].some((sign) => text.includes(sign));
  return Boolean(start[1]) || (text.trimEnd().endsWith(">") && text.includes("</") && !isMarkdown);
}

const placesOf = (text: string, signs: RegExp) => Array.from(text.matchAll(signs), ({ index }) => index);

function* codeOf(text: string, matters = (_block: string) => true): Generator<[begin: number, end: number]> {
  const starts = [0, ...placesOf(`${text}\n`, /\n/g).map((at) => at + 1)];
  const env = { closed: closedElements(text) };
  const blocks: Token[] = [];
  markdown.block.parse(text, markdown, env, blocks);
  const hasIndentedCode = !isHtml(text);
  let at = 0;
  for (const { type: parsedType, map, content } of blocks) {
    const type = parsedType === "code_block" && !hasIndentedCode ? "raw" : parsedType;
    const [begin, end] = map ? [starts[map[0]], starts[map[1]] - 1] : [at, at];
    at = Math.max(at, begin);
    // The editor does not read the blocks within a tab or a footnote. There the scanner's word counts.
    const raw = type === "raw" ? text.slice(begin, end) : "";
    const hasCode =
      /^[ \t>]*(?:~~~|```)|::: *mermaid/m.test(raw) || (hasIndentedCode && /\n\n {8}/.test(raw));
    if (hasCode || ["fence", "code_block", "formula"].includes(type)) yield [begin, end];
    else if (type === "inline" || type === "raw") {
      // A paragraph's content lacks the margins, but has the text's backticks in their order.
      const source = type === "raw" ? raw : content;
      const behind = new Map<number, number>();
      for (const place of placesOf(source, ENDS)) {
        at = text.indexOf(source[place], at) + 1;
        behind.set(place, at);
      }
      const parts: Token[] = [];
      // For the daemon, backticks count within a comment too.
      if (behind.size && matters(source))
        markdown.inline.parse(source.replaceAll("<!--", "!!--"), markdown, env, parts);
      for (const { type, map } of parts)
        if (map && (type === "code_inline" || type === "math"))
          yield [Number(behind.get(map[0])) - 1, Number(behind.get(map[1] - 1))];
    }
  }
}

/** Tell whether all matches of `signs` lie in code. That takes only their blocks' inline reading. */
export function areInCode(text: string, signs: RegExp): boolean {
  if (text.includes("\r")) return false;
  let at = 0;
  for (const [begin, end] of codeOf(text, (block) => signs.test(block))) {
    if (signs.test(text.slice(at, begin))) return false;
    at = Math.max(at, end);
  }
  return !signs.test(text.slice(at));
}

/** Overwrite all code with backticks. Offsets stay the same. */
export function withoutCode(written: string): string {
  const text = written.replaceAll("\r\n", " \n").replaceAll("\r", "\n");
  let prose = "";
  for (const [begin, end] of codeOf(text)) prose = (prose + text.slice(prose.length, begin)).padEnd(end, "`");
  return FOREIGN.reduce(
    (rest, section) => rest.replace(section, (all, end) => (end ? "`".repeat(all.length) : all)),
    prose + text.slice(prose.length),
  );
}
