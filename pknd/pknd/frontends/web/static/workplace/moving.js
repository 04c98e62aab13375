// Move a page or folder within its tree, by dragging or by keys. A key is a page's id, or a path that ends in "/".
import { say, showIfSlow } from "./toast.js";
import { folderOf, isMoving, unfold } from "./tree.js";

/** @typedef {"before" | "after" | "into"} Side */

const UNFOLD_MS = 700;
let unfoldTimer = 0;
/** @type {HTMLElement | null} */
let dragged = null;
/** @type {HTMLElement | null} */
let marked = null;

/** @param {HTMLElement} row */
const keyOf = (row) => row.dataset.key ?? "";
/** @param {HTMLElement} row */
const isFolder = (row) => keyOf(row).endsWith("/");
/** @param {HTMLElement} row */
const treeOf = (row) => row.closest("[data-tree]")?.getAttribute("data-tree") ?? "";
/** @param {HTMLElement} row */
const nameOf = (row) => `“${row.querySelector("span[dir]")?.textContent}”`;

/**
 * Find the row at an element, if the user may change its tree.
 * @param {EventTarget | null | undefined} target
 */
function rowAt(target) {
  const row = target instanceof Element ? target.closest("[data-key]") : null;
  return row instanceof HTMLElement && row.closest("[data-tree]")?.matches("[data-writable]") ? row : null;
}

/**
 * Replace the parts of this view that show the tree. The text stays, since the user may be writing in it.
 * @param {string} address
 */
async function refresh(address) {
  const answer = await fetch(address);
  const view = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (address !== location.href) return;
  for (const part of answer.ok ? ["#places", ".bar > .path", "#pages"] : ["#places"]) {
    const fresh = view.querySelector(part);
    if (fresh) document.querySelector(part)?.replaceWith(fresh);
  }
}

/**
 * @param {HTMLElement} row
 * @param {Side} side
 * @param {HTMLElement} target
 */
async function move(row, side, target) {
  if (isMoving()) return;
  document.documentElement.setAttribute("data-moving", "");
  const [key, tree] = [keyOf(row), treeOf(row)];
  const query = new URLSearchParams(tree);
  query.set(isFolder(row) ? "path" : "item", key);
  const token = document.querySelector("#places")?.getAttribute("data-token") ?? "";
  const body = new URLSearchParams({ token, viewed: location.pathname + location.search });
  if (side === "into") body.set("folder", keyOf(target) + (isFolder(row) ? key.split("/").at(-2) : ""));
  else body.set("position", `${side}:${keyOf(target)}`);
  showIfSlow(`Moving ${nameOf(row)}…`);
  try {
    const answer = await fetch(`/move?${query}`, { method: "POST", body });
    /** @type {{ to?: string, onward?: string, warnings: string[] }} */
    const { to, onward, warnings } = await answer.json();
    const folder = side === "into" && answer.ok && folderOf(target);
    if (folder) await unfold(folder, true);
    if (onward) return location.assign(onward);
    await refresh(location.href);
    say(warnings.join(" ") || `Moved ${nameOf(row)} ${side} ${nameOf(target)}.`);
    const moved = CSS.escape(isFolder(row) && to ? `${to}/` : key);
    const part = row.closest("#pages") ? "#pages" : "#places";
    const rows = [...document.querySelectorAll(`${part} [data-key="${moved}"]`)].map(rowAt);
    rows.find((one) => one && treeOf(one) === tree)?.focus();
  } catch {
    say("pkn gave no answer. Load this page again to see whether it has moved.");
  } finally {
    document.documentElement.removeAttribute("data-moving");
  }
}

/**
 * Choose where a row would land. Another tree has other readers, so it takes no drop.
 * @param {HTMLElement} row
 * @param {HTMLElement} target
 * @param {number} y
 * @returns {Side | null}
 */
function sideOf(row, target, y) {
  const key = keyOf(target);
  if (treeOf(row) !== treeOf(target) || key === keyOf(row) || (isFolder(row) && key.startsWith(keyOf(row))))
    return null;
  if (key === "/") return "into";
  const { top, height } = target.getBoundingClientRect();
  const part = (y - top) / height;
  if (!isFolder(target)) return part < 0.5 ? "before" : "after";
  // The contents of an open folder follow its row, so a line below the row would mislead.
  return part < 0.25 ? "before" : part > 0.75 && !folderOf(target)?.open ? "after" : "into";
}

/**
 * @param {HTMLElement | null} row
 * @param {Side | null} side
 */
function mark(row, side) {
  if (row === marked && side === row?.dataset.drop) return;
  clearTimeout(unfoldTimer);
  marked?.removeAttribute("data-drop");
  marked = side && row;
  if (!(marked && side)) return;
  marked.dataset.drop = side;
  const folder = folderOf(marked);
  if (side === "into" && folder && !folder.open) {
    unfoldTimer = window.setTimeout(() => folder.querySelector("summary")?.click(), UNFOLD_MS);
  }
}

document.addEventListener("dragstart", (event) => {
  const row = rowAt(event.target);
  dragged = row && keyOf(row) !== "/" ? row : null;
  dragged?.setAttribute("data-dragged", "");
});
/** @param {DragEvent} event */
function hover(event) {
  if (!dragged) return;
  const target = rowAt(event.target);
  mark(target, target && sideOf(dragged, target, event.clientY));
  if (marked) event.preventDefault();
}
document.addEventListener("dragenter", hover);
document.addEventListener("dragover", hover);
document.addEventListener("drop", (event) => {
  if (!(dragged && marked)) return;
  event.preventDefault();
  move(dragged, /** @type {Side} */ (marked.dataset.drop), marked);
});
document.addEventListener("dragend", () => {
  dragged?.removeAttribute("data-dragged");
  dragged = null;
  mark(null, null);
});

document.addEventListener("keydown", (event) => {
  const row = (event.ctrlKey || event.metaKey) && event.shiftKey && rowAt(event.target);
  if (!row || keyOf(row) === "/" || !event.key.startsWith("Arrow")) return;
  event.preventDefault();
  const above = rowAt(row.parentElement?.previousElementSibling?.firstElementChild);
  const below = rowAt(row.parentElement?.nextElementSibling?.firstElementChild);
  const parent = rowAt(row.closest("details")?.previousElementSibling);
  if (event.key === "ArrowUp" && above) move(row, "before", above);
  else if (event.key === "ArrowDown" && below) move(row, "after", below);
  else if (event.key === "ArrowRight" && above && isFolder(above)) move(row, "into", above);
  else if (event.key === "ArrowLeft" && parent && keyOf(parent) !== "/") move(row, "after", parent);
  else say(`${nameOf(row)} cannot move that way.`);
});
