// Prose that CommonMark misreads: words in angle brackets, and emphasis in East Asian text. The daemon has the same
// rules in `elements.py` and `prose.py`.

import type { Env, MarkdownIt } from "markdown-it";

/** Elements whose names people also write as placeholders: `cp <source> <path>`. */
const WORDS =
  "address|area|article|base|body|button|code|col|data|dialog|dir|embed|filter|form|frame|head|header" +
  "|image|input|label|line|link|main|map|mask|menu|meta|object|option|output|param|path|pattern|script" +
  "|section|select|slot|source|style|summary|symbol|table|template|text|time|title|track|var|[abgiqsu]";
const OTHERS =
  "abbr|acronym|aside|audio|bdi|bdo|big|blockquote|br|canvas|caption|center|cite|colgroup|datalist|dd" +
  "|del|details|dfn|div|dl|dt|em|fieldset|figcaption|figure|font|footer|h[1-6]|hgroup|hr|html|iframe|img" +
  "|ins|kbd|legend|li|mark|meter|nav|nobr|noscript|ol|optgroup|p|picture|pre|progress|rb|rp|rt|rtc|ruby" +
  "|samp|small|span|strike|strong|sub|sup|tbody|td|textarea|tfoot|th|thead|tr|tt|ul|video|wbr" +
  "|svg|circle|clippath|defs|desc|ellipse|lineargradient|marker|polygon|polyline|radialgradient|rect|stop" +
  "|tspan|use|math|annotation|semantics|mfrac|mi|mn|mo|mover|mpadded|mphantom|mroot|mrow|mspace|msqrt" +
  "|mstyle|msub|msubsup|msup|mtable|mtd|mtext|mtr|munder|munderover";
const MARKUP = new RegExp(
  `<(?:!--|!doctype html|(${WORDS})(?: [a-z ]{1,80})?>|/?(?:${WORDS}|${OTHERS})(?=[\\s>]|/>|$))`,
  "iy",
);
export const EAST_ASIAN =
  /[\u1100-\u11ff\u2e80-\ua4cf\uac00-\ud7ff\uf900-\ufaff\ufe30-\ufe6f\uff00-\uffee\u{20000}-\u{3fffd}]/u;

/** List the elements that have an end tag in a text. */
export const closedElements = (text: string) =>
  new Set(Array.from(text.matchAll(/<\/([a-z]+)\s*>/gi), ([, name]) => name.toLowerCase()));

function isMarkup({ src, env }: { src: string; env: Env }, at: number): boolean {
  if (env.isFormer) return true;
  MARKUP.lastIndex = at;
  const found = MARKUP.exec(src);
  return found !== null && (!found[1] || (env.closed as Set<string>).has(found[1].toLowerCase()));
}

export function proseRules({ block, inline }: MarkdownIt): void {
  for (const { name, fn, alt } of block.ruler.__rules__.filter(({ name }) => name === "html_block")) {
    const rule: typeof fn = (state, line, end, silent) =>
      isMarkup(state, state.bMarks[line] + state.tShift[line]) && fn(state, line, end, silent);
    block.ruler.at(name, rule, { alt });
  }
  for (const { name, fn } of inline.ruler.__rules__.filter(({ name }) => name === "html_inline"))
    inline.ruler.at(name, (state, silent) => isMarkup(state, state.pos) && fn(state, silent));

  inline.State = class extends inline.State {
    scanDelims(start: number, canSplitWord: boolean) {
      const run = super.scanDelims(start, canSplitWord);
      if (this.env.isFormer) return run;
      const end = start + run.length;
      const before = [...this.src.slice(Math.max(0, start - 2), start)].at(-1) ?? "";
      const rest = this.src.slice(end, Math.min(end + 2, this.posMax));
      const [after = ""] = rest;
      if (canSplitWord && EAST_ASIAN.test(before + after))
        return { ...run, can_open: after.trim() !== "", can_close: before.trim() !== "" };
      if (this.env.isPasted) {
        // Also among real marks, those of `2*3*4`, `build/*/*` and `__main__.py` are none.
        run.can_open &&= !/[\p{L}\p{N}/.]/u.test(before);
        run.can_close &&= !/^\.?[\p{L}\p{N}]|^\(/u.test(rest);
      }
      return run;
    }
  };
}
