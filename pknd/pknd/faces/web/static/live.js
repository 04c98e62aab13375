// What scripts add: results while one types, a preview, a few keys, news that appear by themselves.
// Without this file every page reads, searches, writes and publishes all the same.
"use strict";

const PENDING = "/pending/"; // what a preview names and is no item yet
const field = document.querySelector("[data-live]");
const main = document.querySelector("main");

if (field) {
  // The page makes room for the results and comes back when the field is empty: nothing is lost, nothing jumps.
  const results = document.createElement("div");
  results.className = "text found live";
  results.hidden = true;
  const status = document.createElement("p");
  status.className = "note";
  status.setAttribute("role", "status");
  const list = document.createElement("ol");
  results.append(status, list);
  const form = field.closest(".ask");
  (form || main).after(results);
  const others = form ? [...main.querySelectorAll(".text > section, .beside")] : [main];
  if (form) results.classList.remove("text");
  const began = field.value;
  let asking = false;

  const showFor = async (words) => {
    // A space at the end is sent too: it says that the last word is whole.
    const show = words.trim().length > 1 && words.trim() !== began.trim();
    let rows = "";
    if (show) {
      // This machine answers alone: words half typed never leave it.
      const answer = await fetch(`/search?part=list&q=${encodeURIComponent(words)}`);
      rows = answer.ok ? await answer.text() : "";
    }
    if (words !== field.value.trimStart()) return showFor(field.value.trimStart());
    results.hidden = !show;
    others.forEach((part) => (part.hidden = show));
    if (!show) return;
    list.innerHTML = rows;
    status.textContent = list.children.length
      ? `${list.children.length} on this machine. Press Enter to ask the others too.`
      : "Nothing on this machine. Press Enter to ask the others.";
  };
  // Each letter asks at once. Letters typed meanwhile make one next question, so questions never pile up.
  const look = (event) => {
    if (asking || event.isComposing) return; // half a Japanese word is no word yet
    asking = true;
    showFor(field.value.trimStart()).finally(() => (asking = false));
  };
  field.addEventListener("input", look);
  field.addEventListener("compositionend", look);

  document.addEventListener("keydown", (event) => {
    const typing = event.target.matches("input, textarea, select");
    const links = [...document.querySelectorAll(".found h2 a, .says .what a:first-of-type")].filter((a) => a.offsetParent);
    const at = links.indexOf(document.activeElement);
    if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
    if (event.key === "/" && !typing) field.select();
    else if (event.key === "?" && (!typing || (event.target === field && !field.value))) document.querySelector("#keys").showModal();
    else if (event.key === "Escape" && !results.hidden) {
      field.value = began;
      field.focus();
      field.dispatchEvent(new Event("input"));
    } else if (event.key === "ArrowDown" && (event.target === field || at >= 0)) links[at + 1]?.focus();
    else if (event.key === "ArrowUp" && at >= 0) (links[at - 1] || field).focus();
    else return;
    event.preventDefault();
  });
}

// The preview follows the text.
const sheet = document.querySelector("[data-preview]");
const shown = document.querySelector("[data-shown]");
const files = document.querySelector("#files");
if (sheet && shown) {
  const token = sheet.form.elements.token.value;
  const base = sheet.form.elements.base?.value ?? "";
  let waiting = 0;
  let asked = 0;
  const show = async () => {
    const mine = ++asked;
    const answer = await fetch("/preview", { method: "POST", body: new URLSearchParams({ token, base, text: sheet.value, attached: [...(files?.files || [])].map((one) => one.name).join("\n") }) });
    if (!answer.ok || mine !== asked) return;
    const page = document.createElement("template"); // nothing in it is loaded yet
    page.innerHTML = await answer.text();
    for (const link of page.content.querySelectorAll(`a[href^="${PENDING}"]`)) link.removeAttribute("href");
    for (const picture of page.content.querySelectorAll(`img[src^="${PENDING}"]`)) {
      const name = decodeURIComponent(picture.getAttribute("src").slice(PENDING.length).replace(/\/content$/, ""));
      const file = [...(files?.files || [])].find((one) => one.name === name);
      if (file && !file.type.startsWith("image/")) picture.replaceWith(name);
      else if (file) picture.src = URL.createObjectURL(file);
      else picture.removeAttribute("src");
    }
    shown.replaceChildren(page.content);
    shown.closest(".preview").hidden = !sheet.value.trim();
  };
  sheet.addEventListener("input", () => {
    clearTimeout(waiting);
    waiting = setTimeout(show, 300);
  });
  if (sheet.value.trim()) show();
  sheet.form.querySelector("button[name=preview]")?.remove(); // its page would come back without the chosen files

  // A click on a link must not cost a text that is not published yet.
  let sent = false;
  sheet.form.addEventListener("submit", () => (sent = true));
  sheet.addEventListener("input", () => (sent = false));
  addEventListener("beforeunload", (event) => {
    if (!sent && sheet.value !== sheet.defaultValue) event.preventDefault();
  });
}

