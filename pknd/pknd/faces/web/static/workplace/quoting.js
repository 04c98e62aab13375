// Selected words of a page get a button that quotes them in a new comment.
const MOST_CHARS = 500;
const GAP_PX = 8;

const button = document.querySelector("#quote");
const field = document.querySelector("#comment");

function selected() {
  const selection = getSelection();
  const range = selection?.rangeCount ? selection.getRangeAt(0) : null;
  // A triple click on the last paragraph ends behind the text.
  const isInText = range && document.querySelector("article .prose")?.contains(range.startContainer);
  const words = isInText ? String(selection).replace(/\s+/g, " ").trim() : "";
  return range && words ? { range, words } : null;
}

/** @param {string} words */
function quotation(words) {
  const letters = [...words];
  const short = letters.length > MOST_CHARS ? `${letters.slice(0, MOST_CHARS).join("")}…` : words;
  // A quoted mention must not tell that person again.
  return `“${short.replace(/(^| )@/g, "$1")}”\n\n`;
}

if (button instanceof HTMLElement && field instanceof HTMLTextAreaElement) {
  const place = () => {
    const last = [...(selected()?.range.getClientRects() ?? [])].findLast((one) => one.width > 0);
    button.hidden = !last;
    if (!last) return;
    button.style.top = `${last.bottom + GAP_PX}px`;
    button.style.left = `${Math.max(GAP_PX, Math.min(last.right, innerWidth) - button.offsetWidth)}px`;
  };
  document.addEventListener("selectionchange", place);
  addEventListener("scroll", place, { passive: true });
  // A press would end the selection before the click arrives.
  button.addEventListener("mousedown", (event) => event.preventDefault());
  button.addEventListener("click", () => {
    const words = selected()?.words;
    if (!words) return;
    field.value = [field.value.trimEnd(), quotation(words)].filter(Boolean).join("\n\n");
    field.rows = Math.max(field.rows, 5);
    field.focus();
    field.setSelectionRange(field.value.length, field.value.length);
    button.hidden = true;
  });
}
