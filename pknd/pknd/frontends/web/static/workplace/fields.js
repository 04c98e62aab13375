// Each field for words runs the way that most of its letters do.
import { directionOf } from "./direction.js";
import { onView } from "./view.js";

const FIELDS = "textarea, input:not([type]), input[type=search]";

function direct(/** @type {EventTarget | null} */ target) {
  if (!(target instanceof HTMLElement && target.matches(FIELDS))) return;
  const direction = directionOf(/** @type {HTMLInputElement} */ (target).value);
  if (target.dir !== direction) target.dir = direction;
}

for (const type of ["input", "focusin", "pkn:restored"])
  addEventListener(type, ({ target }) => direct(target), { capture: true });
onView(() => document.querySelectorAll(FIELDS).forEach(direct));
