// Copying the link to an item or a heading, and going on from a link that was clicked on another site.
import { announce } from "./workplace/announcer.js";
import { onView } from "./workplace/view.js";

onView((signal) => {
  for (const link of document.querySelectorAll("[data-onward]")) {
    link.hash = location.hash; // the server never sees the heading
    if (link.dataset.onward === "now") location.replace(link.href);
  }
  if (!document.querySelector("#link")) return;
  const COPIED_MS = 2000;
  const note = document.querySelector("#note");

  // Where the browser refuses the clipboard, the address is shown and selected.
  const copy = async (fragment) => {
    const box = document.querySelector("#link");
    const code = box.querySelector("code");
    code.textContent = box.dataset.link + fragment;
    try {
      await navigator.clipboard.writeText(code.textContent);
      box.querySelector("strong").textContent = "Copied.";
      announce("The link is copied.");
      return true;
    } catch {
      box.open = true;
      box.scrollIntoView({ block: "nearest" });
      getSelection().selectAllChildren(code);
      return false;
    }
  };

  const addButtons = () => {
    for (const heading of note.querySelectorAll(".prose :is(h1, h2, h3, h4, h5, h6)[id]")) {
      if (heading.querySelector(".copy-link")) continue;
      const button = Object.assign(document.createElement("button"), { type: "button", className: "copy-link", title: "Copy link" });
      button.setAttribute("aria-label", button.title);
      // Without a label of its own, the heading's name would end in the button's.
      heading.setAttribute("aria-label", heading.textContent);
      heading.append(button);
    }
  };
  addButtons();
  new MutationObserver(addButtons).observe(note, { childList: true }); // a new version replaces the text

  document.addEventListener("click", async ({ target }) => {
    if (target.closest("#link:not([open]) > summary")) setTimeout(copy, 0, ""); // once it has opened
    if (target.matches(".copy-link") && (await copy(`#${encodeURIComponent(target.parentElement.id)}`))) {
      target.setAttribute("aria-label", "Copied");
      setTimeout(() => target.setAttribute("aria-label", target.title), COPIED_MS);
    }
  }, { signal });
});
