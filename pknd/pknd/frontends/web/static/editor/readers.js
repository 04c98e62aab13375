// The choice of readers for a new text. It folds up, and its button and the one that publishes name the readers.
import { describeTicked } from "../workplace/named-readers.js";
import { element, part } from "./tools.js";

export function readers(/** @type {HTMLFormElement} */ form) {
  const choice = form.querySelector("#readers");
  if (!(choice instanceof HTMLDetailsElement)) return;
  const name = () => {
    const chosen = choice.querySelector("[name=to]:checked");
    choice.open ||= !chosen;
    if (!(chosen instanceof HTMLElement)) return;
    part(choice, "[data-readers]").textContent = chosen.dataset.says ?? "";
    // A narrow bar has room for the verb alone. The choice above the text names the readers.
    const [verb, textContent = ""] = (chosen.dataset.does ?? "").split(/( (?:for|to) .*)/);
    part(document, "[data-publish]").replaceChildren(
      verb,
      element("span", { className: "whom", textContent }),
    );
  };
  describeTicked(form);
  choice.open = false;
  choice.classList.add("more");
  choice.addEventListener("change", name);
  // Arrow keys click too, with no pointer.
  part(choice, "fieldset").addEventListener("click", ({ detail, target }) => {
    if (
      detail &&
      !(target instanceof Element && target.closest("summary, .named-readers, label:has([data-ticked])"))
    )
      setTimeout(() => choice.toggleAttribute("open", !choice.querySelector("[name=to]:checked")));
  });
  choice.addEventListener("invalid", name, true);
  name();
}
