// The trees of the sidebar: folders load when they open, arrow keys walk, the place stays in sight,
// and colleagues' changes appear.
import { onView } from "./view.js";

const BUSY_MS = 1000;
const trees = document.querySelector("#places")?.parentElement;
const sidebar = document.querySelector("#sidebar");

export const isMoving = () => document.documentElement.hasAttribute("data-moving");

/**
 * Find the arrow and the contents of a row, if it is a folder.
 * @param {Element} row
 */
export const folderOf = (row) =>
  row.nextElementSibling instanceof HTMLDetailsElement ? row.nextElementSibling : null;

/**
 * Tell the daemon that a folder is open or closed, so that the next view shows it so. Load an open one.
 * @param {HTMLDetailsElement} folder
 * @param {boolean} open
 */
export async function unfold(folder, open) {
  const list = folder.querySelector(":scope > [data-rows]");
  if (!list) return;
  const query = new URLSearchParams(folder.closest("[data-tree]")?.getAttribute("data-tree") ?? "");
  query.set("path", list.getAttribute("data-rows") ?? "/");
  if (!open) query.set("closed", "1");
  const answer = await fetch(`/tree?${query}`).catch(() => null);
  // After a failure the link to the folder's own view stays.
  if (open && answer?.ok && list.querySelector(":scope > [data-unloaded]"))
    list.innerHTML = await answer.text();
}

trees?.addEventListener("click", ({ target }) => {
  const folder = target instanceof Element ? target.closest("summary")?.parentElement : null;
  if (folder instanceof HTMLDetailsElement) unfold(folder, !folder.open);
});

trees?.addEventListener("keydown", (event) => {
  const row = event.target;
  if (event.ctrlKey || event.metaKey || event.altKey || event.shiftKey) return;
  if (!(row instanceof HTMLAnchorElement && row.matches(".entry"))) return;
  const rows = [...trees.querySelectorAll("a")].filter(
    (one) => one.matches(".entry") && one.checkVisibility(),
  );
  const at = rows.indexOf(row);
  const folder = folderOf(row);
  const opens = event.key === "ArrowRight";
  /** @type {Element | null | undefined} */
  let next = null;
  if (event.key === "ArrowDown") next = rows[at + 1];
  else if (event.key === "ArrowUp") next = rows[at - 1];
  else if (!opens && event.key !== "ArrowLeft") return;
  else if (folder && folder.open !== opens) folder.querySelector("summary")?.click();
  else next = opens ? folder && rows[at + 1] : row.closest("details")?.previousElementSibling;
  if (next instanceof HTMLElement) next.focus();
  event.preventDefault();
});

/** In a low window, the whole sidebar scrolls. */
const findScroller = () => (trees && getComputedStyle(trees).overflowY === "visible" ? sidebar : trees);

/** Scroll as in the view before, and then no farther than the current page needs. */
function showPlace() {
  const scroller = findScroller();
  // An open menu has the focus on its first control, which must stay in sight.
  if (!scroller || scroller.matches(":popover-open")) return;
  scroller.scrollTop = Number(sessionStorage.getItem("sidebar"));
  const row = scroller.querySelector("#places [aria-current]");
  if (!row) return;
  const current = row.getBoundingClientRect();
  const pinned = Number.parseFloat(getComputedStyle(row).scrollMarginTop);
  const frame = scroller.getBoundingClientRect();
  if (current.top < frame.top + pinned || current.bottom > frame.bottom) {
    // Near the lower edge, so that its folders are in sight above it.
    scroller.scrollTop += current.bottom - frame.bottom + 2 * current.height;
  }
}
onView(() => requestAnimationFrame(showPlace));
sidebar?.addEventListener("toggle", showPlace);
sidebar?.addEventListener(
  "scroll",
  () => sessionStorage.setItem("sidebar", String(findScroller()?.scrollTop)),
  { capture: true, passive: true },
);

function loadOpenFolders() {
  for (const list of document.querySelectorAll("details[open] > [data-rows]:has(> [data-unloaded])")) {
    if (list.parentElement instanceof HTMLDetailsElement && list.checkVisibility())
      unfold(list.parentElement, true);
  }
}
onView(loadOpenFolders);

/**
 * Replace the trees. What is open stays open, and the focus stays on its row.
 * @param {Element} old
 * @param {Element} fresh
 */
function replacePlaces(old, fresh) {
  /** @param {Element | null} row */
  const counterpart = (row) =>
    fresh.querySelector(`a[href="${CSS.escape(row?.getAttribute("href") ?? "")}"]`);
  for (const folder of old.querySelectorAll("details")) {
    const row = counterpart(folder.previousElementSibling);
    (row && folderOf(row))?.toggleAttribute("open", folder.open);
  }
  const active = old.contains(document.activeElement) ? document.activeElement : null;
  const row = active && counterpart(active.closest("li")?.firstElementChild ?? active);
  const focused = row && active?.matches("summary") ? folderOf(row)?.firstElementChild : row;
  old.setAttribute("data-again", fresh.getAttribute("data-again") ?? "");
  if (old.isEqualNode(fresh)) return;
  old.replaceWith(fresh);
  if (focused instanceof HTMLElement) focused.focus({ preventScroll: true });
  loadOpenFolders();
}

let asked = 0;
async function renew() {
  const old = document.querySelector("#places");
  if (!old || document.hidden) return;
  const mine = ++asked;
  const text = await fetch(old.getAttribute("data-again") ?? "").then(
    (answer) => answer.text().catch(() => ""),
    () => "",
  );
  const sidebar = new DOMParser().parseFromString(text, "text/html");
  const fresh = sidebar.querySelector("#places");
  if (!fresh || mine !== asked || !old.isConnected) return;
  document.querySelector(".sync")?.replaceChildren(...(sidebar.querySelector(".sync")?.childNodes ?? []));
  // A click or a drag would lose its row. A move ends by replacing the tree, and would undo what is done in this one.
  if (isMoving() || old.querySelector(":active, [data-drop], [data-dragged]")) setTimeout(renew, BUSY_MS);
  else replacePlaces(old, fresh);
}
document.addEventListener("pkn:view", () => asked++);
document.addEventListener("pkn:changed", (event) => {
  const stamp = event instanceof CustomEvent ? event.detail : null;
  if (!document.querySelector(`#places[data-again*="?stamp=${stamp}&"]`)) renew();
});
document.addEventListener("visibilitychange", renew);
