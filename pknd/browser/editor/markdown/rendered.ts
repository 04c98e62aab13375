// Comparison of a document with the page that the daemon renders from its Markdown.

import type { Node } from "prosemirror-model";

/** Names such as `:tada:`, of which the daemon may make emoji. */
export const SHORT_NAMES = /(?<![A-Za-z0-9:])((?::[a-z0-9_+-]{1,60}:)+)(?![A-Za-z0-9:])/;
const UNKNOWN = /\ufffc|\0|(?::[a-z0-9_+-]{1,90}:)+(?:\{[^{}\n]*\})?/;
const BREAK = "\u2028";

/** Reduce a text to its signs and line breaks. Spaces come and go with the tags of HTML. */
const signsOf = (text: string) => text.replace(/[^\S\u2028]+/g, "");

/** A link to a page may get that page's title in place of its words. */
function knownText({ type, text = "\ufffc", marks }: Node): string {
  if (type.name === "hard_break") return BREAK;
  if (marks.some(({ attrs }) => /^pkn:|\/items\//.test(attrs.href))) return "\ufffc";
  return text.replace(/https?:\/\/[^\s/]+\/items\/\S+/g, "\ufffc");
}

/** List the passages that a page lacks, in their order. The parts that the daemon draws for the editor do not count. */
export function missingIn(page: DocumentFragment, doc: Node): { pos: number; words: string }[] {
  // A renderer that runs out of time shows the source.
  if (page.children.length === 1 && page.children[0].matches("pre") && !doc.child(0).type.spec.code)
    return [];
  for (const end of page.querySelectorAll("br")) end.replaceWith(BREAK);
  const shown = signsOf(page.textContent);
  const missing: { pos: number; words: string }[] = [];
  let at = 0;
  doc.descendants((node, pos) => {
    if (!node.isTextblock) return true;
    if (node.type.spec.code && (node.attrs.language?.includes("mermaid") ?? true)) return false;
    const text = node.children.map(knownText).join("");
    for (const words of text.split(UNKNOWN).map((part) => part.trim())) {
      const signs = signsOf(words);
      const found = shown.indexOf(signs, at);
      if (found < 0) missing.push({ pos, words });
      else at = found + signs.length;
    }
    return false;
  });
  return missing;
}
