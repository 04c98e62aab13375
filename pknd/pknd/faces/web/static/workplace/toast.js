// The line at the foot of a view that tells what happened, or that pkn is still working.
import { onView } from "./view.js";

const SHOWN_MS = 6000;
const PATIENCE_MS = 500;
export const toast = Object.assign(document.createElement("p"), { className: "toast", role: "status" });
let timer = 0;

function clear() {
  clearTimeout(timer);
  toast.replaceChildren();
}

/** @param {string} words */
export function say(words) {
  clear();
  toast.textContent = words;
  timer = window.setTimeout(clear, SHOWN_MS + 40 * words.length);
}

/** The words stay until the next ones, or the next view. */
export function sayIfSlow(words = "Working on it…") {
  clear();
  timer = window.setTimeout(() => toast.replaceChildren(words), PATIENCE_MS);
}

onView(() => {
  clear();
  document.querySelector(".bar")?.append(toast);
});

window.navigation?.addEventListener("navigate", ({ formData, sourceElement, signal }) => {
  // An editor has its own status, and may hold the user back without any event.
  if (!formData || document.querySelector("[data-editor]")) return;
  // No event tells when a download begins, and the view stays.
  if (sourceElement?.closest("[data-download]")) return say("The download begins when the file is ready.");
  sayIfSlow();
  signal.addEventListener("abort", clear);
});
