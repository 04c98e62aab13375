// A button with `data-names-readers` says for whom its form publishes.
import { describeTicked } from "./named-readers.js";
import { onView } from "./view.js";

/** Time to tick a further name before the plan is made again. */
const TICKING_MS = 1500;

onView((signal) => {
  for (const button of document.querySelectorAll("button[data-names-readers]")) {
    const form = button.closest("form");
    const choice = form?.querySelector("select[name=to]");
    if (!(form && choice instanceof HTMLSelectElement)) continue;
    const act = button.textContent;
    const name = () => {
      button.textContent = `${act} ${choice.selectedOptions[0]?.dataset.for ?? ""}`.trim();
    };
    form.addEventListener("change", name);
    describeTicked(form);
    name();
  }
  // An import's plan and its button are for certain readers, so other readers get a new plan at once.
  const replan = document.querySelector("button[data-replans]");
  if (!(replan instanceof HTMLButtonElement)) return;
  let timer = 0;
  signal.addEventListener("abort", () => clearTimeout(timer));
  replan.form?.querySelector("[name=documents]")?.addEventListener("change", () => replan.click());
  replan.form?.querySelector(".readers-choice")?.addEventListener("change", ({ target }) => {
    clearTimeout(timer);
    replan.form?.querySelector("button[value=import]")?.setAttribute("hidden", "");
    if (replan.form?.querySelector("[name=to][value=',']:checked")) return;
    const isTick = target instanceof HTMLInputElement && target.type === "checkbox";
    timer = window.setTimeout(() => replan.click(), isTick ? TICKING_MS : 0);
  });
});
