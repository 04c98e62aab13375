// The toolbar, its shortcuts, and lists that continue. The keys are GitHub's.
import { composes, inCodeBlock, lineStart, replace } from "./tools.js";

const APPLE = /Mac|iPhone|iPad/.test(navigator.platform);
const ADDRESS = /^(https?:\/\/|pkn:)\S+$/;
// Quotation marks, indentation, a list's marker, a task's box.
const PREFIX = /^((?:[ \t]*> ?)*)([ \t]*)(?:((?:[-*+]|\d{1,9}[.)]) +)(\[[ xX]\] )?)?/;
const ANY_LIST = /^([-*+]|\d+[.)]) +(\[[ xX]\] )?/;
const RULE = /^\s*([-*] *){3,}$/;

// The selection without the spaces around it, or the word at the cursor.
function words({ value, selectionStart: start, selectionEnd: end }) {
  const letter = /[\p{L}\p{N}\p{M}]/u;
  if (start === end) {
    while (letter.test(value.charAt(start - 1))) start--;
    while (letter.test(value.charAt(end))) end++;
  }
  while (start < end && /\s/.test(value[start])) start++;
  while (start < end && /\s/.test(value[end - 1])) end--;
  return [start, end, value.slice(start, end)];
}

function lines({ value, selectionStart, selectionEnd }) {
  const start = lineStart(value, selectionStart);
  const end = `${value}\n`.indexOf("\n", Math.max(selectionStart, selectionEnd - 1));
  return [start, end, value.slice(start, end).split("\n")];
}

function changeLines(field, change) {
  const [start, end, old] = lines(field);
  const text = old.map(change).join("\n");
  if (field.selectionStart < field.selectionEnd) replace(field, start, end, text, start, start + text.length);
  else replace(field, start, end, text, start + Math.max(0, text.length - (end - field.selectionStart)));
}

function wrap(field, before, after = before, [start, end, text] = words(field)) {
  const { value, selectionStart: at } = field;
  const opened = value.slice(lineStart(value, at), at).split(before).length % 2 === 0;
  // Behind words that were typed between the marks, the key ends the format.
  if (at === field.selectionEnd && opened && value.startsWith(after, at) && !value.endsWith(before, at)) {
    return replace(field, at, at, "", at + after.length);
  }
  if (value.endsWith(before, start) && value.startsWith(after, end)) {
    start -= before.length;
    return replace(field, start, end + after.length, text, start, start + text.length);
  }
  const inner = text.slice(before.length, -after.length);
  if (text === before + inner + after) return replace(field, start, end, inner, start, start + inner.length);
  replace(field, start, end, before + text + after, start + before.length, end + before.length);
}

// Give the chosen lines a mark in place of `others`, or take it from them if all have it.
function mark(field, own, markOf, others = own) {
  const all = lines(field)[2];
  const counts = (line) => line.trim() || all.length === 1;
  const removes = all.filter(counts).every((line) => own.test(line.trimStart()));
  let number = 0;
  changeLines(field, (line) => {
    const [, indent, rest] = /^(\s*)(.*)/s.exec(line);
    return counts(line) ? indent + (removes ? "" : markOf(++number)) + rest.replace(others, "") : line;
  });
}

const FORMATS = {
  heading: (field) => mark(field, /^#{1,6} /, () => "## "),
  bold: (field) => wrap(field, "**"),
  italic: (field) => wrap(field, "_"),
  quote: (field) => mark(field, /^> ?/, () => "> "),
  list: (field) => mark(field, /^[-*+] (?!\[[ xX]\])/, () => "- ", ANY_LIST),
  numbers: (field) => mark(field, /^\d+[.)] /, (number) => `${number}. `, ANY_LIST),
  tasks: (field) => mark(field, /^[-*+] \[[ xX]\] /, () => "- [ ] ", ANY_LIST),
  code(field) {
    const [start, end, chosen] = lines(field);
    if (chosen.length > 1) wrap(field, "```\n", "\n```", [start, end, chosen.join("\n")]);
    else wrap(field, "`");
  },
  link(field) {
    const [start, end, text] = words(field);
    if (!text || ADDRESS.test(text)) replace(field, start, end, `[](${text || "url"})`, start + 1);
    else replace(field, start, end, `[${text}](url)`, end + 3, end + 6);
  },
};

