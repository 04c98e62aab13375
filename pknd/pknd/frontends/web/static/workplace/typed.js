// Unsent comments outlast Back, a reload and their tab. The daemon takes erased words out before they are shown again.
import { adoptCopies, keepCopy } from "./orphans.js";
import { isNewVisit, recall, store } from "./stored.js";
import { say } from "./toast.js";
import { onView } from "./view.js";

/** @typedef {{ action: string, text: string, start?: string, since?: string, passage?: string, isSent?: boolean, isUnchecked?: boolean, view?: string }} Words */
/** @typedef {HTMLTextAreaElement & { form: HTMLFormElement }} Field */

const FIELD = "form:not([data-editor]) [name=text]:not([type])";
/** @type {Map<string, Words>} */
const kept = new Map(recall("typed"));
/** @type {Set<string>} The keys of the words that this view refuses. */
const refused = new Set();
/** The form that has come back with its error. */
const returned = document.querySelector("form:has(.form-error)");
function save() {
  store("typed", [...kept]);
  keepCopy([...kept].filter(([, words]) => words.action.startsWith("/items/")));
}
const fieldsIn = (/** @type {ParentNode} */ part) =>
  /** @type {Field[]} */ ([...part.querySelectorAll(FIELD)]);

function keyOf(/** @type {Field} */ { form }) {
  const values = new FormData(form);
  const box = form.closest("#quoting, dialog")?.id;
  return [form.getAttribute("action"), box, values.get("reply_to"), values.get("edit")].join(" ");
}

/** @param {string} key @param {Words} words @returns {Promise<void>} */
async function follow(key, words) {
  const find = () => fieldsIn(document).find((field) => keyOf(field) === key);
  const { action, text, start = "", since = "" } = words;
  let reply = { text, start, since, fate: "stands", unchecked: false };
  if (action.startsWith("/items/")) {
    const token = document.querySelector("[data-token]")?.getAttribute("data-token") ?? "";
    const body = new URLSearchParams({ token, text, start, since, shown: find() ? "yes" : "" });
    reply = await (await fetch(action.replace(/\w+$/, "unsent"), { method: "POST", body })).json();
  }
  if (kept.get(key) !== words || words.isSent || reply.fate === "waits") return;
  const isCleaned = reply.text.trim() !== text.trim();
  if (words.text !== text && (isCleaned || reply.fate === "merged")) return follow(key, words);
  Object.assign(words, { start: reply.start, since: reply.since }, isCleaned && { text: reply.text });
  if (reply.unchecked) words.isUnchecked = true;
  if (reply.fate === "ended") {
    kept.delete(key);
    if (reply.text) say("The page of your unsent comment was moved or erased. Your words are under Drafts.");
  }
  save();
  const field = find();
  // The new wording of a comment that is gone must not return.
  if (!field) return key.endsWith(" ") && kept.has(key) ? moveBelow(key, words) : undefined;
  if (words.isUnchecked) warnOfErasure(field);
  const isShown = field.value !== field.defaultValue;
  field.autocomplete = "off";
  if (field.value !== words.text) field.value = words.text;
  // The text beside the field, and its undo, may have the erased words too. An editor reopens by itself.
  if (isShown && reply.fate === "merged" && !document.querySelector("[data-editor]")) location.reload();
  if (isShown) return;
  for (let box = field.closest("details"); box; box = box.parentElement?.closest("details") ?? null)
    box.open = true;
  field.closest("dialog")?.show();
  // Words that were sent before a reload are still the same form, which acts once.
  if (words.view) field.form.token.value = field.form.token.value.replace(/\..*/, `.${words.view}`);
  if (words.passage) field.form.dataset.passage = words.passage;
  field.form.dispatchEvent(new Event("pkn:restored"));
}

function warnOfErasure(/** @type {Field} */ { form }) {
  if (form.querySelector(".unchecked")) return;
  const textContent = "Words were erased from this page. Delete them from your comment before you send it.";
  const warning = { className: "note unchecked", role: "alert", textContent };
  form.prepend(Object.assign(document.createElement("p"), warning));
}

