// The choice of readers for a new text. It folds up, and its button and the one that publishes name the readers.

export function readers(form) {
  const choice = form.querySelector("#readers");
  if (!choice) return;
  const name = () => {
    const chosen = choice.querySelector(":checked");
    choice.open ||= !chosen;
    if (!chosen) return;
    choice.querySelector("[data-readers]").textContent = chosen.dataset.says;
    document.querySelector("[data-publish]").textContent = chosen.dataset.does;
  };
  choice.open = false;
  choice.classList.add("more");
  choice.addEventListener("change", name);
  // Arrow keys click too, with no pointer.
  choice.querySelector("fieldset").addEventListener("click", ({ detail }) => detail && setTimeout(() => (choice.open = !choice.querySelector(":checked"))));
  choice.addEventListener("invalid", name, true);
  name();
}