// Enter continues a list or quotation. On an empty entry it leaves one level.
function continueList(field) {
  const [start, end, [line]] = lines(field);
  const [prefix, quote, indent, marker = "", box] = PREFIX.exec(line);
  const at = field.selectionStart;
  if (!(quote || marker) || at < start + prefix.length || RULE.test(line)) return false;
  if (line.slice(prefix.length).trim()) {
    const next = marker.replace(/\d+/, (number) => Number(number) + 1);
    replace(field, at, field.selectionEnd, `\n${quote}${indent}${next}${box ? "[ ] " : ""}`);
  } else if (!(marker && indent && indentList(field, true))) {
    // Without an empty line, Markdown adds the next words to the last entry.
    replace(field, start, end, marker ? `${quote.trimEnd()}\n${quote}` : "\n");
  }
  return true;
}

// Indent entries below the one before them, or outdent them to their parent's level. Where neither fits, Tab leaves the field.
function indentList(field, outwards) {
  const [start, , [first]] = lines(field);
  const [, , indent, marker] = PREFIX.exec(first);
  if (!marker) return false;
  const above = field.value.slice(0, start).split("\n").filter((line) => line.trim()).map((line) => PREFIX.exec(line));
  const other = above.findLast(([, , its, isEntry]) => (isEntry || !its) && its.length + outwards <= indent.length);
  if (!other?.[3] || (!outwards && other[2] !== indent)) return false;
  const wanted = outwards ? other[2] : indent + " ".repeat(other[3].length);
  changeLines(field, (line, index) => {
    const [, quote, its] = PREFIX.exec(line);
    const rest = line.slice(quote.length + Math.min(its.length, indent.length));
    // An inner list has to begin with 1.
    return quote + wanted + (index ? rest : rest.replace(/^\d+/, (outwards ? parseInt(other[3]) || 0 : 0) + 1));
  });
  return true;
}

function shortcut(event) {
  if (!(APPLE ? event.metaKey : event.ctrlKey) || event.altKey) return null;
  // Shift and other alphabets change the key's sign, but not its place.
  const key = /^[a-z]$/i.test(event.key) ? event.key.toUpperCase() : event.code.replace(/^Key|^Digit/, "").replace("Period", ".");
  return (event.shiftKey ? "Shift+" : "") + key;
}

export function formatting(field, toolbar) {
  const buttons = [...toolbar.querySelectorAll("button")];
  toolbar.hidden = false;
  for (const button of buttons) {
    const { format, key } = button.dataset;
    if (format) button.addEventListener("click", () => FORMATS[format](field));
    if (key) button.title = `${APPLE ? "⌘" : "Ctrl"}+${key}`;
    button.tabIndex = button === buttons[0] ? 0 : -1;
  }
  toolbar.addEventListener("keydown", (event) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    const shown = buttons.filter((button) => button.offsetParent);
    if (step) shown.at((shown.indexOf(event.target) + step) % shown.length).focus();
  });

  field.addEventListener("keydown", (event) => {
    if (event.defaultPrevented || composes(event)) return;
    const button = buttons.find((one) => one.dataset.key === shortcut(event));
    const inText = () => !(event.ctrlKey || event.metaKey || event.altKey || inCodeBlock(field.value, field.selectionStart));
    button?.click();
    if (
      button ||
      (event.key === "Enter" && !event.shiftKey && inText() && continueList(field)) ||
      (event.key === "Tab" && inText() && indentList(field, event.shiftKey))
    ) event.preventDefault();
  });

  // An address that is pasted over words links them.
  field.addEventListener("paste", (event) => {
    const address = event.clipboardData.getData("text/plain").trim();
    if (event.defaultPrevented || field.selectionStart === field.selectionEnd || !ADDRESS.test(address)) return;
    const [start, end, text] = words(field);
    if (!text || /[\n[\]]|:\/\//.test(text) || field.value.endsWith("](", start) || inCodeBlock(field.value, start)) return;
    event.preventDefault();
    replace(field, start, end, `[${text}](${address})`);
  });
}
