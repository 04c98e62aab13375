// The progress of a restore: the upload, the work, and the pause while pkn starts again.
const POLL_MS = 400;
const PATIENCE_MS = 60_000;

/** @param {string} text */
function show(text) {
  const main = new DOMParser().parseFromString(text, "text/html").querySelector("main");
  if (main) document.querySelector("main")?.replaceWith(main);
}

function showSilence() {
  document.getElementById("silent")?.removeAttribute("hidden");
}

document.addEventListener("change", ({ target }) => {
  if (!(target instanceof HTMLInputElement && target.files?.length && target.form)) return;
  // fetch tells nothing of an upload's progress.
  const request = new XMLHttpRequest();
  request.upload.addEventListener("progress", ({ loaded, total }) => {
    document.querySelector("progress")?.setAttribute("value", String(loaded / total));
  });
  request.addEventListener("load", () => show(request.responseText));
  request.addEventListener("error", showSilence);
  request.open("POST", target.form.action);
  request.send(new FormData(target.form));
  target.disabled = true;
  document.getElementById("reading")?.removeAttribute("hidden");
});

async function follow(heard = Date.now()) {
  const text = await fetch("/restore/state?begun")
    .then((answer) => (answer.status < 500 ? answer.text() : ""))
    .catch(() => "");
  if (text) show(text);
  else if (Date.now() - heard > PATIENCE_MS) showSilence();
  if (document.getElementById("working")) setTimeout(follow, POLL_MS, text ? Date.now() : heard);
}

if (document.getElementById("working")) {
  // A reload must not send the form again.
  history.replaceState(null, "", "/restore/state");
  follow();
}
