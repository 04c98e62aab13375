// A block runs the way that most of its letters do. pknd/formats/html/directions.py has the same count.

const RTL_WORDS = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]+/gu;
const UNCOUNTED = /`[^`]*`|(?:https?:\/\/|www\.)\S+/g;

const countLetters = (/** @type {string} */ text) => text.match(/\p{L}/gu)?.length ?? 0;

export const hasRtlLetters = (/** @type {string} */ text) => text.search(RTL_WORDS) >= 0;

/** Count by how many letters right to left leads. The result is negative if left to right does. */
export function countLead(/** @type {string} */ text) {
  const words = text.replace(UNCOUNTED, "");
  return 2 * countLetters(words.match(RTL_WORDS)?.join("") ?? "") - countLetters(words);
}

/** Return "" if neither direction leads. */
export function directionOfLead(/** @type {number} */ lead) {
  if (lead === 0) return "";
  return lead > 0 ? "rtl" : "ltr";
}

/** Return the value of `dir` for a plain text. If its lines disagree, the browser directs each one. */
export function directionOf(/** @type {string} */ text) {
  if (!hasRtlLetters(text)) return "auto";
  let shared = "";
  for (const line of text.split("\n")) {
    const direction = directionOfLead(countLead(line));
    if (shared && direction && direction !== shared) return "auto";
    shared ||= direction;
  }
  return shared || "auto";
}
