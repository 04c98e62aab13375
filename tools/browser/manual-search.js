// The search of the manual's site. tools/docs/website/search.py bundles it, and writes the sections.

import MiniSearch from "minisearch";
import { stemmer } from "stemmer";

/** @typedef {{ address: string, page: string, title: string, text: string, weight: number }} Section */

const MAX_RESULTS = 12;
const EXCERPT_CHARS = 180;
const CHARS_BEFORE_MATCH = 50;
const MIN_PREFIX_CHARS = 3;
const WORD = /[\p{L}\p{N}]+/gu;
const STOP_WORDS = new Set(
  "a an and are by can do does for from how i in is it me my of on or the to what when where which why with".split(
    " ",
  ),
);

const scriptAddress = /** @type {HTMLScriptElement} */ (document.currentScript).src;

/** @param {string} word */
function termOf(word) {
  const lowercase = word.toLowerCase();
  return STOP_WORDS.has(lowercase) ? null : stemmer(lowercase);
}

/**
 * Index a word by its stem, and as it is written, since "notifica" is longer than the stem "notif".
 * @param {string} word
 */
function indexTermsOf(word) {
  const stem = termOf(word);
  return stem ? [...new Set([stem, word.toLowerCase()])] : null;
}

/**
 * Load the sections by a script element, since a page from file:// cannot fetch.
 * @returns {Promise<Section[]>}
 */
function loadSections() {
  return new Promise((resolve, reject) => {
    const script = document.createElement("script");
    script.src = new URL("search-sections.js", scriptAddress).href;
    script.onload = () => resolve(Reflect.get(window, "manualSections"));
    script.onerror = reject;
    document.head.append(script);
  });
}

/** Build the index, and return a function that lists the best sections with the terms that matched. */
async function createSearch() {
  const sections = await loadSections();
  const index = new MiniSearch({
    fields: ["page", "title", "text"],
    tokenize: (text) => text.match(WORD) ?? [],
    processTerm: indexTermsOf,
    searchOptions: {
      processTerm: termOf,
      boost: { page: 1.5, title: 2 },
      boostDocument: (id) => sections[id].weight,
      // The last word may be unfinished.
      prefix: (term, position, terms) => position === terms.length - 1 && term.length >= MIN_PREFIX_CHARS,
    },
  });
  index.addAll(sections.map((section, id) => ({ ...section, id })));
  return (/** @type {string} */ query) =>
    index
      .search(query)
      .slice(0, MAX_RESULTS)
      .map((result) => ({
        section: sections[result.id],
        terms: new Set(result.terms.flatMap((term) => indexTermsOf(term) ?? [])),
      }));
}

/**
 * Quote the part of a text that has the most terms, and mark them.
 * @param {string} text
 * @param {Set<string>} terms
 */
function excerptOf(text, terms) {
  const matches = [...text.matchAll(WORD)].filter((match) => terms.has(termOf(match[0]) ?? ""));
  let start = 0;
  let bestTermCount = 0;
  for (const first of matches) {
    const candidateStart = text.lastIndexOf(" ", first.index - CHARS_BEFORE_MATCH) + 1;
    const inside = matchesWithin(matches, candidateStart);
    const termCount = new Set(inside.map((match) => termOf(match[0]))).size;
    if (termCount > bestTermCount) {
      start = candidateStart;
      bestTermCount = termCount;
    }
  }
  const excerpt = element("span", start > 0 ? "… " : "");
  let position = start;
  for (const match of matchesWithin(matches, start)) {
    excerpt.append(text.slice(position, match.index), element("mark", match[0]));
    position = match.index + match[0].length;
  }
  const end = start + EXCERPT_CHARS;
  excerpt.append(text.slice(position, end), end < text.length ? "…" : "");
  return excerpt;
}

/**
 * @param {RegExpExecArray[]} matches
 * @param {number} start
 */
function matchesWithin(matches, start) {
  return matches.filter((match) => match.index >= start && match.index < start + EXCERPT_CHARS);
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {(string | Node)[]} content
 */
function element(tag, ...content) {
  const created = document.createElement(tag);
  created.append(...content);
  return created;
}

/** @param {{ section: Section, terms: Set<string> }} result */
function resultLink({ section, terms }) {
  const heading = section.title === section.page ? section.page : `${section.page} › ${section.title}`;
  const link = element("a", element("strong", heading), excerptOf(section.text, terms));
  link.href = new URL(section.address, scriptAddress).href;
  return link;
}

const input = element("input");
input.type = "search";
input.placeholder = "Search";
input.ariaLabel = "Search the manual";
const results = element("nav");
results.ariaLabel = "Results";
const form = element("form", input, results);
form.role = "search";
form.className = "manual-search";
document.querySelector(".md-header__inner")?.append(form);

/** @type {ReturnType<typeof createSearch> | undefined} */
let loading;

async function showResults() {
  if (!loading) {
    results.replaceChildren(element("p", "Loading the search…"));
    loading = createSearch();
  }
  try {
    const search = await loading;
    results.replaceChildren(...search(input.value).map(resultLink));
  } catch {
    results.replaceChildren(element("p", "The search cannot be loaded. Run make site again."));
  }
  if (input.value.trim() && !results.hasChildNodes()) {
    results.append(element("p", "No section has any of these words."));
  }
}

/** @param {number} step */
function moveFocus(step) {
  const targets = [input, ...results.querySelectorAll("a")];
  const current = targets.findIndex((target) => target.matches(":focus"));
  targets[current + step]?.focus();
}

input.addEventListener("click", showResults);
input.addEventListener("input", showResults);
form.addEventListener("submit", async (event) => {
  event.preventDefault();
  await showResults();
  results.querySelector("a")?.click();
});
form.addEventListener("keydown", (event) => {
  // The theme would turn the page on keys such as "n".
  event.stopPropagation();
  if (event.key === "ArrowDown" || event.key === "ArrowUp") {
    event.preventDefault();
    moveFocus(event.key === "ArrowDown" ? 1 : -1);
  } else if (event.key === "Escape") {
    input.focus();
    results.replaceChildren();
  }
});
document.addEventListener("keydown", (event) => {
  if (event.key === "/") {
    event.preventDefault();
    input.focus();
    input.select();
  }
});
document.addEventListener("focusin", () => {
  if (!form.matches(":focus-within")) {
    results.replaceChildren();
  }
});
// This also closes the list after a click on a result of the same page.
document.addEventListener("click", (event) => {
  if (event.target !== input) {
    results.replaceChildren();
  }
});
