// What scripts add to the editor. Without them its form still previews, attaches and publishes.
import { Attachments } from "./attachments.js";
import { Autosave } from "./autosave.js";
import { ending } from "./ending.js";
import { folder } from "./folder.js";
import { formatting } from "./formatting.js";
import { Margin } from "./margin.js";
import { preview, warnings } from "./preview.js";
import { readers } from "./readers.js";
import { switching } from "./switching.js";
import { Threads } from "./threads.js";
import { Together } from "./together.js";
import { composes } from "./tools.js";

const form = document.querySelector("[data-editor]");
const { text, title } = form.elements;
const attachments = new Attachments(text);

text.setSelectionRange(text.value.length, text.value.length);
formatting(text, form.querySelector("[role=toolbar]"));
const autosave = new Autosave(form, attachments);
preview(text, attachments);
warnings(form, attachments);
readers(form);
folder(form);
const margin = new Margin(form, attachments);
const commenting = document.querySelector("#commenting");
const threads = commenting && new Threads(form, margin, commenting);
let together = null;
ending(form, autosave, () => together, threads);
// The visual editor shows the pictures of a draft, so it waits for them.
autosave.ready.catch(reportError).then(() => {
  together = form.elements.head ? new Together(form, attachments, autosave) : null;
  switching(form, attachments, together);
});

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
