// The place in a text passes from the page to its editor, and back. It is kept as hashes, and so has no words.
import { hash, places, point, read, selectedRange, squeezed } from "./passages.js";
import { isNewVisit, recall, store } from "./stored.js";

/** @typedef {{ share: number, hashes: number[], behind: number }} Spot `behind` is 1 after its character. */
/** @typedef {{ ends: Spot[], seen?: Spot, top?: number }} Place The selection, and a spot `top` pixels down the window. */
/** @typedef {ReturnType<typeof read>} Words */

/** The starts and lengths of the runs around a spot that find it again. A page and its editor differ a little. */
const RUNS = [96, 16].flatMap((length) =>
  [0, 1 - length, length, -2 * length].map((start) => [start, length]),
);
const BAR_PX = 60;
const SETTLING_MS = 5000;

/** @param {string} words @param {number} at @returns {Spot} */
export function spotAt(words, at, behind = 0) {
  const hashes = RUNS.map(([start, length]) => hash(words.substring(at + start, at + start + length)));
  return { share: at / (words.length || 1), hashes, behind };
}

/** @param {string} words @param {Spot} spot */
export function offsetOf(words, { share, hashes }) {
  let near = Math.round(share * words.length);
  for (const [index, [start, length]] of RUNS.entries()) {
    const found = places(words, length, hashes[index]).map((at) => at - start);
    if (!found.length) continue;
    near = found.reduce((best, at) => (Math.abs(at - near) < Math.abs(best - near) ? at : best));
    break;
  }
  return Math.max(0, Math.min(near, words.length - 1));
}

/** @param {Words} text @param {number} at */
function letterAt({ pieces }, at) {
  const range = new Range();
  range.setStart(...point(pieces, at, 0));
  range.setEnd(...point(pieces, at, 1));
  return range;
}

/** The first of a letter's boxes may be the end of the line above. */
const topOf = (/** @type {Range} */ letter) => [...letter.getClientRects()].at(-1)?.top ?? 0;

/** Count the characters before a point. @param {Words} text @param {Node} node @param {number} offset */
function countBefore({ pieces, words }, node, offset) {
  const own = pieces.find((piece) => piece.node === node);
  if (own) return own.start + squeezed(own.node.data.slice(0, offset)).length;
  const range = new Range();
  range.setStart(node, offset);
  return pieces.find((piece) => range.comparePoint(piece.node, 0) >= 0)?.start ?? words.length;
}

/** Find the line that the user reads, a third down the window. @param {Element} prose @param {Words} text */
function lineInView(prose, text) {
  const height = scrollY ? innerHeight / 3 : 0;
  const block = [...prose.children].find(
    (one) => !one.matches("aside") && one.getBoundingClientRect().bottom > height,
  );
  if (!block) return text.words.length - 1;
  let [low, high] = [0, block.childNodes.length].map((offset) => countBefore(text, block, offset));
  while (low < high) {
    const middle = (low + high) >> 1;
    if (topOf(letterAt(text, middle)) < height) low = middle + 1;
    else high = middle;
  }
  return Math.min(low, text.words.length - 1);
}

/** @param {Element} prose @param {[Node, number][]} selection @returns {Place} */
export function placeIn(prose, selection) {
  const text = read(prose);
  if (!text.words) return { ends: [] };
  const ends = selection.map(([node, offset]) => {
    const before = node instanceof Text ? node.data[offset - 1] : node.childNodes[offset - 1]?.textContent;
    const count = countBefore(text, node, offset);
    const behind = Number(
      count === text.words.length ||
        /\S$/.test(before ?? "") ||
        (node instanceof Text && offset === node.length),
    );
    return [count - behind, behind];
  });
  const top = ends.length ? topOf(letterAt(text, ends[0][0])) : 0;
  const at = top > BAR_PX && top < innerHeight ? ends[0][0] : lineInView(prose, text);
  const seen = spotAt(text.words, at);
  return {
    ends: ends.length ? ends.map(([end, behind]) => spotAt(text.words, end, behind)) : [seen],
    ...(scrollY && { seen, top: Math.max(BAR_PX, topOf(letterAt(text, at))) }),
  };
}

/** Scroll to a place, and return the points of its selection. @param {Element} prose @param {Place} place */
export function showPlace(prose, { ends, seen, top = 0 }) {
  const text = read(prose);
  if (!text.words) return [];
  if (seen) {
    const letter = letterAt(text, offsetOf(text.words, seen));
    const block = letter.startContainer.parentElement ?? prose;
    block.closest("details")?.setAttribute("open", "");
    scrollBy(0, topOf(letter) - top);
    if (!CSS.supports("overflow-anchor", "auto")) holdInView(block);
  }
  return ends.map((spot) => point(text.pieces, offsetOf(text.words, spot), spot.behind));
}

/** In WebKit, pictures that arrive push the text down. */
function holdInView(/** @type {Element} */ block) {
  const depth = () => block.getBoundingClientRect().top + scrollY;
  let known = depth();
  const sizes = new ResizeObserver(() => {
    if (block.isConnected) scrollBy(0, depth() - known);
    known = depth();
  });
  sizes.observe(block.closest("main") ?? block);
  setTimeout(() => sizes.disconnect(), SETTLING_MS);
}

const shownText = () => document.querySelector("article div.prose");

document.addEventListener("click", ({ target }) => {
  const link = target instanceof Element && target.closest(".bar a:is([href$='/edit'], [href$='/suggest'])");
  const prose = link && shownText();
  if (!(prose && link instanceof HTMLAnchorElement)) return;
  const range = selectedRange();
  const { top = 0, bottom = 0 } = range?.getBoundingClientRect() ?? {};
  /** @type {[Node, number][]} */
  const ends =
    range && bottom > 0 && top < innerHeight
      ? [
          [range.startContainer, range.startOffset],
          [range.endContainer, range.endOffset],
        ]
      : [];
  store(`place ${link.pathname}`, placeIn(prose, ends));
});

const editor = isNewVisit && document.referrer ? new URL(document.referrer).pathname : "";
const [prose, place] = [shownText(), editor.startsWith(`${location.pathname}/`) && recall(`place ${editor}`)];
// Warnings about the edit stand at the top.
if (prose && place && !location.hash && !document.querySelector("[data-warned]")) showPlace(prose, place);
