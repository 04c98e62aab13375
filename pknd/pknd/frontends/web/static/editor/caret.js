// An editor opens where its page was read, or where it was left.
import { squeezed } from "../workplace/passages.js";
import { offsetOf, placeIn, showPlace, spotAt } from "../workplace/place.js";
import { recall, store } from "../workplace/stored.js";
import { say } from "../workplace/toast.js";

/** @import { Place } from "../workplace/place.js" */
/** @import { Attachments } from "./attachments.js" */
/** @import { Form } from "./tools.js" */

const NAME = `place ${location.pathname}`;

/** @param {HTMLTextAreaElement} field @returns {Place} */
function placeInField({ value, selectionStart }) {
  const behind = Number(/\S/.test(value[selectionStart - 1] ?? ""));
  const seen = spotAt(squeezed(value), squeezed(value.slice(0, selectionStart)).length - behind, behind);
  return { ends: [seen], seen, top: innerHeight / 2 };
}

/** @param {Form} form @param {Attachments} attachments */
export function keepCaret(form, attachments) {
  const { text, title } = form.elements;
  addEventListener("pagehide", () => {
    const editor = attachments.visual?.editor;
    store(NAME, editor ? placeIn(editor.view.dom, editor.selectedPoints()) : placeInField(text));
  });
  if (document.activeElement !== document.body) return;
  if (!text.value) return (title?.value === "" ? title : (attachments.visual ?? text)).focus();
  const [place, editor] = [/** @type {Place | null} */ (recall(NAME)), attachments.visual?.editor];
  // A refused form has its reason at the top.
  if (!place?.ends.length || "returned" in form.dataset) return;
  history.scrollRestoration = "manual";
  if (editor) editor.selectPoints(showPlace(editor.view.dom, place));
  else {
    const [spot] = place.ends;
    const at =
      ([...text.value.matchAll(/\S/g)][offsetOf(squeezed(text.value), spot)]?.index ?? 0) + spot.behind;
    text.setSelectionRange(at, at);
  }
  // A phone's keyboard would cover the text.
  if (!matchMedia("(pointer: coarse)").matches) (editor ?? text).focus();
  const notices = [...form.querySelectorAll("[data-resumed] > p, :scope > p.remark, :scope > [role=note]")];
  const unseen = notices.filter((notice) => notice.getBoundingClientRect().top < 0);
  if (unseen.length)
    say(unseen.map((notice) => (notice.querySelector("span") ?? notice).textContent).join(" "));
}
