// While a question is typed: texts that may answer it, and people who may know. Only this machine is asked.
"use strict";

{
  const PAUSE_MS = 300;
  const MOST_CHARS = 400;
  const hints = document.querySelector("#asking");
  const form = hints.closest("form");
  const { title, text, kind, to } = form.elements;
  let waiting = 0;
  let asked = "";

  const look = async () => {
    const isQuestion = kind?.value === "question" || /[?？؟]\s*$/.test(title.value);
    // With a title, nothing moves above the text while that is typed.
    const words = isQuestion ? (title.value.trim() || text.value.trim()).slice(0, MOST_CHARS) : "";
    const address = `/complete/question?${new URLSearchParams({ q: words, to: to?.value ?? "" })}`;
    if (address === asked) return;
    asked = address;
    const found = words && (await fetch(address).then((answer) => (answer.ok ? answer.text() : "")).catch(() => ""));
    if (address === asked) hints.innerHTML = found.trim();
  };
  form.addEventListener("input", () => {
    form.querySelector("#onward").hidden = kind?.value !== "question";
    clearTimeout(waiting);
    waiting = setTimeout(look, PAUSE_MS);
  });
  hints.addEventListener("click", ({ target }) => {
    const name = target.closest("[data-mention]")?.dataset.mention;
    if (!name) return;
    const end = text.value.length;
    if (!text.value.includes(name)) text.setRangeText(`${/\S$/.test(text.value) ? " " : ""}${name} `, end, end, "end");
    text.focus();
    text.dispatchEvent(new Event("input", { bubbles: true }));
  });
  addEventListener("load", look);
}
