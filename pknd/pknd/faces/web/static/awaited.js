// A newcomer sees a circle before its pages have arrived. Show them once the list has stopped growing.
const PAUSE_MS = 1500;
const TRIES = 80;
const { href } = document.querySelector("#awaited");
let before = "";
addEventListener("beforeunload", () => (before = null));

for (let tried = 0; tried < TRIES; tried++) {
  await new Promise((done) => setTimeout(done, PAUSE_MS));
  const view = new DOMParser().parseFromString(await (await fetch(href)).text(), "text/html");
  if (before === null || document.querySelector("main details[open], input:focus")) break; // the user has gone on
  const shown = view.querySelector("#awaited") ? "" : view.querySelector("main").textContent;
  if (shown && shown === before) location.replace(href);
  before = shown;
}
