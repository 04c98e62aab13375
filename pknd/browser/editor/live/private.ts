// The parts of a text that stay in this tab: hidden comments, also half-typed ones, and unpublished files.
// The shared document is the shown one without them, so colleagues learn neither their words nor their places.

import { Fragment, type Node, Slice } from "prosemirror-model";
import { ReplaceStep, Transform } from "prosemirror-transform";
import { commentSpans, followsAmount } from "../markdown/comments.ts";
import { schema } from "../markdown/schema.ts";
import { changesOf, compared, tryStep } from "./changes.ts";

const { nodes, marks } = schema;
const OPENING = /%%|<!--/g;
const CLOSED = /^(?:%%.*?%%|<!--.*?-->)/s;

export type Span = [from: number, to: number];

/** Private content, and its place in the shared document. `spans` are its private text, counted from its start. */
export interface Piece {
  at: number;
  content: Fragment;
  spans: Span[];
}

const textIn = (doc: Node, [from, to]: Span) => doc.textBetween(from, to, "", "\ufffc");
const closed = (content: Fragment) => new Slice(content, 0, 0);
const isBlank = (text: string) => !text.trim();
export const hasWords = (doc: Node, spans: readonly Span[]) =>
  spans.some((one) => !isBlank(textIn(doc, one)));

/** Tell whether private text goes on in the next paragraph. */
function isOpen(doc: Node, span: Span): boolean {
  const text = textIn(doc, span);
  const lead = textIn(doc, [doc.resolve(span[0]).start(), span[0]]);
  if (text.startsWith("%%") && followsAmount(lead, lead.length)) return text.includes("<!--");
  return !isBlank(text) && !CLOSED.test(text);
}

/** List where the open comments begin that reach `pos` with nothing but private text. */
export function openingsBefore(doc: Node, spans: readonly Span[], pos: number): number[] {
  const openings: number[] = [];
  let reached = pos;
  for (const span of spans.filter(([from]) => from < pos).sort((one, other) => other[0] - one[0])) {
    if (span[1] < reached && !isBlank(textIn(doc, [span[1], reached]))) break;
    reached = span[0];
    if (isOpen(doc, span)) openings.unshift(reached);
  }
  return openings;
}

/** Follow the private text through the writer's own change. A comment is private from its opening marks on. */
export function spansAfter(spans: readonly Span[], tr: Transform): Span[] {
  const { doc, before, mapping } = tr;
  const found: Span[] = [];
  // An open comment goes on in the next paragraph.
  const openBefore = (pos: number) => found.filter((one) => one[1] <= pos && isOpen(doc, one));
  const continues = (pos: number) => openBefore(pos).some(([, end]) => isBlank(textIn(doc, [end, pos])));
  const isHeld = (pos: number) => found.some(([from, to]) => from <= pos && pos < to);
  const add = (from: number, to: number) => {
    const $from = doc.resolve(from);
    // Code without a language may be indented lines of HTML, in which the daemon hides comments.
    const isSurelyCode = $from.parent.type === nodes.code_block && $from.parent.attrs.language;
    if (from >= to || !$from.parent.isTextblock || isSurelyCode) return;
    const text = textIn(doc, [from, Math.min(to, $from.end())]);
    const opens = text.search(OPENING) === 0 && !marks.code.isInSet($from.nodeAfter?.marks ?? []);
    if (!isBlank(text) && !opens && !openBefore(from).length) return;
    const length = (CLOSED.exec(text)?.[0] ?? text).length;
    found.push([from, from + length]);
    // Enter may have split it.
    if (length === text.length && to > $from.end())
      doc.nodesBetween($from.after(), to, (block, pos) => {
        if (block.isTextblock) add(pos + 1, Math.min(to, pos + 1 + block.content.size));
        return !block.isTextblock;
      });
  };
  for (const span of spans.toSorted((one, other) => one[0] - other[0])) {
    const wasBlank = isBlank(textIn(before, span));
    const [from, to] = [mapping.map(span[0], 1), mapping.map(span[1], wasBlank ? -1 : 1)];
    if (wasBlank === isBlank(textIn(doc, [from, Math.max(from, to)]))) add(from, to);
  }
  for (const { from, to } of changesOf(tr.steps)) {
    doc.nodesBetween(from, to, (block, pos) => {
      if (!block.isTextblock) return true;
      const text = block.textBetween(0, block.content.size, "", "\ufffc");
      const first = Math.max(from, pos + 1);
      // A block that only moves was shared as it is.
      const isOld = () => from <= pos && before.textContent.includes(block.textContent);
      if (!isHeld(first) && continues(first) && !isOld()) add(first, Math.min(to, pos + 1 + text.length));
      for (const { index, 0: sign } of text.matchAll(OPENING)) {
        const at = pos + 1 + index;
        const isNew = at < to && at + sign.length > from && !isHeld(at);
        if (isNew && from < to && (spans.length || !isOld())) add(at, Math.max(to, at + sign.length));
      }
      return false;
    });
  }
  return found;
}

const suspects = new WeakMap<Node, boolean>();
const isComment = ({ type, attrs }: Node) =>
  type === nodes.comment ||
  (type.isInline && Object.values(attrs).some((one) => typeof one === "string" && commentSpans(one).length));

function isSuspect(node: Node): boolean {
  let is = suspects.get(node);
  if (is === undefined) {
    is = node.type === nodes.image || isComment(node) || node.children.some(isSuspect);
    suspects.set(node, is);
  }
  return is;
}

