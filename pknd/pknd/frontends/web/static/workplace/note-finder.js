// Lists the user's notes that have the typed words, to answer a question with one.

let latest = 0;

/** @param {HTMLFormElement} form */
async function listNotes(form) {
  const turn = ++latest;
  const query = new URLSearchParams({ q: String(new FormData(form).get("q")), part: "notes" });
  const rows = await fetch(`${form.action}?${query}`)
    .then((answer) => (answer.ok ? answer.text() : null))
    .catch(() => null);
  const list = form.querySelector("ul");
  if (turn !== latest || !list) return;
  if (rows === null) list.textContent = "pkn sends no notes just now.";
  else list.innerHTML = rows;
}

document.addEventListener("input", ({ target }) => {
  if (target instanceof HTMLInputElement && target.form?.id === "note-finder") listNotes(target.form);
});
// This event does not bubble.
document.addEventListener(
  "toggle",
  ({ target }) => {
    if (!(target instanceof HTMLDetailsElement && target.open)) return;
    const form = target.querySelector(":scope > #note-finder");
    if (!(form instanceof HTMLFormElement)) return;
    form.querySelector("input")?.focus();
    listNotes(form);
  },
  true,
);
