// Search in ENTRIES. Each typed word has to begin a word of the entry. Titles count most, then tags.
"use strict";

const MOST_SHOWN = 100;
const WEIGHTS = [8, 4, 2, 1];
const UNSPACED = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}\p{sc=Lao}\p{sc=Khmer}\p{sc=Myanmar}]/u;

const folded = (text) =>
  text.normalize("NFKD").toLowerCase().replace(/[\u0300-\u036f]/g, "").replace(/[^\p{L}\p{M}\p{N}]+/gu, " ");
const entries = ENTRIES.map(([path, title, excerpt, tags, words, ...directions]) => (
  { path, title, excerpt, directions, fields: [title, tags, excerpt, words].map((text) => ` ${folded(text)}`) }
));

function score(entry, words) {
  let sum = 0;
  for (const word of words) {
    const field = entry.fields.findIndex((text) => text.includes(word));
    if (field < 0) return 0;
    sum += WEIGHTS[field];
  }
  return sum;
}

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

function search(question) {
  const words = folded(question).split(" ").filter(Boolean).map((word) => (UNSPACED.test(word) ? word : ` ${word}`));
  const found = entries.map((entry) => [score(entry, words), entry]).filter(([sum]) => sum).sort((a, b) => b[0] - a[0]);
  document.getElementById("count").textContent = words.length ? `${found.length} found` : "";
  document.getElementById("found").replaceChildren(...found.slice(0, MOST_SHOWN).map(([, entry]) =>
    element("section", { className: "entry" },
      element("h2", { dir: entry.directions[0] }, element("a", { href: encodeURI(entry.path) }, entry.title)),
      element("p", { dir: entry.directions[1] }, entry.excerpt))));
}

const field = document.getElementById("question");
field.value ||= new URLSearchParams(location.search).get("q") ?? "";
field.addEventListener("input", () => search(field.value));
addEventListener("pageshow", () => search(field.value));
