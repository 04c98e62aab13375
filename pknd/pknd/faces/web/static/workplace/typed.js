// Unsent comments outlast Back and a reload. The daemon takes erased words out before they are shown again.
import { isNewVisit, recall, store } from "./stored.js";
import { say } from "./toast.js";
import { onView } from "./view.js";

/** @typedef {{ action: string, text: string, start?: string, passage?: string, isSent?: boolean }} Words */
/** @typedef {HTMLTextAreaElement & { form: HTMLFormElement }} Field */

const FIELD = "form:not([data-editor]) [name=text]:not([type])";
/** @type {Map<string, Words>} */
const kept = new Map(recall("typed"));
const save = () => store("typed", [...kept]);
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
  const { action, text, start = "" } = words;
  let reply = { text, start, fate: "stands" };
  if (action.startsWith("/items/")) {
    const token = document.querySelector("[data-token]")?.getAttribute("data-token") ?? "";
    const body = new URLSearchParams({ token, text, start, shown: find() ? "yes" : "" });
    reply = await (await fetch(action.replace(/\w+$/, "unsent"), { method: "POST", body })).json();
  }
  if (kept.get(key) !== words || words.isSent || reply.fate === "waits") return;
  const isCleaned = reply.text.trim() !== text.trim();
  if (words.text !== text && (isCleaned || reply.fate === "merged")) return follow(key, words);
  Object.assign(words, { start: reply.start }, isCleaned && { text: reply.text });
  if (reply.fate === "ended") {
    kept.delete(key);
    if (reply.text) say("The page of your unsent comment was moved or erased. Your words are under Drafts.");
  }
  save();
  const field = find();
  if (!field) return;
  const isShown = field.value !== field.defaultValue;
  field.autocomplete = "off";
  if (field.value !== words.text) field.value = words.text;
  // The text beside the field, and its undo, may have the erased words too. An editor reopens by itself.
  if (isShown && reply.fate === "merged" && !document.querySelector("[data-editor]")) location.reload();
  if (isShown) return;
  for (let box = field.closest("details"); box; box = box.parentElement?.closest("details") ?? null)
    box.open = true;
  field.closest("dialog")?.show();
  if (words.passage) field.form.dataset.passage = words.passage;
  field.form.dispatchEvent(new Event("pkn:restored"));
}

let following = Promise.resolve();
/** Bring all kept words up to their pages, and put them into their fields. The next change repeats a failure. */
export function restoreWords() {
  following = following.then(async () => {
    for (const [key, words] of kept) if (!words.isSent) await follow(key, words).catch(console.warn);
  });
  return following;
}

export function keepWords(/** @type {Element} */ element) {
  const field = /** @type {Field} */ (element);
  const [key, { form, value }] = [keyOf(field), field];
  const words = kept.get(key) ?? { action: form.getAttribute("action") ?? "", text: "" };
  // The browser's own copy would bring erased words back.
  field.autocomplete = "off";
  if (!kept.has(key)) restoreWords();
  if (value === field.defaultValue) kept.delete(key);
  else kept.set(key, Object.assign(words, { text: value, passage: form.dataset.passage, isSent: false }));
  save();
}

addEventListener(
  "input",
  ({ target }) => target instanceof Element && target.matches(FIELD) && keepWords(target),
);
for (const type of ["submit", "reset"]) {
  addEventListener(type, ({ target, defaultPrevented }) => {
    for (const key of target instanceof Element && !defaultPrevented ? fieldsIn(target).map(keyOf) : []) {
      if (type === "reset") kept.delete(key);
      else Object.assign(kept.get(key) ?? {}, { isSent: true });
      save();
    }
  });
}

// Sent words stay if their form has ended on a page of errors, which has no field for them.
for (const [key, words] of kept) {
  const hasFailed = location.pathname === words.action && !document.querySelector("[name=text]");
  if (words.isSent && isNewVisit && !hasFailed) kept.delete(key);
  words.isSent = false;
  save();
}
// The user may type before the scripts have loaded.
for (const field of fieldsIn(document))
  if (field.value !== field.defaultValue && !kept.has(keyOf(field))) keepWords(field);
onView(restoreWords);
document.addEventListener("pkn:changed", restoreWords);
