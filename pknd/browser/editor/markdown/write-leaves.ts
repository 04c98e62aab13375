// Blocks without blocks in them as lines: paragraphs, headings, titles, code and source.

import type { Node } from "prosemirror-model";
import { differenceOf, inlineForm } from "./check.ts";
import { commentSpans, Masks, OPEN, withoutStandIns } from "./comments.ts";
import type { Context } from "./context.ts";
import { matchTexts } from "./diff.ts";
import { escapeLineStart, fenceFor } from "./escapes.ts";
import type { Line, Origin } from "./origin.ts";
import { CALLOUT, read } from "./read.ts";
import { readInline } from "./read-inline.ts";
import { schema } from "./schema.ts";
import { type Earlier, spellings } from "./write-inline.ts";

/** A context that remembers spellings. Else each draft would spell and read all new text again. */
export interface Writing extends Context {
  spelled: WeakMap<Node, { key: string; text: string }>;
}

function remembered(node: Node, circumstances: unknown, { spelled }: Writing, spell: () => string): string {
  const key = JSON.stringify(circumstances);
  const known = spelled.get(node);
  const text = known?.key === key ? known.text : spell();
  spelled.set(node, { key, text });
  return text;
}

const textsOf = (lines: Line[]) => lines.map(({ text }) => text);

