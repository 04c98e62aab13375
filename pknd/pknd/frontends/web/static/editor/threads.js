// A page's threads while it is edited. Their forms are sent from here, so the editor stays as it is.
import { announce, watchNews } from "../workplace/announcer.js";
import { fragmentFor, spanOf, squeezed } from "../workplace/passages.js";
import { pulse } from "../workplace/pulse.js";
import { keepWords, restoreWords } from "../workplace/typed.js";
import { typedIn } from "../workplace/view.js";
import { ask, element, part } from "./tools.js";

/** @import { Margin } from "./margin.js" */
/** @import { Form } from "./tools.js" */

/** The daemon tells equal words apart by so much of the text around them. */
const CONTEXT_CHARS = 4000;
const PAUSE_MS = 500;
const UNSENT = "pkn did not take this. Your words are still here, so try again.";
const LEAVING = "You have not sent your comment. Go on, and lose it?";

/** Wrap some work, so that all calls during one run make one next run. */
function oneAtATime(/** @type {() => Promise<unknown>} */ work) {
  let [isRunning, isWanted] = [false, false];
  return async () => {
    isWanted = true;
    if (isRunning) return;
    for (isRunning = true; isWanted; await new Promise((done) => setTimeout(done, PAUSE_MS))) {
      isWanted = false;
      // The top bar says when pkn does not answer, and its return asks again.
      await work().catch(console.warn);
    }
    isRunning = false;
  };
}

/** Deleting answers with a redirect, or with a view that names who may still have the comment. */
async function outcome(/** @type {Response} */ answer) {
  if (answer.headers.get("Content-Type")?.includes("json")) return answer.json();
  if (!answer.ok && answer.type !== "opaqueredirect") return { message: UNSENT };
  const view = new DOMParser().parseFromString(await answer.text(), "text/html");
  const lines = [...view.querySelectorAll("main .text > p:not(.do)")];
  return { saved: true, message: lines.map((line) => line.textContent).join(" ") };
}

export class Threads {
  /** @type {WeakMap<Element, string>} Each card's HTML, as the daemon sent it. */
  sent = new WeakMap();
  /** @type {ReturnType<typeof watchNews> | undefined} */
  announceNews;
  load = oneAtATime(() => this.fetchCards());
  highlight = oneAtATime(() => this.findPassages());

  /** @param {Form} form @param {Margin} margin @param {HTMLDialogElement} dialog */
  constructor(form, margin, dialog) {
    this.form = form;
    this.margin = margin;
    this.dialog = dialog;
    this.asking = /** @type {Form} */ (part(dialog, "form"));
    this.address = this.asking.action.replace(/comments$/, "");
    for (const place of [margin.list, dialog]) place.addEventListener("submit", (event) => this.send(event));
    dialog.addEventListener("reset", () => dialog.close());
    dialog.addEventListener(
      "keydown",
      ({ key }) => key === "Escape" && !typedIn(dialog).length && dialog.close(),
    );
    form.addEventListener("comment", () => this.begin());
    form.querySelector("[data-comment]")?.addEventListener("click", () => this.begin());
    // The kept words and the editor arrive in either order.
    this.asking.addEventListener("pkn:restored", () => this.reopen());
    form.addEventListener("switched", () => this.reopen());
    // An undo or a paste may bring a passage back.
    for (const type of ["input", "switched"]) form.addEventListener(type, this.highlight);
    for (const type of ["pkn:changed", "visibilitychange"]) document.addEventListener(type, this.load);
    // A thread waits for news while one of its comments is being changed.
    margin.list.addEventListener("toggle", this.load, true);
    pulse.addEventListener("back", this.load);
    addEventListener("beforeunload", (event) => {
      if (this.unsent().length) event.preventDefault();
    });
    this.load();
  }

  unsent() {
    return [...typedIn(this.margin.list), ...typedIn(this.dialog)];
  }

  // The browser's own question would come after the page is published, when the editor cannot go on.
  mayEnd() {
    const fields = this.unsent();
    if (!fields.length || confirm(LEAVING)) {
      for (const field of fields) field.form?.reset();
      return true;
    }
    if (this.margin.list.contains(fields[0])) this.margin.showList(true);
    fields[0].closest("details")?.setAttribute("open", "");
    fields[0].focus();
    return false;
  }

