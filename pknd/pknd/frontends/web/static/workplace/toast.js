// The line at the foot of a view that tells what happened, or that pkn is still working.
import { announce } from "./announcer.js";
import { onView } from "./view.js";

const SHOWN_MS = 6000;
const PATIENCE_MS = 500;
const toast = Object.assign(document.createElement("p"), { className: "toast" });
let timer = 0;

/** Show words until the next ones, or the next view. */
export function show(/** @type {string} */ words) {
  clearTimeout(timer);
  if (words !== toast.textContent) announce(words);
  toast.textContent = words;
}

export const clear = () => show("");

/** Show words for as long as it takes to read them. @param {HTMLAnchorElement} [link] */
export function say(/** @type {string} */ words, link) {
  show(words);
  if (link) toast.append(link);
  timer = window.setTimeout(clear, SHOWN_MS + 40 * words.length);
}

export function showIfSlow(/** @type {string} */ words) {
  clear();
  timer = window.setTimeout(show, PATIENCE_MS, words);
}

onView(() => {
  clear();
  document.querySelector(".bar")?.append(toast);
});

window.navigation?.addEventListener("navigate", ({ formData, sourceElement, signal }) => {
  // An editor or an unsent tick may hold the user back, and no event tells that.
  if (!formData || document.querySelector("[data-editor], [aria-busy]")) return;
  // No event tells when a download begins, and the view stays.
  if (sourceElement?.closest("[data-download]")) return say("A large download takes a while to begin.");
  showIfSlow("Working on it…");
  signal.addEventListener("abort", clear);
});
