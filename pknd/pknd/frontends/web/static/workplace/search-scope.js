// Saves the choice of where to search as soon as it is made, without leaving the view.
import { onView } from "./view.js";

/** Sends the form of the button that serves without scripts. If that fails, the button is shown instead. */
async function save(/** @type {HTMLButtonElement} */ button, /** @type {string} */ only) {
  const body = new URLSearchParams({ token: button.value, only });
  const answer = await fetch("/search/scope", { method: "POST", body, redirect: "manual" }).catch(() => null);
  button.hidden = answer?.type === "opaqueredirect";
}

onView((signal) => {
  const choice = document.querySelector("select[data-scope]");
  const button = document.querySelector("#keep-scope");
  if (!(choice instanceof HTMLSelectElement && button instanceof HTMLButtonElement)) return;
  let saved = Promise.resolve();
  let unsavedCount = 0;
  const onChange = () => {
    const only = choice.value;
    unsavedCount++;
    saved = saved.then(() => save(button, only)).finally(() => unsavedCount--);
  };
  // A search waits for the setting, since its address alone cannot widen it.
  const onSubmit = (/** @type {SubmitEvent} */ event) => {
    if (unsavedCount === 0) return;
    event.preventDefault();
    saved.then(() => choice.form?.requestSubmit(event.submitter));
  };
  // Capturing, so that this comes before the listener that sends the form.
  choice.addEventListener("change", onChange, { signal, capture: true });
  choice.form?.addEventListener("submit", onSubmit, { signal });
});
