// The focus stays where the user was: when a form has loaded the view again, and when a part is replaced.
import { announce } from "./announcer.js";
import { isNewVisit, recall, store } from "./stored.js";

/** @typedef {{ id: string, kind: string, index: number }} Step One element on the way down from the body. */

/** Screen readers miss what a live region says while they begin to read a new document. */
const SETTLED_MS = 500;
const FORGOTTEN_MS = 60_000;
const NOTICES = "main :is([role=alert], [data-warned], .away[role=status], p[role=status]:not([class]))";

const kindOf = (/** @type {Element} */ element) => `${element.tagName} ${element.classList[0] ?? ""}`;

/** Describe an element's place in the view. The description has none of its words. */
export function pathTo(/** @type {Element} */ element) {
  /** @type {Step[]} */
  const path = [];
  for (let at = element; at.parentElement && at !== document.body; at = at.parentElement) {
    const index = [...at.parentElement.children].indexOf(at);
    path.unshift({ id: at.getAttribute("id") ?? "", kind: kindOf(at), index });
  }
  return path;
}

/** Find the element of a path. If it is gone, find what has taken its place, or what was around it. */
function follow(/** @type {Step[]} */ path) {
  const known = path.findLastIndex(({ id }) => id && document.getElementById(id)?.checkVisibility());
  /** @type {Element} */
  let reached = (known >= 0 && document.getElementById(path[known].id)) || document.body;
  for (const { id, kind, index } of path.slice(known + 1)) {
    const children = [...reached.children];
    const distance = (/** @type {Element} */ child) => Math.abs(children.indexOf(child) - index);
    const shown = children.filter((child) => child.checkVisibility());
    shown.sort((first, second) => distance(first) - distance(second));
    // A passage loses its frame with its last thread, and other passages have equal frames.
    const same = id || kind === "DIV commented" ? undefined : shown.find((child) => kindOf(child) === kind);
    if (!same) return shown[0] ?? reached;
    reached = same;
  }
  return reached;
}

/** Move the focus to any element, also to one that is no control. */
export function focusOn(/** @type {Element | null | undefined} */ element, preventScroll = true) {
  if (!(element instanceof HTMLElement)) return;
  if (element.tabIndex < 0 && !element.hasAttribute("tabindex")) {
    element.tabIndex = -1;
    element.addEventListener("blur", () => element.removeAttribute("tabindex"), { once: true });
  }
  // The user has not chosen this place, so live.js goes on updating the part around it.
  element.toggleAttribute("data-refocused", true);
  element.addEventListener("blur", () => element.removeAttribute("data-refocused"), { once: true });
  element.focus({ preventScroll });
}

/** Change a part of the view, and bring the focus back if the change took it away. */
export function keepingFocus(/** @type {Element} */ part, /** @type {() => void} */ change) {
  const focused = document.activeElement;
  const path = focused && part.contains(focused) ? pathTo(focused) : null;
  change();
  if (path && !focused?.isConnected) focusOn(follow(path));
}

/** Have the next document say what an act did, once the daemon has confirmed it. */
export function announceAfterLoad(/** @type {string} */ outcome) {
  store("sent", { isConfirmed: true, outcome, time: Date.now() });
}

addEventListener("submit", ({ target, submitter, defaultPrevented }) => {
  if (defaultPrevented || !(target instanceof HTMLFormElement) || target.matches("[data-editor]")) return;
  if (target.getAttribute("method") !== "post" || target.matches("[data-download]")) return;
  const control = submitter ?? document.activeElement ?? target;
  const outcome = control.closest("[data-done]")?.getAttribute("data-done") ?? "Done.";
  store("sent", { address: location.pathname, path: pathTo(control), outcome, scrollY, time: Date.now() });
});

function resume() {
  const sent = recall("sent");
  if (sent) store("sent", null);
  const isOutcome = sent && isNewVisit && Date.now() - sent.time < FORGOTTEN_MS;
  const notices = [...document.querySelectorAll(isOutcome ? NOTICES : "[data-warned]")].filter(
    (notice) => notice.checkVisibility() && notice.textContent?.trim(),
  );
  const isSameView = isOutcome && sent.address === location.pathname;
  const notice = notices.find((one) => one.matches("[role=alert], [data-warned], .first"));
  // An act leads back to its view or to one above it. Any other view may be a question about the act.
  const hasActed = isOutcome && (sent.isConfirmed || sent.address.startsWith(location.pathname));
  const words = notice?.textContent ?? (hasActed ? sent.outcome : notices[0]?.textContent);
  setTimeout(announce, SETTLED_MS, words);
  if (!isSameView || document.activeElement !== document.body) return;
  const target = notice ?? document.getElementById(location.hash.slice(1));
  if (!target) scrollTo(0, sent.scrollY);
  focusOn(target ?? follow(sent.path), false);
}

// The other scripts first show or hide their parts of the view.
addEventListener("DOMContentLoaded", resume);
// Not every browser unfolds the place that a link names.
document.getElementById(location.hash.slice(1))?.closest("details")?.setAttribute("open", "");
