// Titles after [[ and people after @, in every textarea[data-complete]. Ctrl+Enter sends its form.
import { composes, element, inCodeBlock, lineStart, replace } from "./tools.js";

// In Thai, Japanese, Chinese and Korean, no space comes before the sign.
const SOURCES = { titles: /\[\[([^[\]|]{0,100})$/, people: /(?<![/`]|(?![\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff\uac00-\ud7af])[\p{L}\p{N}])[@＠]((?:[^\s@]{1,40}(?: [^\s@]{1,40})?)?)$/u };
const popup = element("ul", { id: "completions", className: "menu", role: "listbox", ariaLabel: "Completions" });
let open = null; // { field, now, choices, at, chosen }
let asked = 0;

function typed({ value, selectionStart, selectionEnd }) {
  const line = value.slice(lineStart(value, selectionStart), selectionStart);
  for (const [source, pattern] of Object.entries(SOURCES)) {
    const found = selectionStart === selectionEnd && pattern.exec(line);
    if (found && !inCodeBlock(value, selectionStart)) return { source, q: found[1], start: selectionStart - found[0].length };
  }
  return null;
}

const same = (one, other) => JSON.stringify(one) === JSON.stringify(other);

function hide() {
  for (const name of ["aria-controls", "aria-activedescendant"]) open?.field.removeAttribute(name);
  open = null;
  popup.remove();
}

function close() {
  asked++;
  hide();
}

function select(at) {
  open.at = (at + open.choices.length) % open.choices.length;
  [...popup.children].forEach((row, index) => (row.ariaSelected = index === open.at));
  open.field.setAttribute("aria-activedescendant", popup.children[open.at].id);
}

function highlightNext(step) {
  select(open.at + step);
  open.chosen = open.choices[open.at];
}

function accept({ insert }) {
  const { field } = open;
  const now = typed(field);
  const end = field.selectionEnd;
  // Within a finished link, the rest of its title is replaced too.
  const rest = /^[^[\]\n]*\]\]/.exec(field.value.slice(end))?.[0] ?? "";
  if (now?.source === "titles") replace(field, now.start, end + rest.length, insert);
  else if (now) replace(field, now.start, end, `${insert.trimEnd()} `);
  close();
}

// A textarea does not tell where a letter is, so an unseen copy of it is measured.
function placeAt(field, index) {
  const letter = element("span", {}, field.value[index]);
  const copy = element("div", { className: "measure" }, field.value.slice(0, index), letter, field.value.slice(index + 1, index + 40));
  const style = getComputedStyle(field);
  for (const name of ["fontFamily", "fontSize", "lineHeight", "padding", "direction", "tabSize"]) copy.style[name] = style[name];
  copy.style.width = `${field.clientWidth}px`;
  document.body.append(copy);
  const box = field.getBoundingClientRect();
  const top = box.top + letter.offsetTop - field.scrollTop;
  const below = top + letter.offsetHeight;
  const fitsBelow = below + popup.offsetHeight < visualViewport.height || top < popup.offsetHeight;
  popup.style.top = `${scrollY + (fitsBelow ? below : top - popup.offsetHeight)}px`;
  popup.style.left = `${Math.max(0, Math.min(box.left + letter.offsetLeft, document.documentElement.clientWidth - popup.offsetWidth))}px`;
  copy.remove();
}

function show(field, now, choices) {
  if (!choices.length) return hide();
  // New rows would lose a click that has begun.
  if (!same(choices, open?.choices)) {
    popup.replaceChildren(...choices.map((one, index) =>
      element("li", { id: `completion-${index}`, className: "entry", role: "option", onclick: () => accept(one) }, element("bdi", {}, one.label), " ", element("small", {}, one.detail ?? "")),
    ));
  }
  // A late answer does not undo the arrow keys.
  const chosen = same(now, open?.now) ? open.chosen : null;
  open = { field, now, choices, chosen };
  if (!popup.isConnected) document.querySelector("main").append(popup);
  field.setAttribute("aria-controls", popup.id);
  select(Math.max(0, choices.findIndex((one) => same(one, chosen))));
  placeAt(field, now.start);
}

// Enter may come before the daemon's answer. Until then, only choices with the typed words stay.
function stillFitting(now) {
  if (open?.now.start !== now.start || open.now.source !== now.source) return [];
  return open.choices.filter(({ label }) => ` ${label}`.toLowerCase().includes(` ${now.q}`.toLowerCase()));
}

async function offer({ target: field, isComposing }) {
  if (!field.matches("textarea[data-complete]") || isComposing) return;
  const now = field === document.activeElement && typed(field);
  if (!now) return close();
  show(field, now, stillFitting(now));
  const mine = ++asked;
  const item = /^\/items\/(\w+)/.exec(field.form.getAttribute("action"))?.[1];
  const to = field.form.elements.to?.value ?? field.dataset.to;
  const query = new URLSearchParams({ q: now.q, ...(to && { to }), ...(item && { item }) });
  const choices = await fetch(`/complete/${now.source}?${query}`).then((answer) => answer.json()).catch(() => []);
  if (mine === asked) show(field, now, same(now, typed(field)) ? choices : []);
}

document.addEventListener("input", offer);
document.addEventListener("compositionend", offer);
addEventListener("resize", () => open && placeAt(open.field, open.now.start));
document.addEventListener("focusout", close);
document.addEventListener("mousedown", (event) => (popup.contains(event.target) ? event.preventDefault() : close()));
document.addEventListener("keydown", (event) => {
  if (!event.target.matches("textarea[data-complete]") || composes(event)) return;
  if (open && !same(open.now, typed(event.target))) close(); // the cursor has moved
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) event.target.form.requestSubmit(event.target.form.querySelector("[data-default]"));
  else if (["Escape", "ArrowLeft", "ArrowRight", "Home", "End"].includes(event.key)) return close();
  else if (open && event.key === "ArrowDown") highlightNext(1);
  else if (open && event.key === "ArrowUp") highlightNext(-1);
  else if (open && ["Enter", "Tab"].includes(event.key)) accept(open.choices[open.at]);
  else return;
  event.preventDefault();
}, true);