  async fetchCards() {
    if (document.hidden) return;
    const answer = await fetch(`${this.address}threads`);
    if (!answer.ok) return;
    const fresh = element("template", { innerHTML: await answer.text() }).content;
    this.announceNews ??= watchNews(fresh);
    this.announceNews(fresh);
    for (const old of this.margin.cards())
      if (!fresh.getElementById(old.id) && !typedIn(old).length) old.remove();
    for (const card of [...fresh.children]) {
      for (const link of card.querySelectorAll("a")) link.target = "_blank";
      const [old, html] = [document.getElementById(card.id), card.innerHTML];
      if (old && this.sent.get(old) === html) continue;
      if (old && (old.querySelector("details[open]") || typedIn(part(old, ".talk")).length)) continue;
      // A half-written reply keeps its words and its caret.
      if (old) for (const name of [":scope > p", ".talk"]) part(old, name).replaceWith(part(card, name));
      else this.margin.add(card);
      this.sent.set(old ?? card, html);
    }
    restoreWords();
    this.margin.update();
    this.highlight();
  }

  async findPassages() {
    const ids = this.margin
      .cards()
      .flatMap((card) => (card.querySelector(".quoted:not(:has([data-gone]))") ? card.id : []));
    await this.margin
      .editor()
      ?.anchors.show(ids, (words, missing) =>
        ask(this.form, `${this.address}passages`, { words, threads: missing.join(" ") }),
      );
  }

  selected() {
    const { value, selectionStart, selectionEnd } = this.form.elements.text;
    return (
      this.margin.editor()?.anchors.selected() ?? {
        before: value.slice(0, selectionStart),
        quote: value.slice(selectionStart, selectionEnd).trim(),
        after: value.slice(selectionEnd),
      }
    );
  }

  begin() {
    const { asking } = this;
    const words = this.selected();
    const [before, exact, after] = [words.before, words.quote, words.after].map(squeezed);
    asking.dataset.passage = exact && fragmentFor({ before, exact, after });
    keepWords(asking.elements.text);
    this.say(asking, "");
    this.dialog.show();
    asking.elements.text.focus({ preventScroll: true });
    this.quote(words);
  }

  /** Find the passage of a comment that was begun before a reload. */
  reopen() {
    const { passage } = this.asking.dataset;
    if (!passage || this.latest || !this.form.dataset.mode) return;
    const text = this.margin.editor()?.anchors.words() ?? this.form.elements.text.value;
    const span = spanOf(passage, squeezed(text));
    part(this.dialog, "[data-unquoted]").hidden = Boolean(span);
    if (!span) return;
    const offsets = [...text.matchAll(/\S/g)].map(({ index }) => index);
    const [from, to] = [offsets[span.first], offsets[span.last] + 1];
    this.quote({ before: text.slice(0, from), quote: text.slice(from, to), after: text.slice(to) });
  }

  /**
   * The form gets the selected words only if readers have them already.
   * @param {{ before: string, quote: string, after: string }} selected
   */
  quote({ before, quote, after }) {
    const { dialog, asking } = this;
    const words = {
      before: before.slice(-CONTEXT_CHARS),
      quote: quote.slice(0, CONTEXT_CHARS),
      after: after.slice(0, CONTEXT_CHARS),
    };
    this.latest = words;
    // The writer may type at once, and sending waits for the answer.
    const fill = (base = "", isKnown = false) => {
      if (words !== this.latest) return;
      for (const [name, value] of Object.entries({ ...words, base }))
        asking.elements[name].value = base && value;
      part(dialog, "q").textContent = base && words.quote;
      part(dialog, "[data-unquoted]").hidden = !isKnown || Boolean(base);
    };
    fill();
    if (!words.quote) return;
    this.checked = ask(this.form, `${this.address}quotable`, words).then(
      ({ base }) => fill(base, true),
      () => this.say(asking, "pkn does not answer, so this comment will be on the whole page."),
    );
  }

  /** @param {Element} place @param {string} words */
  say(place, words) {
    place.querySelector(":scope > [role=alert]")?.remove();
    if (words) place.append(element("p", { className: "remark warns", role: "alert" }, words));
  }

  async send(/** @type {SubmitEvent} */ event) {
    event.preventDefault();
    const form = /** @type {HTMLFormElement} */ (event.target);
    if (form.ariaBusy) return;
    form.ariaBusy = "true";
    await this.checked;
    const body = new FormData(form, event.submitter);
    const headers = { Accept: "application/json" };
    const answer = fetch(form.action, { method: "POST", body, headers, redirect: "manual" });
    const { saved, message, consent } = await answer.then(outcome).catch(() => ({ message: UNSENT }));
    form.ariaBusy = null;
    this.say(form, saved ? "" : message);
    if (consent) {
      const box = element("input", { type: "checkbox", name: "secret", value: consent });
      form.lastElementChild?.append(
        element("label", { className: "choice" }, box, "Publish it all the same"),
      );
    }
    if (!saved) return;
    if (message) this.margin.attachments.say(message);
    else announce(event.submitter?.dataset.done ?? "Your comment is sent.");
    form.reset();
    form.closest("details")?.removeAttribute("open");
    if (form === this.asking || body.has("mark"))
      (this.margin.editor() ?? this.form.elements.text).focus({ preventScroll: true });
    this.load();
  }
}
