// @ts-nocheck
// Keep a form as a draft while it is filled, and bring it back.
// A draft includes the versions that it began with, so the daemon merges it with what others wrote since.
import * as drafts from "./drafts.js";
import { action, element, showState } from "./tools.js";

const NOT_KEPT = ["", "token", "draft", "item", "files", "kept", "widen", "secret", "editor", "head"];
const isChoice = (field) => field.type === "radio" || field.type === "checkbox";
const fieldsOf = (form) => [...form.querySelectorAll("input, textarea, select")].filter((one) => !NOT_KEPT.includes(one.name));
const valuesOf = (form) => fieldsOf(form).filter((one) => !isChoice(one) || one.checked).map((one) => [one.name, one.value]);
const wordsOf = (form) => JSON.stringify(["title", "text", "tags"].map((name) => form.elements[name]?.value));

function fill(form, values) {
  for (const field of fieldsOf(form)) {
    const given = values.filter(([name]) => name === field.name).map(([, value]) => value);
    if (isChoice(field)) field.checked = given.includes(field.value);
    else if (given.length) field.value = given[0];
  }
}

function addressOf(id, path = location.pathname + location.search) {
  const address = new URL(path, location);
  address.searchParams.set("draft", id);
  return address;
}

function linkTo(draft, path) {
  const { title, text } = Object.fromEntries(draft.values);
  return element("a", { href: addressOf(draft.id, path) }, (title || text).trim().slice(0, 40) || "Untitled");
}

export function discard(form) {
  form.dispatchEvent(new Event("discard"));
  drafts.forget(form.elements.draft.value).finally(() => location.replace(addressOf(drafts.newId())));
}

// Fill a fresh form with its draft, and offer the other drafts of this place.
function resume(form, place) {
  const note = form.querySelector("[data-draft]");
  const own = drafts.all().filter((one) => one.place === place);
  // Write also offers the drafts of edits: their item may be gone, or have another address.
  const home = form.dataset.editor;
  const edits = form.elements.base ? [] : drafts.all().filter((one) => one.place.startsWith(`${home}/items/`));
  const asked = history.state?.draft ?? new URLSearchParams(location.search).get("draft");
  const draft = asked ? [...own, ...edits].find((one) => one.id === asked) : own.find((one) => !location.search || one.search === location.search);
  if (draft) {
    const base = form.elements.base?.value;
    fill(form, draft.values);
    const time = new Date(draft.time).toLocaleString("en-GB", { dateStyle: "long", timeStyle: "short" });
    const since = base === form.elements.base?.value ? "" : " The text was changed meanwhile; those changes are kept when you publish.";
    const anew = element("a", { href: addressOf(drafts.newId()) }, "Keep it for later");
    note.append(element("p", {}, element("span", {}, `This is your draft of ${time}.${since}`), anew, action("Discard it", () => discard(form))));
    note.lastChild.dataset.resumed = "";
  }
  const links = own.filter((one) => one !== draft).map((one) => linkTo(one));
  if (links.length) note.append(element("p", {}, draft ? "Other drafts:" : "Drafts:", ...links));
  const rows = edits.filter((one) => one !== draft).map((one) =>
    element("p", {}, linkTo(one, one.place.slice(home.length)), element("a", { href: addressOf(one.id) }, "Make it a new text")),
  );
  if (rows.length) note.append(element("details", {}, element("summary", {}, "Unfinished edits"), ...rows));
  return draft;
}

// Resolves to what the form begins with: a "draft", the "page", or the page "apart" from the drafts.
export async function autosave(form, attachments) {
  // Two homes may use one port in turn.
  const place = form.dataset.editor + location.pathname;
  const id = form.elements.draft;
  const returned = "returned" in form.dataset;
  const untouched = returned ? null : wordsOf(form);
  const stored = new Set();
  let draft = null;
  let loading = [];
  let safe = false;
  let leaving = false;
  let discarded = false;
  const isChanged = () => wordsOf(form) !== untouched || attachments.all.length > 0 || loading.length > 0;
  const isOurs = () => JSON.stringify(drafts.read(id.value)?.values) === JSON.stringify(draft?.values);

  async function save() {
    if (discarded) return;
    safe = leaving = false;
    try {
      // Another tab has gone on with this draft: both texts are kept.
      if (!id.value || !isOurs()) {
        id.value = drafts.newId();
        stored.clear();
      }
      // The daemon keeps a shared draft. A copy would linger here after a colleague has published it.
      if (!isChanged() || "shared" in form.dataset) {
        draft = null;
        safe = true;
        showState(isChanged() ? "Saved" : "");
        return await drafts.forget(id.value);
      }
      if (history.state?.draft !== id.value) history.replaceState({ draft: id.value }, "");
      const files = [...loading, ...attachments.all.map(({ id, chosen, file }) => ({ id, chosen, name: file.name }))];
      const next = { id: id.value, place, search: draft?.search ?? location.search, time: Date.now(), values: valuesOf(form), files };
      drafts.write(next);
      draft = next;
      for (const one of attachments.all.filter((one) => !stored.has(one.id))) {
        showState("Saving…");
        await one.copied;
        if (draft !== next) return;
        await (one.writing ??= drafts.writeFile(one.id, one.file).finally(() => delete one.writing));
        stored.add(one.id);
      }
      if (draft !== next) return;
      safe = true;
      showState("Saved");
    } catch {
      showState("Not saved", "This browser cannot keep the draft. Leave the tab open until you publish.");
    }
  }

  // The browser's own memory of the form would put an old text on a newer version.
  form.autocomplete = "off";
  form.addEventListener("input", save);
  form.addEventListener("submit", (event) => (loading.length ? event.preventDefault() : (leaving = true)));
  form.addEventListener("discard", () => (leaving = discarded = true));
  addEventListener("beforeunload", (event) => {
    if (!leaving && isChanged() && !(safe && isOurs())) event.preventDefault();
  });

  draft = returned ? drafts.read(id.value) : resume(form, place);
  if (!draft) return returned ? "draft" : new URLSearchParams(location.search).has("draft") ? "apart" : "page";
  id.value = draft.id;
  loading = draft.files;
  const files = await Promise.all(loading.map(async (one) => ({ ...one, file: await drafts.readFile(one.id).catch(() => null) })));
  const lost = files.filter((one) => !one.file).map((one) => one.name);
  if (lost.length && !returned) attachments.say(`The browser has not kept ${lost.join(", ")}. Choose it again.`);
  for (const one of files) stored.add(one.id);
  loading = [];
  attachments.restore(files.filter((one) => one.file));
  return "draft";
}
