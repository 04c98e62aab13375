// What scripts add: results while one types, a few keys, news that appear by themselves.
// Without this file every view reads, searches, writes and publishes all the same.
import { announce, watchNews } from "./workplace/announcer.js";
import "./workplace/fields.js";
import { keepingFocus } from "./workplace/focus.js";
import "./workplace/search-scope.js";
import { onPart, onView, typedIn } from "./workplace/view.js";

const textAt = (address) => fetch(address).then((answer) => (answer.ok ? answer.text() : "")).catch(() => null);

onView((signal) => {
  const field = document.querySelector("#ask [data-live]") ?? document.querySelector("[data-live]");
  if (!field) return;
  const main = document.querySelector("main");
  // The view makes room for the results and comes back when the field is empty: nothing is lost, nothing jumps.
  const results = document.createElement("main");
  results.className = "sheet found live";
  results.hidden = true;
  const status = document.createElement("p");
  status.className = "note";
  const list = document.createElement("ol");
  list.className = "list results after";
  results.append(status, list);
  // The note on who gets a search stays below the field while the results hide the view.
  const readers = main.querySelector("#search-readers");
  const readersHome = readers?.parentElement;
  let asking = false;
  let wantsFirst = false;
  let announcing = 0;
  const TYPING_PAUSE_MS = 700;
  const menu = document.querySelector("#sidebar");
  menu?.addEventListener("toggle", (event) => event.target === menu && results.isConnected && showFor(field.value.trimStart()), { signal });
  signal.addEventListener("abort", () => {
    results.remove();
    if (field.value) field.value = "";
  });

  const showFor = async (words) => {
    // A space at the end is sent too: it says that the last word is whole.
    const show = words.trim().length > 1;
    let rows = "";
    if (show) {
      // This machine answers alone: words half typed never leave it.
      const team = new FormData(field.form).get("team");
      rows = await textAt(`/search?${new URLSearchParams({ part: "list", q: words, ...(team && { team }) })}`);
    }
    if (signal.aborted) return;
    if (words !== field.value.trimStart()) return showFor(field.value.trimStart());
    results.hidden = !show;
    if (!show) results.remove();
    // On a narrow screen, the open menu covers the view.
    else if (field.closest(":popover-open")) field.form.after(results);
    else if (results.previousSibling !== main) main.after(results);
    if (readers && main.hidden !== show) (show ? results : readersHome).prepend(readers);
    main.hidden = show;
    if (!show) return;
    list.innerHTML = rows;
    const limits = new FormData(field.form).getAll("only");
    const others = limits.includes("teams") ? "your teams" : "other computers";
    status.textContent = list.children.length
      ? `${list.children.length} on this computer. Press Enter to search ${others} too.`
      : `Nothing on this computer. Press Enter to search ${others}, or to ask people.`;
    if (limits.includes("here")) status.textContent = `${list.children.length || "Nothing"} on this computer. Enter asks no other computer.`;
    if (rows === null) status.textContent = "pkn sends no results just now.";
    clearTimeout(announcing);
    announcing = setTimeout(() => results.isConnected && announce(status.textContent), TYPING_PAUSE_MS);
    if (wantsFirst && field === document.activeElement) list.querySelector("h2 a")?.focus();
  };
  readers?.addEventListener("change", () => showFor(field.value.trimStart()), { signal });
  // Each letter asks at once. Letters typed meanwhile make one next question, so questions never pile up.
  const look = (event) => {
    wantsFirst = false;
    if (asking || event.isComposing) return; // half a Japanese word is no word yet
    asking = true;
    showFor(field.value.trimStart()).finally(() => (asking = false));
  };
  field.addEventListener("input", look, { signal });
  field.addEventListener("compositionend", look, { signal });

  document.addEventListener("keydown", (event) => {
    const typing = event.target.matches("input, textarea, select") || event.target.isContentEditable;
    if (event.target.isContentEditable && event.key !== "Escape") return; // spares a search of the long text
    const links = [...document.querySelectorAll(".found h2 a, .says a.words")].filter((a) => a.checkVisibility());
    const at = links.indexOf(document.activeElement);
    if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
    const shown = document.querySelector("#query [name=q]") ?? field; // the search page has its own
    if (event.key === "/" && !typing) {
      if (!shown.checkVisibility()) document.querySelector("#sidebar").showPopover();
      shown.select();
    } else if (event.key === "?" && (!typing || (event.target === field && !field.value))) document.querySelector("#keys").showModal();
    else if (event.key === "Escape" && !results.hidden) {
      field.value = "";
      field.focus();
      field.dispatchEvent(new Event("input"));
    } else if (event.key === "ArrowDown" && event.target === field && asking) wantsFirst = true; // the list is for earlier words
    else if (event.key === "ArrowDown" && (event.target === shown || at >= 0)) links[at + 1]?.focus();
    else if (event.key === "ArrowUp" && at >= 0) (links[at - 1] || shown).focus();
    else return;
    event.preventDefault();
  }, { signal });
});

