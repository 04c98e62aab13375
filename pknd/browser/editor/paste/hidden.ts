// Hidden comments on their way through the clipboard. A mail program may keep all of the HTML that it gets,
// so that has only tickets. The words wait in this browser until the next copy that has some.

const KEY = "copied-comments";
const ATTRIBUTE = "data-comment";
const TICKET = new RegExp(` ${ATTRIBUTE}="(\\d+)"`, "g");

/** Replace the comments in copied HTML by tickets. */
export function holdBackComments(copied: ParentNode): void {
  const held = [...copied.querySelectorAll(`[${ATTRIBUTE}]`)].map((comment) => {
    const ticket = crypto.getRandomValues(new Uint32Array(2)).join("");
    const words = comment.getAttribute(ATTRIBUTE);
    comment.setAttribute(ATTRIBUTE, ticket);
    return [ticket, words];
  });
  if (held.length) localStorage.setItem(KEY, JSON.stringify(Object.fromEntries(held)));
}

/** Put the comments back into the editor's own HTML. The schema ignores a ticket that stays. */
export const withComments = (html: string) =>
  html.replace(TICKET, (unknown, ticket) => {
    const words: string | undefined = JSON.parse(localStorage.getItem(KEY) ?? "{}")[ticket];
    return words ? ` ${ATTRIBUTE}="${words.replaceAll("&", "&amp;").replaceAll('"', "&quot;")}"` : unknown;
  });
