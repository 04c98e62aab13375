// @ts-nocheck
// The preview follows the Markdown: beside it on wide screens, in its place on narrow ones.
import { element } from "./tools.js";

const PENDING = "/pending/"; // a file that is no item yet
const PAUSE_MS = 200;
// The marks of a hidden comment that the visual editor has taken for text.
const PLAIN_MARKS = /\\%\\%|\\<!--/;
const UNHIDDEN = "Readers will see the words between %% or <!-- -->. To hide words, type / and choose “Hidden comment”.";
const LINKS = /\[\[[^[\]\n]*|\]\([^()\n]*|[@＠]\S*/g;

function fragmentOf(innerHTML, attachments) {
  // Nothing in a template is loaded yet.
  const fragment = element("template", { innerHTML }).content;
  for (const picture of fragment.querySelectorAll(`img[src^="${PENDING}"]`)) {
    const name = decodeURIComponent(picture.getAttribute("src").split("/")[2]);
    const address = attachments.pictureOf(name);
    if (address) picture.src = address;
    else if (attachments.all.some(({ file }) => file.name === name)) picture.replaceWith(element("a", { href: PENDING }, name));
  }
  for (const link of fragment.querySelectorAll(`a[href^="${PENDING}"]`)) link.href = "#files";
  for (const link of fragment.querySelectorAll('a[href]:not([href^="#"])')) link.target = "_blank";
  return fragment;
}

function requestOf(form, attachments) {
  const body = new URLSearchParams([...new FormData(form)].filter(([, value]) => typeof value === "string"));
  for (const name of ["start", "origin", "live"]) body.delete(name);
  body.set("attached", attachments.all.map(({ file }) => file.name).join("\n"));
  return body;
}

// Ask the daemon how readers will see some parts of the text. It may answer only for the first ones.
export async function rendered(form, attachments, parts) {
  const body = requestOf(form, attachments);
  body.delete("text");
  for (const part of parts) body.append("part", part);
  const answer = await fetch("/preview", { method: "POST", body });
  return (await answer.json()).map((one) => fragmentOf(one, attachments));
}

// The visual editor needs no preview, but its warnings. They change only with links, mentions and readers.
export function warnings(form, attachments) {
  const { text } = form.elements;
  const shown = form.querySelector("[data-warnings]");
  const subject = () => JSON.stringify([text.value.match(LINKS), form.elements.to?.value, form.elements.folder?.value]);
  const unhidden = element("p", { className: "warning" }, UNHIDDEN);
  let last = subject();
  form.addEventListener("input", async () => {
    if (!PLAIN_MARKS.test(text.value) || PLAIN_MARKS.test(text.defaultValue)) unhidden.remove();
    else if (!unhidden.isConnected) shown?.append(unhidden);
    if (form.dataset.mode !== "visual" || last === subject()) return;
    const asked = (last = subject());
    const body = requestOf(form, attachments);
    const innerHTML = await fetch("/preview", { method: "POST", body }).then((answer) => (answer.ok ? answer.text() : "")).catch(() => "");
    if (asked === last) shown.replaceChildren(...element("template", { innerHTML }).content.querySelectorAll(".warning"), ...(unhidden.isConnected ? [unhidden] : []));
  });
}

export function preview(field, attachments) {
  const { form } = field;
  const shown = document.querySelector("[data-shown]");
  const pane = shown.closest(".preview");
  const toggle = form.querySelector("[data-toggle]");
  const wide = matchMedia("(min-width: 76rem)");
  let waiting = 0;
  let asking = false;
  let last = "";

  // One request at a time; what is typed meanwhile makes the next one.
  async function show() {
    if (asking || pane.hidden) return;
    const body = requestOf(form, attachments);
    if (String(body) === last) return;
    asking = true;
    last = String(body);
    const innerHTML = await fetch("/preview", { method: "POST", body }).then((answer) => answer.ok && answer.text()).catch(() => "");
    const open = [...shown.querySelectorAll("details")].map((one) => one.open);
    if (innerHTML) shown.replaceChildren(fragmentOf(innerHTML, attachments));
    else shown.replaceChildren(element("p", { className: "warning" }, "pkn sends no preview just now."));
    shown.querySelectorAll("details").forEach((one, index) => (one.open ||= open[index]));
    follow();
    asking = false;
    show();
  }

  function follow() {
    if (document.activeElement !== field) return;
    pane.scrollTop = (pane.scrollHeight * field.selectionEnd) / (field.value.length || 1) - pane.clientHeight / 2;
  }

  function arrange(inPlace) {
    // Threads take the place beside the text.
    toggle.hidden = wide.matches && !form.classList.contains("has-threads");
    toggle.ariaPressed = field.hidden = inPlace;
    pane.hidden = form.dataset.mode !== "markdown" || !(inPlace || toggle.hidden);
    show();
  }

  form.querySelector("button[name=preview]").remove();
  form.addEventListener("input", () => {
    clearTimeout(waiting);
    waiting = setTimeout(show, PAUSE_MS);
  });
  field.addEventListener("click", follow);
  toggle.addEventListener("click", () => arrange(!field.hidden));
  wide.addEventListener("change", () => arrange(false));
  for (const type of ["switched", "narrowed"]) form.addEventListener(type, () => arrange(false));
}