/** Show words whose own field the page lacks. @param {string} key @param {Words} words */
function moveBelow(key, { action, text, isUnchecked }) {
  const below = /** @type {Field | null} */ (document.querySelector("textarea#comment"));
  if (below?.form.getAttribute("action") !== action) return;
  // That field gets its own words first.
  if (!below.value && kept.has(keyOf(below))) return;
  below.value = `${below.value}\n\n${text}`.trim();
  kept.delete(key);
  keepWords(below);
  if (isUnchecked) {
    Object.assign(kept.get(keyOf(below)) ?? {}, { isUnchecked });
    save();
    warnOfErasure(below);
  }
  say("Your unsent comment is now below the page.");
}

let following = Promise.resolve();
/** Bring all kept words up to their pages, and put them into their fields. The next change repeats a failure. */
export function restoreWords() {
  following = following.then(async () => {
    if (returned && !returned.isConnected) refused.clear();
    for (const [key, words] of kept)
      if (!(words.isSent || refused.has(key))) await follow(key, words).catch(console.warn);
  });
  return following;
}

export function keepWords(/** @type {Element} */ element) {
  const field = /** @type {Field} */ (element);
  const [key, { form, value }] = [keyOf(field), field];
  // The daemon may be asleep, so the view tells from which state and time erased words count.
  const view = /** @type {HTMLElement | null} */ (document.querySelector("[data-comment-base]"));
  const { commentBase: start, since } = view?.dataset ?? {};
  const words = kept.get(key) ?? { action: form.getAttribute("action") ?? "", text: "", start, since };
  // The browser's own copy would bring erased words back.
  field.autocomplete = "off";
  if (!kept.has(key)) restoreWords();
  if (value === field.defaultValue && form !== returned) kept.delete(key);
  else kept.set(key, Object.assign(words, { text: value, passage: form.dataset.passage, isSent: false }));
  save();
}

addEventListener(
  "input",
  ({ target }) => target instanceof Element && target.matches(FIELD) && keepWords(target),
);
for (const type of ["submit", "reset"]) {
  addEventListener(type, ({ target, defaultPrevented }) => {
    if (!(target instanceof HTMLFormElement) || defaultPrevented) return;
    // The other forms beside a returned one do not carry its words.
    const carried = returned && target !== returned ? [] : refused;
    for (const key of fieldsIn(target).flatMap((field) => [keyOf(field), ...carried])) {
      if (type === "reset") kept.delete(key);
      else Object.assign(kept.get(key) ?? {}, { isSent: true, view: target.token?.value.split(".")[1] });
      save();
    }
  });
}

// A form that has acted ends in a redirect, to a view without a form error.
for (const [key, words] of kept) {
  if (words.isSent && (returned || location.pathname === words.action)) refused.add(key);
  else if (words.isSent && isNewVisit && !document.querySelector(".form-error")) kept.delete(key);
  words.isSent = false;
  save();
}
const dropping = document.querySelector("[data-drops-words]");
dropping?.addEventListener("click", () => dropping.closest("form")?.reset());
// The user may type before the scripts have loaded.
for (const field of fieldsIn(document))
  if (field.value !== field.defaultValue && !kept.has(keyOf(field))) keepWords(field);
adoptCopies((/** @type {[string, Words][]} */ comments) => {
  for (const [key, words] of comments) {
    const ownText = kept.get(key)?.text ?? "";
    // Two tabs may have written into the same field, and neither text is dropped.
    if (!ownText.includes(words.text))
      kept.set(key, { ...words, text: `${ownText}\n\n${words.text}`.trim(), isSent: false });
  }
  save();
  restoreWords();
  const [, unseen] = comments.find(([key]) => !fieldsIn(document).some((one) => keyOf(one) === key)) ?? [];
  if (!unseen) return;
  const link = { href: unseen.action.replace(/\/\w+$/, "#comments"), textContent: "Open its page" };
  say("A comment was not sent. ", Object.assign(document.createElement("a"), link));
}).catch(console.warn);
onView(restoreWords);
document.addEventListener("pkn:changed", restoreWords);
