// The ticks of a list. They outlast its view until the user closes Select, so Back and an act keep them.
import { hash } from "./passages.js";
import { recall, store } from "./stored.js";
import { onPart } from "./view.js";

const ticksOf = (state = "") =>
  /** @type {HTMLInputElement[]} */ ([...document.querySelectorAll(`main .tick${state}`)]);
/** A list is known by a hash, since its address may have the words of a search. */
const shownList = () => hash(document.querySelector("#ticked [name=back]")?.getAttribute("value") ?? "");
const remember = () =>
  store("ticks", { list: shownList(), items: ticksOf(":checked").map((tick) => tick.value) });

// "Tick all" ticks each item that is in sight, or clears them if all are ticked.
document.addEventListener("click", ({ target }) => {
  if (!(target instanceof HTMLElement && target.matches(".tick, [data-tick-all], .ticking[open] > summary")))
    return;
  if (target.tagName === "SUMMARY") for (const tick of ticksOf()) tick.checked = false;
  else if (target.tagName === "BUTTON") {
    const ticks = ticksOf().filter((tick) => !tick.closest("details:not([open])"));
    const isTicking = ticks.some((tick) => !tick.checked);
    for (const tick of ticks) tick.checked = isTicking;
  }
  remember();
});

function restore() {
  const kept = recall("ticks");
  if (kept?.list !== shownList()) return;
  const items = new Set(kept.items);
  for (const tick of ticksOf().filter(({ value }) => items.has(value))) {
    tick.checked = true;
    for (const box of [document.querySelector(".ticking"), tick.closest("details")])
      box?.setAttribute("open", "");
  }
}

onPart(restore);
document.addEventListener("pkn:rows", restore);
