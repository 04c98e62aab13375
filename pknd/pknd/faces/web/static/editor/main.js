// What scripts add to the editor. Without them its form still previews, attaches and publishes.
import { Attachments } from "./attachments.js";
import { autosave } from "./autosave.js";
import { formatting } from "./formatting.js";
import { preview, warnings } from "./preview.js";
import { readers } from "./readers.js";
import { switching } from "./switching.js";
import { composes, showState } from "./tools.js";

const form = document.querySelector("[data-editor]");
const { text, title } = form.elements;
const attachments = new Attachments(text);

text.setSelectionRange(text.value.length, text.value.length);
formatting(text, form.querySelector("[role=toolbar]"));
const restored = autosave(form, attachments);
preview(text, attachments);
warnings(form, attachments);
readers(form);
// The visual editor shows the pictures of a draft, so it waits for them.
restored.catch((error) => (reportError(error), "draft")).then((opening) => switching(form, attachments, opening));

for (const button of form.querySelectorAll("[data-attach]")) button.addEventListener("click", () => attachments.input.click());
title?.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || composes(event)) return;
  event.preventDefault();
  if (event.ctrlKey || event.metaKey) form.requestSubmit();
  else (attachments.visual ?? text).focus();
});

// Before Safari 26.2 a field does not grow with its text.
if (title && !CSS.supports("field-sizing", "content")) {
  const fit = () => {
    title.style.height = "auto";
    title.style.height = `${title.scrollHeight}px`;
  };
  for (const type of ["input", "switched"]) form.addEventListener(type, fit);
  addEventListener("resize", fit);
}

// A double click must not publish twice.
const DOUBLE_CLICK_MS = 3000;
let sent = -Infinity;
form.addEventListener("submit", (event) => {
  if (event.timeStamp - sent < DOUBLE_CLICK_MS) event.preventDefault();
  if (event.defaultPrevented) return;
  sent = event.timeStamp;
  showState("Sending…");
});
