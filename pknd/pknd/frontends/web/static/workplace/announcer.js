// The one live region, through which a screen reader hears what has arrived and what an act did.
import { onView } from "./view.js";

/** A screen reader has taken the words by then, and a later visitor of the region finds no old ones. */
const KEPT_MS = 7000;
const MOST_CHARS = 300;
const MOST_ARRIVALS = 3;

/** Have a screen reader say some words, without showing them. */
export function announce(/** @type {string | null | undefined} */ words) {
  const region = document.querySelector("#announcer");
  const textContent = words?.replace(/\s+/g, " ").trim().slice(0, MOST_CHARS);
  if (!textContent) return;
  const line = Object.assign(document.createElement("p"), { textContent });
  region?.append(line);
  setTimeout(() => line.remove(), KEPT_MS);
}

/**
 * Notice the news of a view. An element with `data-news` is news when its value is seen for the first time.
 * Its `data-heard` is said, and then the words of its `.said` or, without `data-heard`, all its words.
 * @param {ParentNode} first The view as the user has opened it.
 * @returns {(fresh: ParentNode) => void} Announces what a later state of the view adds.
 */
export function watchNews(first) {
  const newsIn = (/** @type {ParentNode} */ view) =>
    /** @type {HTMLElement[]} */ ([...view.querySelectorAll("[data-news]")]);
  let known = new Set(newsIn(first).map(({ dataset }) => dataset.news));
  return (fresh) => {
    const all = newsIn(fresh);
    const arrivals = all.filter(({ dataset }) => !known.has(dataset.news));
    known = new Set(all.map(({ dataset }) => dataset.news));
    for (const arrival of arrivals.slice(0, MOST_ARRIVALS)) {
      const { heard } = arrival.dataset;
      const said = arrival.querySelector(".said")?.textContent ?? "";
      announce(heard ? `${heard} ${said}` : arrival.textContent);
    }
    if (arrivals.length > MOST_ARRIVALS) announce(`And ${arrivals.length - MOST_ARRIVALS} more.`);
  };
}

// An element with `data-announced` is said whenever its words change.
onView((signal) => {
  for (const element of document.querySelectorAll("[data-announced]")) {
    let words = element.textContent;
    const observer = new MutationObserver(() => {
      if (element.textContent !== words) announce(element.textContent);
      words = element.textContent;
    });
    observer.observe(element, { childList: true, subtree: true, characterData: true });
    signal.addEventListener("abort", () => observer.disconnect());
  }
});
