// The folder of a new page, chosen from those of its readers. Without scripts the form asks for a path.
import { part } from "./tools.js";

/** @import { Form } from "./tools.js" */

/** The value of "New folder…", which is no path. */
const NEW = "//";

export function folder(/** @type {Form} */ form) {
  const choice = form.querySelector("#folder select");
  if (!(choice instanceof HTMLSelectElement)) return;
  const path = form.elements.folder;
  const name = /** @type {HTMLInputElement} */ (part(form, "#folder [data-name]"));
  let parent = path.value;

  const show = (/** @type {string[][]} */ folders) => {
    const rows = [["", "No folder"], ...folders];
    if (!rows.some(([value]) => value === path.value))
      rows.push([path.value, path.value.replaceAll("/", " / ")]);
    choice.replaceChildren(
      ...[...rows, [NEW, "New folder…"]].map(([value, label]) => new Option(label, value)),
    );
    choice.value = name.hidden ? path.value : NEW;
  };
  const load = async () => {
    const to = form.elements.to.value;
    const answer = await fetch(`/complete/folders?${new URLSearchParams({ to })}`).catch(() => null);
    const folders = answer?.ok ? await answer.json() : [];
    if (to === form.elements.to.value) show(folders);
  };
  // These come before the form's listener, which keeps the draft.
  const choose = () => {
    name.hidden = choice.value !== NEW;
    if (name.hidden) parent = choice.value;
    const outer = parent && [...choice.options].find(({ value }) => value === parent)?.text;
    name.placeholder = outer ? `Its name, within ${outer}` : "Its name";
    path.value = [parent, name.hidden ? "" : name.value.trim()].filter(Boolean).join("/");
  };
  choice.addEventListener("input", choose);
  choice.addEventListener("change", () => name.hidden || name.focus());
  name.addEventListener("input", choose);
  // Enter would publish the page.
  name.addEventListener("keydown", (event) => event.key === "Enter" && event.preventDefault());
  part(form, "#readers").addEventListener("change", load);
  path.hidden = true;
  path.ariaLabel = null;
  choice.hidden = false;
  show([]);
  load();
}
