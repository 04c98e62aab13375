// Done and Discard. The script sends the form, so the text stays in the editor if pkn does not answer.
import { bandLine } from "../workplace/band.js";
import { announceAfterLoad } from "../workplace/focus.js";
import { hasStopped, pulse } from "../workplace/pulse.js";
import { showState } from "./tools.js";
import { post } from "./unsent.js";

/** @import { Autosave } from "./autosave.js" */
/** @import { Threads } from "./threads.js" */
/** @import { Together } from "./together.js" */
/** @import { Form } from "./tools.js" */

const LATER = "Nothing is published yet. Your text is sent when pkn is back, if you do not change it.";
const UNSURE = "pkn did not answer, and your text is still here. Try again when pkn is back.";
const REFUSED = "pkn did not take the form, and your text is still here. Copy it, and open the page again.";

/**
 * @param {Form} form
 * @param {Autosave} autosave
 * @param {() => Together | null} together
 * @param {Threads | null} threads
 */
export function ending(form, autosave, together, threads) {
  const alert = bandLine();
  let isBusy = false;
  let waiting = ""; // the words of a Done that waits for pkn

  function referToStored(/** @type {FormDataEvent} */ { formData }) {
    const files = autosave.referToStored(formData.getAll("files").map((file) => ["files", file]));
    formData.delete("files");
    for (const [name, value] of files) formData.append(String(name), value);
  }

  /** @param {string} address @param {Iterable<(string | File)[]>} fields @param {string} outcome */
  async function send(address, fields, outcome) {
    isBusy = true;
    alert.textContent = "";
    showState("Sending…");
    const words = autosave.words();
    await autosave.pause();
    if (autosave.isOver) return;
    form.inert = !pulse.isStopped;
    const reply = await post(address, autosave.referToStored(fields)).catch((error) => {
      hasStopped();
      return { message: error instanceof TypeError ? UNSURE : REFUSED };
    });
    autosave.attachments.visual?.flush();
    if (reply.address) announceAfterLoad(outcome);
    // Words that were typed while pkn hung stay in the browser, and become the next draft.
    if (reply.address && !form.inert && words !== autosave.words()) return location.assign(reply.address);
    if (reply.address) return autosave.leave(reply.address);
    form.inert = false;
    if (reply.returns) {
      // The form comes back with the reason, and the daemon keeps its draft.
      autosave.leave("");
      // A file that the daemon has missed is uploaded again.
      autosave.files = autosave.files.filter((name) => reply.files?.includes(name));
      form.addEventListener("formdata", referToStored, { once: true });
      return form.submit();
    }
    alert.textContent = reply.message;
    isBusy = false;
    autosave.resume();
  }

  // This comes before the listeners that ask the daemon for a preview.
  const hold = (/** @type {Event} */ event) => {
    if (event.target !== form) return;
    const stays = isBusy || threads?.mayEnd() === false;
    if (!(stays || pulse.isStopped)) return;
    event.preventDefault();
    event.stopImmediatePropagation();
    if (stays) return;
    autosave.attachments.visual?.flush();
    waiting = autosave.words();
    alert.textContent = LATER;
    autosave.show();
  };
  addEventListener("submit", hold, true);
  form.addEventListener("submit", (event) => {
    if (event.defaultPrevented || event.submitter?.getAttribute("name")) return;
    event.preventDefault();
    send(form.action, new FormData(form), "Your text is saved.");
  });
  pulse.addEventListener("stopped", () => {
    form.inert = false;
  });
  pulse.addEventListener("back", () => {
    if (!waiting) return;
    autosave.attachments.visual?.flush();
    alert.textContent = "";
    if (waiting === autosave.words()) form.requestSubmit();
    waiting = "";
  });
  addEventListener("pageshow", (event) => event.persisted && autosave.isOver && location.reload());

  form.addEventListener("click", async (event) => {
    const button = event.target instanceof Element && event.target.closest("[data-discard]");
    if (!button) return;
    event.preventDefault();
    const question = button.getAttribute("data-discard");
    if (pulse.isStopped) alert.textContent = UNSURE;
    if (isBusy || pulse.isStopped || (question && !confirm(question))) return;
    if (threads?.mayEnd() === false) return;
    const isUndone = await together()?.discard();
    const fields = [...autosave.values(), ...(isUndone ? [["undone", ""]] : [])];
    send("/drafts/discard", fields, "The draft is discarded.");
  });
}