// Pictures that are dropped or pasted into the text stand where the cursor is, and travel with the form.
if (sheet && files) {
  const checkSize = () => {
    const bytes = [...files.files].reduce((sum, file) => sum + file.size, 0);
    files.setCustomValidity(bytes > Number(files.dataset.most) ? files.dataset.tooLarge : "");
    files.reportValidity();
  };
  files.addEventListener("change", checkSize);
  const put = (given, event) => {
    if (!given.length) return;
    event.preventDefault();
    const all = new DataTransfer();
    for (const file of files.files) all.items.add(file);
    for (const file of given) {
      const taken = new Set([...all.files].map((one) => one.name));
      const [, stem, suffix] = /^(.*?)(\.[^.]*)?$/.exec(file.name.replace(/[()<>[\]]/g, "") || "picture");
      let name = stem + (suffix || "");
      for (let number = 2; taken.has(name); number++) name = `${stem}-${number}${suffix || ""}`;
      all.items.add(new File([file], name, { type: file.type }));
      sheet.setRangeText(`![${stem}](<${name}>)`, sheet.selectionStart, sheet.selectionEnd, "end");
    }
    files.files = all.files;
    checkSize();
    sheet.dispatchEvent(new Event("input"));
  };
  sheet.addEventListener("drop", (event) => put(event.dataTransfer.files, event));
  sheet.addEventListener("paste", (event) => put(event.clipboardData.files, event));
}

// New things appear by themselves. A part is replaced when its digest changes, but never while it is in use.
const followed = document.querySelector("[data-events]");
if (followed) {
  const AGAIN_MS = 3000;
  let events = null;
  let waiting = 0;
  let asked = 0;
  const typedIn = (part) => [...part.querySelectorAll("textarea, input:not([type])")].some((one) => one.value !== one.defaultValue);
  const inUse = (part) =>
    typedIn(part) ||
    part.querySelector("details[open], :focus-visible") ||
    [...part.querySelectorAll("audio, video")].some((one) => one.currentTime && !one.ended);
  const take = (page) => {
    clearTimeout(waiting);
    // The page of the first day becomes another one with the first note.
    if (document.querySelector("#first") && !page.querySelector("#first") && !typedIn(main)) return location.reload();
    let left = false;
    for (const old of document.querySelectorAll("[data-part]")) {
      const fresh = page.getElementById(old.id);
      if (!fresh || fresh.dataset.part === old.dataset.part) continue;
      if (inUse(old)) left = true;
      else {
        old.dataset.part = fresh.dataset.part;
        old.innerHTML = fresh.innerHTML;
      }
    }
    if (left) waiting = setTimeout(take, AGAIN_MS, page);
  };
  const changed = async ({ data }) => {
    if (data === followed.dataset.digest) return;
    followed.dataset.digest = data;
    const mine = ++asked;
    const answer = await fetch(location.pathname);
    const text = await answer.text();
    if (answer.ok && mine === asked) take(new DOMParser().parseFromString(text, "text/html"));
  };
  // Browsers open six connections to a host. So a tab asks for one digest when inbox.js tells of a change.
  let again = false;
  const listen = () => {
    again = Boolean(events);
    if (events || document.hidden) return;
    events = new EventSource(followed.dataset.events);
    events.onmessage = events.onerror = (event) => {
      events.close();
      events = null;
      if (event.data) changed(event);
      if (again) listen();
    };
  };
  document.addEventListener("pkn:changed", listen);
  document.addEventListener("visibilitychange", listen);
  listen();
}

for (const code of navigator.clipboard ? document.querySelectorAll("[data-copy]") : []) {
  const button = Object.assign(document.createElement("button"), { className: "main after", textContent: "Copy" });
  button.addEventListener("click", () =>
    navigator.clipboard.writeText(code.textContent).then(
      () => (button.textContent = "Copied"),
      () => getSelection().selectAllChildren(code),
    ),
  );
  code.parentElement.after(button);
}
