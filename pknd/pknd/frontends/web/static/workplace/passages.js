// The words of the text without white space, as pknd/formats/html/passages.py reads them, and links to some of them.
const FOREIGN = "button, form, .thread, .embed, .missing-picture, .diagram-source, .spoken a";
const CONTEXT = 24;
/** Fewer characters may well stand in an unrelated sentence. */
const DISTINCT = 32;
const MOST_LINKED = 1000;
const FACTOR = 0x01000193;
const FRAGMENT = /^#(?:text-)?passage((?:-[0-9a-z]{1,7}){4}(?:(?:-[0-9a-z]{1,4}){2})?)$/;

/** @typedef {{ node: Text, start: number }} Piece */

/** @param {string} text */
export const squeezed = (text) => text.replace(/\s+/g, "");

export function read(prose = document.querySelector("article div.prose")) {
  /** @type {Piece[]} */
  const pieces = [];
  let words = "";
  const walker = prose && document.createTreeWalker(prose, NodeFilter.SHOW_TEXT);
  for (let node = walker?.nextNode(); node instanceof Text; node = walker?.nextNode()) {
    // An editor's text lies within its form.
    if (prose?.contains(node.parentElement?.closest(FOREIGN) ?? null)) continue;
    pieces.push({ node, start: words.length });
    words += squeezed(node.data);
  }
  return { pieces, words };
}

/** Return the selection, if it begins in the text. A triple click on the last paragraph ends behind it. */
export function selectedRange() {
  const selection = getSelection();
  const range = selection?.rangeCount && !selection.isCollapsed ? selection.getRangeAt(0) : null;
  const start = range?.startContainer;
  const element = start instanceof Element ? start : start?.parentElement;
  const isInText = element && document.querySelector("article div.prose")?.contains(element);
  return range && isInText && !element.closest(FOREIGN) && String(range).trim() ? range : null;
}

/**
 * Split the text at a selection. `shown` has the selected words with their spaces.
 * @param {Range} range
 */
export function split(range) {
  const { pieces, words } = read();
  let [begin, shown] = [-1, ""];
  for (const { node, start } of pieces.filter((one) => range.intersectsNode(one.node))) {
    const from = node === range.startContainer ? range.startOffset : 0;
    if (begin < 0) begin = start + squeezed(node.data.slice(0, from)).length;
    shown += node.data.slice(from, node === range.endContainer ? range.endOffset : undefined);
  }
  const end = begin + squeezed(shown).length;
  return { before: words.slice(0, begin), exact: words.slice(begin, end), after: words.slice(end), shown };
}

/** @param {string} text */
export function hash(text) {
  let value = 0;
  for (let at = 0; at < text.length; at++) value = (Math.imul(value, FACTOR) + text.charCodeAt(at)) | 0;
  return value;
}

/**
 * List the offsets at which some words stand, by their length and hash.
 * @param {string} words
 * @param {number} length
 * @param {number} wanted
 */
export function places(words, length, wanted) {
  const found = [];
  let [power, value] = [1, hash(words.slice(0, length))];
  for (let step = 0; step < length; step++) power = Math.imul(power, FACTOR);
  for (let at = 0; at + length <= words.length; at++) {
    if (value === wanted) found.push(at);
    value =
      (Math.imul(value, FACTOR) + words.charCodeAt(at + length) - Math.imul(power, words.charCodeAt(at))) | 0;
  }
  return found;
}

/**
 * @param {string} words
 * @param {number} at
 * @param {number} length
 */
function sides(words, at, length) {
  const around = [
    words.slice(Math.max(at - CONTEXT, 0), at),
    words.slice(at + length, at + length + CONTEXT),
  ];
  return around.map((side) => (hash(side) >>> 0) % 36 ** 3);
}

/**
 * Make the fragment of a link to a selection. It has hashes alone, so it shows no words to outsiders.
 * @param {Range} range
 */
export const fragmentOf = (range) => fragmentFor(split(range));

/** @param {{ before: string, exact: string, after: string }} parts The words, without white space. */
export function fragmentFor({ before, exact, after }) {
  const [words, linked] = [before + exact + after, exact.slice(0, MOST_LINKED)];
  const all = places(words, linked.length, hash(linked));
  const numbers = [linked.length, hash(linked) >>> 0, ...sides(words, before.length, linked.length)];
  if (all.length > 1) numbers.push(all.indexOf(before.length), all.length);
  return `#passage-${numbers.map((one) => one.toString(36)).join("-")}`;
}

/**
 * Find the passage that a fragment names. Null: it is gone. Undefined: the fragment names no passage.
 * @param {string} fragment
 */
export function rangeOf(fragment) {
  if (!FRAGMENT.test(fragment) || document.getElementById(fragment.slice(1))) return undefined;
  const { pieces, words } = read();
  const span = spanOf(fragment, words);
  if (!span) return null;
  const range = document.createRange();
  range.setStart(...point(pieces, span.first, 0));
  range.setEnd(...point(pieces, span.last, 1));
  return range;
}

/**
 * Find a passage's first and last character in words without white space.
 * @param {string} fragment
 * @param {string} words
 */
export function spanOf(fragment, words) {
  const numbers = FRAGMENT.exec(fragment)?.[1]?.slice(1).split("-") ?? [];
  const [length = 0, wanted = 0, above, below, index = 0, count = 1] = numbers.map((one) =>
    parseInt(one, 36),
  );
  const all = length > 0 && length <= MOST_LINKED ? places(words, length, wanted | 0) : [];
  const fit = (/** @type {number} */ at) => {
    const [first, second] = sides(words, at, length);
    return Number(first === above) + Number(second === below);
  };
  const needed = count === 1 && length >= DISTINCT ? 0 : 1;
  const whole = all.filter((at) => fit(at) === 2);
  const same = all.length === count ? all[index] : undefined;
  const at =
    same !== undefined && fit(same) >= needed
      ? same
      : count === 1 && whole.length === 1
        ? whole[0]
        : undefined;
  return at === undefined ? null : { first: at, last: at + length - 1 };
}

/**
 * Find a character of the words in the document.
 * @param {Piece[]} pieces
 * @param {number} at
 * @param {number} behind
 * @returns {[Node, number]}
 */
export function point(pieces, at, behind) {
  const piece = pieces.findLast((one) => one.start <= at);
  if (!piece) return [document.body, 0];
  const offsets = [...piece.node.data.matchAll(/\S/g)].map((one) => one.index);
  return [piece.node, (offsets[at - piece.start] ?? 0) + behind];
}