/** Take the private parts out of a document. A paragraph that has nothing else goes with them. */
export function parted(
  doc: Node,
  spans: readonly Span[],
  isUnpublished: (name: string) => boolean,
): { shared: Node; pieces: Piece[] } {
  const found = [...spans];
  doc.descendants((node, pos) => {
    if (!isSuspect(node)) return false;
    if (node.isLeaf && (isComment(node) || isUnpublished(node.attrs.src))) found.push([pos, pos + 1]);
    return true;
  });
  const joined: Span[] = [];
  for (const [from, to] of found.sort((one, other) => one[0] - other[0])) {
    const last = joined.at(-1);
    if (last && from <= last[1]) last[1] = Math.max(last[1], to);
    else joined.push([from, to]);
  }
  const tr = new Transform(doc);
  let cuts: Span[] = [];
  for (const [from, to] of joined.toReversed()) {
    tr.step(new ReplaceStep(from, to, Slice.empty));
    cuts.unshift([from, to]);
    const [$left, $whole] = [tr.doc.resolve(from), doc.resolve(from)];
    const isEmpty =
      $left.parent.type === nodes.paragraph && isBlank(textIn(tr.doc, [$left.start(), $left.end()]));
    const isFirst = !joined.some(([start]) => start >= $left.start() && start < from);
    if (isEmpty && isFirst && tryStep(tr, new ReplaceStep($left.before(), $left.after(), Slice.empty)))
      cuts = [[$whole.before(), $whole.after()], ...cuts.filter(([start]) => start >= $whole.after())];
  }
  let removed = 0;
  const pieces = cuts.map(([from, to]) => {
    const within = spans.filter(([start]) => start >= from && start < to);
    const at = from - removed;
    removed += to - from;
    return {
      at,
      content: doc.slice(from, to).content,
      spans: within.map(([a, b]): Span => [a - from, b - from]),
    };
  });
  return { shared: tr.doc, pieces };
}

/** Find a place for a piece. If a colleague has removed its paragraph, it gets one of its own. */
function placed(shared: Node, piece: Piece, pos: number): Piece {
  const $pos = shared.resolve(pos);
  let { content, spans } = piece;
  if (content.firstChild?.isInline) {
    const { parent } = $pos;
    const isSpare = parent.type === nodes.paragraph && !parent.childCount && $pos.node(-1).childCount > 1;
    if (!isSpare && parent.canReplace($pos.index(), $pos.index(), content)) return { ...piece, at: pos };
    content = Fragment.from(nodes.paragraph.create(null, content));
    spans = spans.map(([from, to]) => [from + 1, to + 1]);
  }
  let depth = $pos.depth;
  while (!$pos.node(depth).canReplace($pos.indexAfter(depth), $pos.indexAfter(depth), content)) depth--;
  return { at: depth === $pos.depth ? pos : $pos.after(depth + 1), content, spans };
}

/** Put the pieces into a shared document that has changed. `moved` follows a place of the shown one. */
export function rejoined(
  shared: Node,
  old: readonly Piece[],
  map: (pos: number, side: number) => number,
): { doc: Node; pieces: Piece[]; spans: Span[]; moved(pos: number, side: number): number } {
  const found = old.map((one) => placed(shared, one, map(one.at, -1)));
  const pieces = found.toSorted((one, other) => one.at - other.at);
  const [before, after] = [rangesOf(old), rangesOf(pieces)];
  const doc = pieces.reduce(
    (all, { content }, at) => all.replace(after[at][0], after[at][0], closed(content)),
    shared,
  );
  const spans = pieces.flatMap((one, at) =>
    one.spans.map(([from, to]): Span => [after[at][0] + from, after[at][0] + to]),
  );
  const moved = (pos: number, side: number) => {
    const within = before.findIndex(([from, to]) => from < pos && pos <= to);
    if (within < 0) return toShown(pieces, map(toShared(old, pos), side), -1);
    const opening = (found[within].content.size - old[within].content.size) / 2;
    return after[pieces.indexOf(found[within])][0] + opening + pos - before[within][0];
  };
  return { doc, pieces, spans, moved };
}

/** The places of pieces in the shown document. */
export function rangesOf(pieces: readonly Piece[]): Span[] {
  let added = 0;
  return pieces.map(({ at, content }) => {
    added += content.size;
    return [at + added - content.size, at + added];
  });
}

/** With a negative `side`, the position stays before the pieces at its place. */
export const toShown = (pieces: readonly Piece[], pos: number, side: number) =>
  pieces.reduce(
    (sum, { at, content }) => sum + (at < pos || (at === pos && side > 0) ? content.size : 0),
    pos,
  );

export const toShared = (pieces: readonly Piece[], pos: number) =>
  pieces.reduce((left, { at, content }) => (left > at ? Math.max(at, left - content.size) : left), pos);

/** Find the spaces that the daemon took out along with comments. They are private too. */
export function spacesBeside(pieces: readonly Piece[], own: Node, shared: Node): Span[] {
  const extra = pieces.length ? compared(shared, own).flatMap((run) => run.words) : [];
  return extra.flatMap(({ from, to, removed }): Span[] => {
    const isBeside = pieces.some(({ at }) => at === from || at === to);
    const isSpace = own.slice(from, to).content.content.every((one) => one.text && isBlank(one.text));
    return isBeside && isSpace && !removed ? [[toShown(pieces, from, 1), toShown(pieces, to, -1)]] : [];
  });
}
