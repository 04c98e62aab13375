// A newcomer sees a circle before its pages have arrived. Show them once the list has stopped growing.
import { onView } from "./workplace/view.js";

const PAUSE_MS = 1500;
const TRIES = 80;

onView(async (signal) => {
  const href = document.querySelector("#awaited")?.href;
  if (!href) return;
  let before = "";
  addEventListener("beforeunload", () => (before = null), { signal });
  for (let tried = 0; tried < TRIES; tried++) {
    await new Promise((done) => setTimeout(done, PAUSE_MS));
    const view = new DOMParser().parseFromString(await (await fetch(href)).text(), "text/html");
    const hasLeft = before === null || signal.aborted || window.navigation?.transition;
    if (hasLeft || document.querySelector("main details[open], input:focus")) break; // the user has gone on
    const shown = view.querySelector("#awaited") ? "" : view.querySelector("main").textContent;
    if (shown && shown === before) location.replace(href);
    before = shown;
  }
});
