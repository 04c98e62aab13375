// Drag a page or folder to another position or into a folder. A key is an item's id, or a path that ends in "/".
const form = document.querySelector("#drag");
const isFolder = (key) => key.endsWith("/");
let dragged = null;
let marked = null;

function mark(row, side) {
  if (marked) delete marked.dataset.drop;
  marked = side ? row : null;
  if (marked) marked.dataset.drop = side;
}

function sideOf(row, y) {
  const { key } = row.dataset;
  if (key === dragged || (isFolder(dragged) && key.startsWith(dragged))) return null;
  if (key === "/") return "into";
  const { top, height } = row.getBoundingClientRect();
  const part = (y - top) / height;
  if (!isFolder(key)) return part < 0.5 ? "before" : "after";
  // The contents of an open folder follow its row, so a line below the row would mislead.
  return part < 0.25 ? "before" : part > 0.75 && !row.matches(".open") ? "after" : "into";
}

function send(key, side) {
  const address = new URL(form.action);
  address.searchParams.set(isFolder(dragged) ? "path" : "item", dragged);
  const into = isFolder(dragged) ? key + dragged.split("/").at(-2) : key;
  const [name, value] = side === "into" ? ["folder", into] : ["position", `${side}:${key}`];
  const sent = Object.assign(form.cloneNode(true), { id: "", action: address });
  sent.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
  document.body.append(sent);
  sent.submit();
}

const rowOf = (event) => event.target.closest?.(":is(.tree, .listing) [data-key]");

document.addEventListener("dragstart", (event) => {
  const key = rowOf(event)?.dataset.key;
  dragged = key === "/" ? null : key;
});
for (const type of ["dragenter", "dragover"]) {
  document.addEventListener(type, (event) => {
    const row = dragged && rowOf(event);
    mark(row, row && sideOf(row, event.clientY));
    if (marked) event.preventDefault();
  });
}
document.addEventListener("drop", (event) => {
  if (!marked) return;
  event.preventDefault();
  send(marked.dataset.key, marked.dataset.drop);
});
document.addEventListener("dragend", () => {
  dragged = null;
  mark(null);
});
