// A button with `data-names-readers` says for whom its form publishes.
import { onView } from "./view.js";

onView(() => {
  for (const button of document.querySelectorAll("button[data-names-readers]")) {
    const choice = button.closest("form")?.querySelector("select[name=to]");
    if (!(choice instanceof HTMLSelectElement)) continue;
    const act = button.textContent;
    const name = () => {
      button.textContent = `${act} ${choice.selectedOptions[0]?.dataset.for ?? ""}`.trim();
    };
    choice.addEventListener("change", name);
    name();
  }
});