// New things appear by themselves. A part is replaced when its digest changes, but never while it is in use.
onView((signal) => {
  const followed = document.querySelector("[data-events]");
  if (!followed) return;
  const address = location.pathname + location.search;
  const AGAIN_MS = 3000;
  let events = null;
  let waiting = 0;
  let asked = 0;
  const inUse = (part) =>
    typedIn(part).length ||
    part.querySelector(".form-error")?.checkVisibility() ||
    part.querySelector("details[open]:not(.callout, .suggestion, .same), :focus-visible:not([tabindex='-1'], [data-refocused]), :popover-open, :active, [aria-busy], [data-dragged]") ||
    [...part.querySelectorAll("audio, video")].some((one) => one.currentTime && !one.ended);
  let isFirstDay = Boolean(document.querySelector("#first"));
  // A reload would cancel the link that the user has just followed.
  if (isFirstDay) addEventListener("beforeunload", () => (isFirstDay = false), { signal });
  const announceNews = watchNews(document);
  const take = (view) => {
    clearTimeout(waiting);
    if (signal.aborted) return;
    // The view of the first day becomes another one with the first note.
    if (isFirstDay && !view.querySelector("#first") && !typedIn(document).length && !window.navigation?.transition) return location.reload();
    announceNews(view);
    let left = false;
    for (const old of document.querySelectorAll("[data-part]")) {
      const fresh = view.getElementById(old.id);
      if (!fresh || fresh.dataset.part === old.dataset.part) continue;
      if (inUse(old)) left = true;
      else {
        old.dataset.part = fresh.dataset.part;
        const open = [...old.querySelectorAll("details.callout")].map((one) => one.open);
        keepingFocus(old, () => (old.innerHTML = fresh.innerHTML));
        old.querySelectorAll("details.callout").forEach((one, index) => (one.open = open[index] ?? one.open));
        old.dispatchEvent(new Event("pkn:part", { bubbles: true }));
      }
    }
    if (left) waiting = setTimeout(take, AGAIN_MS, view);
  };
  // The item's text must leave the screen, but not the user's own words.
  const showGone = () => {
    const typed = typedIn(followed);
    if (!typed.length) return location.reload();
    const words = "This page has gone. Copy what you have typed, since it cannot be sent.";
    const notice = Object.assign(document.createElement("div"), { id: "gone", className: "away first" });
    notice.append(Object.assign(document.createElement("p"), { textContent: words }), ...typed);
    followed.replaceChildren(notice);
    for (const control of document.querySelectorAll("#actions, .readers")) control.remove();
    announce(words);
  };
  const changed = async ({ data }) => {
    if (signal.aborted || data === followed.dataset.digest) return;
    followed.dataset.digest = data;
    if (data === "gone") return showGone();
    const mine = ++asked;
    const text = await textAt(address);
    if (mine !== asked) return;
    if (text) take(new DOMParser().parseFromString(text, "text/html"));
    else followed.dataset.digest = ""; // the next event asks again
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
  document.addEventListener("pkn:changed", listen, { signal });
  document.addEventListener("visibilitychange", listen, { signal });
});

function copyOnClick(button, source) {
  button.hidden = false;
  button.addEventListener("click", () =>
    navigator.clipboard.writeText(source.textContent).then(
      () => announce((button.textContent = "Copied")),
      () => getSelection().selectAllChildren(source),
    ),
  );
}

onPart((part) => {
  for (const code of navigator.clipboard ? part.querySelectorAll("[data-copy]") : []) {
    const button = Object.assign(document.createElement("button"), { className: "after", textContent: "Copy" });
    copyOnClick(button, code);
    code.parentElement.after(button);
  }
  for (const button of navigator.clipboard ? part.querySelectorAll("[data-copies]") : []) {
    copyOnClick(button, document.getElementById(button.dataset.copies));
  }
});
