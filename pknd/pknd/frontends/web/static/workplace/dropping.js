// Send dropped or chosen files to an import, and follow its progress. The daemon then shows a plan.
import { clear, show } from "./toast.js";

/** @typedef {[path: string, file: File]} Named */

const POLL_MS = 300;
/** A repository's history is never imported, and may be larger than all else. */
const HISTORY = ".git";
let isSending = false;
let isOwnDrag = false;
/** @type {Element | undefined} */
let marked;

/** @param {string} words */
function fail(words) {
  show(words);
  isSending = false;
  addEventListener("pointerdown", () => isSending || clear(), { once: true });
}

/**
 * Find the element that takes files at a place, and the address of its import.
 * @param {EventTarget | null} target
 * @returns {[Element, string] | undefined}
 */
function placeAt(target) {
  if (!(target instanceof Element)) return;
  const tree = target.closest("[data-tree]");
  const row = target.closest("[data-key]");
  if (tree) {
    if (!tree.matches("[data-writable]")) return;
    const query = new URLSearchParams(tree.getAttribute("data-tree") ?? "");
    const around = target.closest("[data-rows]")?.getAttribute("data-rows");
    query.set("path", row?.getAttribute("data-folder") ?? around ?? "/");
    if (row?.matches('[data-kind="file"]')) query.set("item", row.getAttribute("data-key") ?? "");
    if (row || tree.closest("#places")) return [row ?? tree, `/import?${query}`];
  }
  // A view that offers an import takes files anywhere.
  const main = target.closest("main");
  const offer = main && (main.querySelector("[data-import]") ?? document.querySelector(".bar [data-import]"));
  return offer ? [offer.matches(".drop") ? offer : main, offer.getAttribute("data-import") ?? ""] : undefined;
}

/**
 * @param {FileSystemEntry} entry
 * @returns {AsyncGenerator<Named>}
 */
async function* filesIn(entry) {
  if (entry.isFile) {
    const file = /** @type {FileSystemFileEntry} */ (entry);
    yield [entry.fullPath.slice(1), await new Promise((done, failed) => file.file(done, failed))];
  } else if (entry.name !== HISTORY) {
    const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
    // Each call gives only some of the entries.
    for (;;) {
      /** @type {FileSystemEntry[]} */
      const some = await new Promise((done, failed) => reader.readEntries(done, failed));
      if (!some.length) return;
      for (const one of some) yield* filesIn(one);
    }
  }
}

/**
 * @param {string} address
 * @param {Named[]} files
 */
function send(address, files) {
  const body = new FormData();
  body.set("token", document.querySelector("#places")?.getAttribute("data-token") ?? "");
  for (const [path, file] of files) body.append("files", file, path);
  // Unlike fetch, this tells how much is sent.
  const request = new XMLHttpRequest();
  request.open("POST", address);
  request.responseType = "document";
  request.upload.onprogress = ({ loaded, total }) => {
    show(`Reading the files: ${Math.floor((100 * loaded) / (total || 1))} %`);
  };
  request.onerror = () => fail("The files did not arrive. Check that pkn runs and that they can be read.");
  request.onload = () => {
    if (request.status !== 200) {
      const said = [
        ...(request.responseXML?.querySelectorAll("main :is(h1, h1 + .lead:not(:last-child))") ?? []),
      ];
      return fail(said.map((one) => one.textContent).join(" ") || "pkn did not take the files.");
    }
    isSending = false;
    clear();
    location.assign(request.responseURL);
  };
  isSending = true;
  request.send(body);
}

/** @param {Element} [element] */
function mark(element) {
  marked?.removeAttribute("data-files-over");
  marked = element;
  marked?.setAttribute("data-files-over", "");
}

/**
 * A picture that is dragged within the page counts as a file too. The editor takes files by itself.
 * @param {DragEvent} event
 */
const bringsFiles = (event) =>
  !isOwnDrag &&
  event.dataTransfer?.types.includes("Files") &&
  !(event.target instanceof Element && event.target.closest("#editor, [type=file]:not([data-uploads] *)"));

document.addEventListener("dragstart", () => {
  isOwnDrag = true;
});
document.addEventListener("dragend", () => {
  isOwnDrag = false;
});
document.addEventListener("dragleave", () => mark());
document.addEventListener("dragover", (event) => {
  if (!(bringsFiles(event) && event.dataTransfer) || event.defaultPrevented) return;
  // Otherwise the browser would leave the page to show the file.
  event.preventDefault();
  mark(isSending ? undefined : placeAt(event.target)?.[0]);
  event.dataTransfer.dropEffect = marked ? "copy" : "none";
});
document.addEventListener("drop", async (event) => {
  mark();
  const place = bringsFiles(event) && !isSending && placeAt(event.target);
  if (!place) return;
  event.preventDefault();
  // The items are gone after the first wait.
  const items = [...(event.dataTransfer?.items ?? [])].map(
    (one) => one.webkitGetAsEntry() ?? one.getAsFile(),
  );
  /** @type {Named[]} */
  const files = [];
  isSending = true;
  show("Reading the files…");
  try {
    for (const item of items) {
      if (item instanceof File) files.push([item.name, item]);
      else if (item) for await (const one of filesIn(item)) files.push(one);
    }
  } catch {
    return fail("The browser cannot read all of these files. Drop them as a zip.");
  }
  send(place[1], files);
});

document.addEventListener("change", ({ target }) => {
  if (!(target instanceof HTMLInputElement && target.form?.matches("[data-uploads]")) || isSending) return;
  /** @type {Named[]} */
  const files = [...(target.files ?? [])].map((file) => [file.webkitRelativePath || file.name, file]);
  const wanted = files.filter(([path]) => !path.split("/").includes(HISTORY));
  if (wanted.length) send(target.form.action, wanted);
  target.value = "";
});

async function follow() {
  const answer = await fetch(location.href).catch(() => null);
  const view = new DOMParser().parseFromString((await answer?.text()) ?? "", "text/html");
  const fresh = view.querySelector("#progress");
  if (!fresh) return location.reload();
  document.querySelector("#progress")?.replaceWith(fresh);
  setTimeout(follow, POLL_MS);
}
if (document.querySelector("#progress")) follow();
