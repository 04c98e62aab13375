// Differences that the writer sees before words join a shared draft, or are published for absent colleagues.
import { action, element, part } from "./tools.js";
import { post } from "./unsent.js";

/** @import { Form } from "./tools.js" */

/** Make an element that soon shows the changes. @param {string} before @param {string} after */
export function difference(before, after) {
  const shown = element("div", {});
  post("/drafts/difference", Object.entries({ before, after })).then(
    (innerHTML) => Object.assign(shown, { innerHTML }),
    () => shown.append("pkn cannot show the changes just now."),
  );
  return shown;
}

/** Resolves to whether their words are published too. @param {Form} form @param {string} names @param {Node} changes */
export function askAboutAbsent(form, names, changes) {
  const alert = part(form, "[data-read-back]");
  const { promise, resolve } = /** @type {PromiseWithResolvers<boolean>} */ (Promise.withResolvers());
  const choice = (label = "", answer = false) =>
    Object.assign(
      action(label, () => resolve(answer)),
      { className: "button" },
    );
  const said = `${names} typed these changes earlier, did not publish them, and may have discarded them since.`;
  const without = choice("Publish without them");
  alert.replaceChildren(
    element("p", {}, element("b", {}, "Nothing is published yet. "), said),
    changes,
    element("p", { className: "row" }, without, choice("Publish them too", true)),
  );
  without.focus();
  return promise.finally(() => alert.replaceChildren());
}
