// The preview follows the text: beside it on wide screens, in its place on narrow ones.
import { element } from "./tools.js";

const PENDING = "/pending/"; // a file that is no item yet
const PAUSE_MS = 200;

export function preview(field, attachments) {
  const { form } = field;
  const shown = document.querySelector("[data-shown]");
  const pane = shown.closest(".preview");
  const toggle = form.querySelector("[data-toggle]");
  const wide = matchMedia("(min-width: 76rem)");
  let waiting = 0;
  let asking = false;
  let last = "";

  function withFiles(fragment) {
    for (const picture of fragment.querySelectorAll(`img[src^="${PENDING}"]`)) {
      const name = decodeURIComponent(picture.getAttribute("src").split("/")[2]);
      const one = attachments.all.find(({ file }) => file.name === name);
      if (one?.file.type.startsWith("image/")) picture.src = one.url ??= URL.createObjectURL(one.file);
      else if (one) picture.replaceWith(name);
    }
    for (const link of fragment.querySelectorAll(`a[href^="${PENDING}"]`)) link.href = "#files";
    for (const link of fragment.querySelectorAll('a[href]:not([href^="#"])')) link.target = "_blank";
    return fragment;
  }

  // One request at a time; what is typed meanwhile makes the next one.
  async function show() {
    const body = new URLSearchParams([...new FormData(form)].filter(([, value]) => typeof value === "string"));
    body.set("attached", attachments.all.map(({ file }) => file.name).join("\n"));
    if (asking || pane.hidden || String(body) === last) return;
    asking = true;
    last = String(body);
    const innerHTML = await fetch("/preview", { method: "POST", body }).then((answer) => answer.ok && answer.text()).catch(() => "");
    const open = [...shown.querySelectorAll("details")].map((one) => one.open);
    // Nothing in a template is loaded yet.
    if (innerHTML) shown.replaceChildren(withFiles(element("template", { innerHTML }).content));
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
    toggle.hidden = wide.matches;
    toggle.ariaPressed = field.hidden = inPlace;
    pane.hidden = !(inPlace || wide.matches);
    (inPlace ? field : form).after(pane);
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
  arrange(false);
}