/** Split the source of a paragraph, heading or title into its words and the signs before and behind them. */
export function framing(origin: Origin): [head: string, words: string, tail: string] {
  const source = textsOf(origin.lines()).join("\n");
  const isUnderlined = origin.kind === "heading" && origin.to - origin.from > 1;
  const isHashed = origin.kind === "heading" && !isUnderlined;
  const title = origin.kind === "title" ? (CALLOUT.exec(source.trimStart())?.[0] ?? "") : "";
  const start = source.indexOf(title) + title.length;
  const head =
    source.slice(0, start) + ((isHashed ? /^ *#+\s*/ : /^\s*/).exec(source.slice(start))?.[0] ?? "");
  const rest = source.slice(head.length);
  const words = rest.replace(isUnderlined ? /\n.*$/ : isHashed ? /(?:^|[ \t])#+\s*$/ : /$^/, "").trimEnd();
  return [head, words, rest.slice(words.length)];
}

/** Take the first spelling that `reads` back, with its comments and as other people get it. Else take the last. */
function firstSound(offers: Iterable<string>, { masks }: Context, reads: (text: string) => boolean) {
  let offer = "";
  for (offer of offers) {
    if (!reads(masks.unmask(offer))) continue;
    if (!offer.includes(OPEN) || masks.split(offer).length === 1) break;
    const shared = offer
      .replace(/^[ \t]*(?:\u2e00\d+\u2e01[ \t]*)+$\n?/gm, "")
      .replace(/^(?:\u2e00\d+\u2e01 ?)+/gm, "");
    if (reads(withoutStandIns(shared))) break;
  }
  return offer;
}

function spellPhrase(paragraphs: readonly Node[], earlier: Earlier, context: Context): string {
  const content = paragraphs.flatMap((one, index) => [
    ...(index ? [schema.node("hard_break")] : []),
    ...one.children,
  ]);
  const wanted = schema.nodes.paragraph.create(null, content);
  return firstSound(spellings(content, earlier, context, true), context, (text) => {
    const masks = new Masks();
    const masked = masks.mask(`| ${text} |`).slice(2, -2).trim();
    const got = schema.nodes.paragraph.create(null, readInline(masked, { ...context, masks }));
    return inlineForm(got) === inlineForm(wanted);
  });
}

/** Spell a cell or a callout's title as a part of a line. */
export function writePhrase(node: Node, earlier: Earlier, context: Writing): string {
  return remembered(node, earlier, context, () =>
    spellPhrase(node.isTextblock ? [node] : node.children, earlier, context),
  );
}

function* framedSpellings(node: Node, origin: Origin | undefined, earlier: Earlier, context: Context) {
  const isHeading = node.type.name === "heading";
  const [head, words, tail] = origin?.node.sameMarkup(node) ? framing(origin) : [];
  const fresh = isHeading ? `${"#".repeat(node.attrs.level)} ` : "";
  const isUnderlined = isHeading && tail?.includes("\n") === true;
  const old = words?.split("\n") ?? [];
  const escaped = (text: string) =>
    text
      .split("\n")
      .map((line, index) =>
        (index ? old.includes(line, 1) : old[0] === line) ? line : escapeLineStart(line),
      )
      .join("\n");
  for (const text of spellings(node.children, earlier, context, isHeading && !isUnderlined)) {
    const safe = isHeading && !isUnderlined ? text : escaped(text);
    if (words) yield head + safe + tail;
    yield (isHeading ? fresh + text.replace(/\\?\n/g, (end) => (end[1] ? "<br>" : " ")) : safe).trimEnd();
  }
}

export function writeText(
  node: Node,
  origin: Origin | undefined,
  earlier: Earlier,
  context: Writing,
): Line[] {
  const wanted = schema.nodes.doc.create(null, node);
  const reads = (offer: string) => !differenceOf(wanted, read(offer, context).root.node);
  const text = remembered(node, [origin?.from, earlier], context, () =>
    firstSound(framedSpellings(node, origin, earlier, context), context, reads),
  );
  if (!text) return [];
  // Only a further line may lack the margin of its quotation or list, so the first one stays the first.
  const [first, ...others] = text.split("\n");
  const old = origin?.lines().slice(1) ?? [];
  const found = matchTexts(textsOf(old), others);
  return [
    { text: first, from: origin?.from },
    ...others.map((text, j) => ({ text, from: old[found[j]]?.from })),
  ];
}

const masked = (node: Node, masks: Masks) =>
  node.children
    .map((one) => (one.isText ? masks.guard(one.textContent) : masks.standIn(one.attrs.text)))
    .join("");

/** Return the text of code, a formula or a raw block, with its hidden comments. */
export const sourceOf = (node: Node) => node.children.map((one) => one.text ?? one.attrs.text).join("");

/** Give each line of `text` that was among `before` the source line that stood for it. */
function relined(text: string, before: string | undefined, old: Line[], indent: string): Line[] {
  const [now, earlier] = [text ? text.split(/\r\n?|\n/) : [], before?.split("\n") ?? []];
  return matchTexts(earlier, now).map((i, j) => {
    if (old[i] && earlier[i] === now[j]) return old[i];
    return { text: now[j] && indent + now[j], from: old[i]?.from, literal: true };
  });
}

function writeCode(node: Node, origin: Origin | undefined, { masks }: Context): Line[] {
  const [text, language] = [masks.guard(node.textContent), masks.guard(node.attrs.language.trim())];
  const [old, before] = [origin?.lines() ?? [], origin && masked(origin.node, masks)];
  if (
    origin?.kind === "code_block" &&
    !language &&
    /^.*\S/.test(text) &&
    /\S.*$/.test(text.slice(text.lastIndexOf("\n") + 1))
  )
    return relined(text, before, old, "    ");
  const [, indent = "", oldFence = "```"] =
    (origin?.kind === "fence" && /^( *)(`+|~+)/.exec(old[0].text)) || [];
  const sign = language.includes("`") ? "~" : oldFence[0];
  const inner = text.match(/^\s*(?:```+|~~~+)\s*$/gm)?.join("") ?? "";
  const fence = fenceFor(inner, sign, oldFence.length);
  const isFenced = origin?.kind === "fence";
  const keepsFence = isFenced && fence === oldFence;
  const last = old[old.length - 1];
  const isClosed =
    keepsFence && old.length > 1 && last.text.trim().startsWith(fence) && !/[^`~\s]/.test(last.text);
  return [
    keepsFence && origin.node.sameMarkup(node)
      ? old[0]
      : { text: indent + fence + language, from: origin?.from },
    ...relined(text, before, isFenced ? old.slice(1) : [], indent),
    isClosed ? last : { text: indent + fence },
  ];
}

/** Write code, a formula or a raw block. A comment that would not be hidden within it is moved behind it. */
export function writeSource(node: Node, origin: Origin | undefined, context: Context): Line[] {
  const { masks } = context;
  const comments = node.children.filter(({ isText }) => !isText).map(({ attrs }) => attrs.text);
  const source = sourceOf(node);
  const found = comments.length ? commentSpans(source).map((span) => source.slice(...span)) : [];
  const isCode = node.type.name === "code_block";
  const moved = isCode || comments.some((one) => !found.includes(one)) ? comments : [];
  const behind = moved.flatMap((one) => [{ text: "" }, { text: masks.standIn(one) }]);
  if (isCode) return [...writeCode(node, origin, context), ...behind];
  const text = moved.length ? masks.guard(node.textContent) : masked(node, masks);
  const old = origin?.lines() ?? [];
  if (node.type.name === "raw_block")
    return [
      ...relined(text.replace(/^\s*\n/, "").trimEnd(), origin && masked(origin.node, masks), old, ""),
      ...behind,
    ];
  const isOneLine = old.length === 1 && text.trim() && !text.includes("\n");
  const formula = isOneLine ? `$$${text.trim()}$$` : `$$\n${text.trim()}\n$$`;
  return [...relined(formula, textsOf(old).join("\n"), old, ""), ...behind];
}
