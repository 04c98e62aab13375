// Ticked names are one choice of the field `to`. A tick selects that choice, and any other clears the ticks.

/** @param {HTMLFormElement} form */
const ticksIn = (form) => /** @type {HTMLInputElement[]} */ ([...form.querySelectorAll("[name=to_person]")]);

/** Give the choice the keys and the names of the ticked people. @param {HTMLFormElement} form */
export function describeTicked(form) {
  const choice = /** @type {HTMLInputElement | HTMLOptionElement | null} */ (
    form.querySelector("[data-ticked]")
  );
  if (!choice) return;
  const ticked = ticksIn(form).filter((tick) => tick.checked);
  const most = Number(form.querySelector("[data-most]")?.getAttribute("data-most"));
  for (const tick of ticksIn(form)) tick.disabled = !tick.checked && ticked.length >= most;
  const names = ticked.map((tick) => tick.parentElement?.textContent?.trim() ?? "");
  const list = new Intl.ListFormat("en-GB");
  choice.value = ticked.map((tick) => tick.value).join(", ") || ",";
  choice.dataset.says = names.length ? `Only ${list.format(["you", ...names])} can read` : "Who can read?";
  choice.dataset.does = names.length ? `Send to ${list.format(names)}` : "Send";
  choice.dataset.for = names.length ? `for ${list.format(names)}` : "";
}

/** @param {Event} event */
function keepInStep({ target }) {
  if (!(target instanceof HTMLInputElement || target instanceof HTMLSelectElement) || !target.form) return;
  const choice = target.form.querySelector("[data-ticked]");
  if (!choice || !["to", "to_person"].includes(target.name)) return;
  if (target.name === "to_person") {
    if (choice instanceof HTMLInputElement) choice.checked = true;
    if (choice instanceof HTMLOptionElement) choice.selected = true;
  } else if (!choice.matches(":checked")) {
    for (const tick of ticksIn(target.form)) tick.checked = false;
  }
  describeTicked(target.form);
}

// This captures, since the form's own listeners read the field.
document.addEventListener("input", keepInStep, true);
