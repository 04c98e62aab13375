// A search shows this computer's results at once. Those of other people join them here.
// A list that the user is pointing at stays as it is.
import { announce } from "./announcer.js";
import { keepingFocus } from "./focus.js";
import { followFurtherResults } from "./further-results.js";
import { patch } from "./navigation.js";
import { onView } from "./view.js";

const LIST = "#outcome ol.results";

onView(async (signal) => {
  const reading = watchReading(signal);
  const furtherResults = followFurtherResults(signal);
  const link = document.querySelector("a#asking");
  if (!(link instanceof HTMLAnchorElement)) return;
  const html = await fetch(link.href, { signal })
    .then((answer) => (answer.ok ? answer.text() : ""))
    .catch(() => "");
  if (signal.aborted) return;
  const view = new DOMParser().parseFromString(html, "text/html");
  // The filters stay as they are, since the user may be choosing one.
  const [old, fresh] = [document, view].map((one) => one.querySelector("#outcome"));
  if (!(old && fresh)) {
    link.textContent = "pkn gave no answer. Search the other computers again.";
    announce(link.textContent);
    return;
  }
  await furtherResults.catchUp(view);
  if (reading.isBusy() && addresses(document) !== addresses(view)) {
    link.textContent = "Show what has arrived";
    announce(link.textContent);
    await reading.released(link);
    // The user may have read on while the answer waited.
    await furtherResults.catchUp(view);
  }
  if (signal.aborted) return;
  fresh.querySelector(".weaker")?.toggleAttribute("open", old.querySelector(".weaker[open]") !== null);
  proposeQuestion(fresh.getAttribute("data-question") ?? "");
  keepingFocus(old, () => patch(old, fresh));
  announce(old.querySelector("#peers")?.textContent);
  const [oldActions, freshActions] = [document, view].map((page) => page.querySelector("#search-actions"));
  if (oldActions && freshActions) patch(oldActions, freshActions);
  furtherResults.watch();
});

/**
 * A new order may bring a private note to the top, and "Ask people" then proposes no words. Typed ones stay.
 * @param {string} words
 */
function proposeQuestion(words) {
  document.querySelector("#way-in:not(:popover-open) [name=title]")?.setAttribute("value", words);
}

/** @param {Document} page */
function addresses(page) {
  return [...page.querySelectorAll(`${LIST} a`)].map((link) => link.getAttribute("href")).join();
}

/** @param {EventTarget | null} target */
function isInList(target) {
  return target instanceof Element && target.closest(LIST) !== null;
}

/**
 * Follow whether the user is about to choose a result. A pointer that merely rests there does not count.
 * @param {AbortSignal} signal
 */
function watchReading(signal) {
  let isPointing = false;
  let onRelease = () => {};
  const isBusy = () => isPointing || isInList(document.activeElement);
  const follow = (/** @type {PointerEvent} */ event) => {
    isPointing = isInList(event.target);
    // A finger's next tap may land anywhere, so it waits for the link.
    if (event.type === "pointermove" && event.pointerType === "mouse" && !isBusy()) onRelease();
  };
  document.addEventListener("pointermove", follow, { signal });
  document.addEventListener("pointerdown", follow, { signal });

  /**
   * Wait until the mouse leaves the list, or the user presses a link.
   * @param {HTMLAnchorElement} link
   * @returns {Promise<void>}
   */
  const released = (link) =>
    new Promise((resolve) => {
      const pressed = (/** @type {Event} */ event) => {
        event.preventDefault();
        onRelease();
      };
      link.addEventListener("click", pressed, { signal });
      onRelease = () => {
        link.removeEventListener("click", pressed);
        resolve();
      };
    });
  return { isBusy, released };
}
