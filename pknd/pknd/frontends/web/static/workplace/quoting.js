// Selected words of a page get a comment or a link. A highlight leads to its thread, and a link to its passage.
import { announce } from "./announcer.js";
import { directionOf } from "./direction.js";
import { focusOn } from "./focus.js";
import { fragmentOf, rangeOf, selectedRange, split } from "./passages.js";
import { say } from "./toast.js";
import { keepWords, restoreWords } from "./typed.js";
import { onView } from "./view.js";

const GAP_PX = 8;
/** The daemon tells equal words apart by so much of the text around them. It keeps much less. */
const CONTEXT_CHARS = 4000;

/**
 * Put a box below the end of a range, and within the window's width.
 * @param {HTMLElement} box
 * @param {Range} range
 */
function putBelow(box, range) {
  const last = [...range.getClientRects()].findLast((one) => one.width > 0);
  box.hidden = !last;
  if (!last) return;
  const right = Math.min(Math.max(last.right, last.left + box.offsetWidth), innerWidth - GAP_PX);
  box.style.top = `${Math.max(GAP_PX, Math.min(last.bottom + GAP_PX, innerHeight - box.offsetHeight - GAP_PX))}px`;
  box.style.left = `${Math.max(GAP_PX, right - box.offsetWidth)}px`;
}

/**
 * @param {string} name
 * @param {Range | null} range
 */
function highlight(name, range) {
  if (range) CSS.highlights?.set(name, new Highlight(range));
  else CSS.highlights?.delete(name);
  document.documentElement.classList.toggle("highlights", CSS.highlights?.size > 0);
}

const blockOf = (/** @type {Range | null} */ range) =>
  range?.endContainer.parentElement?.closest("p, li, th, td, pre, h1, h2, h3, h4, h5, h6, .prose");

onView((signal) => {
  const offer = document.querySelector("#quote");
  const form = document.querySelector("#quoting");
  if (!(offer instanceof HTMLElement && form instanceof HTMLFormElement)) return;
  highlight("quoted", null);
  const field = (/** @type {string} */ name) =>
    /** @type {HTMLInputElement} */ (form.elements.namedItem(name));
  const label = offer.querySelector("[name=link] span");
  /** @type {Range | null} */
  let quoted = null;
  let offered = "";
  const place = () => {
    const range = selectedRange();
    offer.hidden = true;
    if (range) putBelow(offer, range);
    // A new version of the text takes the range away, but not what the user has typed.
    if (quoted?.getClientRects().length) putBelow(form, quoted);
    form.hidden = !quoted;
  };
  document.addEventListener(
    "selectionchange",
    () => {
      if (label) label.textContent = "Copy link";
      if (getSelection()?.isCollapsed) offered = "";
      place();
    },
    { signal },
  );
  for (const type of ["scroll", "resize"]) addEventListener(type, place, { passive: true, signal });
  // A press would end the selection before the click arrives.
  offer.addEventListener("mousedown", (event) => event.preventDefault());
  const quote = (/** @type {Range} */ range) => {
    quoted = range;
    form.dataset.passage = fragmentOf(range);
    const { before, after, shown } = split(quoted);
    field("quote").value = shown.slice(0, CONTEXT_CHARS);
    field("before").value = before.slice(-CONTEXT_CHARS);
    field("after").value = after.slice(0, CONTEXT_CHARS);
    field("base").value = document.querySelector("#shown")?.getAttribute("value") ?? "";
    Object.assign(form.querySelector("q") ?? {}, { textContent: shown, dir: directionOf(shown) });
    highlight("quoted", quoted);
    getSelection()?.removeAllRanges();
    place();
  };
  const button = /** @type {HTMLElement} */ (offer.querySelector("[name=comment]"));
  // The buttons follow all comments, and a field on the way there would end the selection.
  const onKey = (/** @type {KeyboardEvent} */ event) => {
    const { key, target, ctrlKey, metaKey, altKey, shiftKey } = event;
    if (ctrlKey || metaKey || altKey || !(target instanceof Element)) return;
    if (target.matches("input, textarea, select") || !selectedRange()) return;
    place();
    if (key.toLowerCase() === "c") button.click();
    else if (key === "Tab" && !shiftKey && !offer.contains(target) && offered !== String(getSelection())) {
      // Later presses go on through the view.
      offered = String(getSelection());
      button.focus({ preventScroll: true });
    } else if (key === "Escape" && offer.contains(target)) {
      focusOn(blockOf(selectedRange()));
      getSelection()?.removeAllRanges();
    } else return;
    event.preventDefault();
  };
  document.addEventListener("keydown", onKey, { signal });
  button.addEventListener("click", () => {
    const range = selectedRange();
    if (!range) return;
    quote(range.cloneRange());
    keepWords(field("text"));
    field("text").focus({ preventScroll: true });
  });
  const reopen = () => {
    if (!field("text").value) return;
    const [range, below] = [rangeOf(form.dataset.passage ?? ""), document.querySelector("#comment")];
    if (range) return quote(range);
    if (!(below instanceof HTMLTextAreaElement)) return;
    below.value = `${below.value}\n\n${field("text").value}`.trim();
    keepWords(below);
    form.reset();
    say("The passage is no longer shown, so your unsent comment is now below the page.");
  };
  // The field below the page gets its own words first.
  const restored = () => restoreWords().then(reopen);
  form.addEventListener("pkn:restored", restored);
  if (field("text").value) restored();
  offer.querySelector("[name=link]")?.addEventListener("click", async () => {
    const [range, box] = [selectedRange(), document.querySelector("#link")];
    if (!range || !(box instanceof HTMLDetailsElement)) return;
    const address = box.dataset.link + fragmentOf(range);
    try {
      await navigator.clipboard.writeText(address);
      if (label) label.textContent = "Copied";
      announce("The link is copied.");
    } catch {
      // Where the browser refuses the clipboard, the address is shown and selected.
      const code = box.querySelector("code");
      code?.replaceChildren(address);
      box.open = true;
      if (code) getSelection()?.selectAllChildren(code);
    }
  });
  form.addEventListener("reset", () => {
    if (form.contains(document.activeElement)) focusOn(blockOf(quoted));
    quoted = null;
    highlight("quoted", null);
    place();
  });
  form.addEventListener("keydown", ({ key }) => key === "Escape" && !field("text").value && form.reset());
});

document.addEventListener("click", ({ target }) => {
  if (!(target instanceof Element) || target.closest("a") || !getSelection()?.isCollapsed) return;
  const name = target.closest("mark.anchor")?.getAttribute("aria-details")?.split(" ").at(-1);
  const thread = name ? document.getElementById(name) : target.closest("aside.thread");
  for (const one of document.querySelectorAll(".thread.chosen, .anchor.chosen"))
    one.classList.remove("chosen");
  if (!thread) return;
  for (const one of [thread, ...document.querySelectorAll(`[aria-details~="${thread.id}"]`)]) {
    one.classList.add("chosen");
  }
  if (name) thread.scrollIntoView({ block: "nearest" });
});

function showLinked() {
  const range = rangeOf(location.hash);
  document.querySelector("#passage-gone")?.toggleAttribute("hidden", range !== null);
  highlight("linked", range ?? null);
  const element = range?.startContainer.parentElement;
  for (let box = element?.closest("details"); box; box = box.parentElement?.closest("details"))
    box.open = true;
  if (range) scrollBy(0, range.getBoundingClientRect().top - innerHeight / 3);
}
// The browser's own scrolling comes first.
onView(() => Promise.resolve(window.navigation?.transition?.finished).then(showLinked, () => {}));
addEventListener("hashchange", showLinked);
