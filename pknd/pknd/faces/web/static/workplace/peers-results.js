// A search shows this computer's results at once. Those of other people join them here.
import { patch } from "./navigation.js";
import { onView } from "./view.js";

onView(async (signal) => {
  const link = document.querySelector("#asking");
  if (!(link instanceof HTMLAnchorElement)) return;
  const html = await fetch(link.href, { signal })
    .then((answer) => (answer.ok ? answer.text() : ""))
    .catch(() => "");
  if (signal.aborted) return;
  const view = new DOMParser().parseFromString(html, "text/html");
  // The filters stay as they are, since the user may be choosing one.
  const [old, fresh] = [document, view].map((one) => one.querySelector("#outcome"));
  if (old && fresh) patch(old, fresh);
  else link.textContent = "pkn gave no answer. Search the other computers again.";
});
