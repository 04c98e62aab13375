// The panels of a text's actions close like menus: by Escape, or when a click or the focus goes elsewhere.
"use strict";

{
  const opened = () => document.querySelectorAll(".actions > details[open]");
  for (const type of ["click", "focusin"]) {
    document.addEventListener(type, ({ target }) => {
      for (const action of opened()) action.open = action.contains(target);
    });
  }
  const escape = (event) => {
    if (event.key !== "Escape") return;
    for (const action of opened()) {
      action.open = false;
      action.querySelector("summary").focus();
      event.stopPropagation(); // elsewhere Escape goes back
    }
  };
  addEventListener("keydown", escape, { capture: true });
}
