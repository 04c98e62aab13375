// Words in place of a picture that fails to load: it was deleted, is for other readers, or no machine with it is online.
const PICTURES = '.prose img[src^="/items/"]';

function explain(picture) {
  const textContent = ["Picture not available", picture.alt].filter(Boolean).join(": ");
  picture.replaceWith(Object.assign(document.createElement("span"), { className: "missing-picture", textContent }));
}

document.addEventListener("error", ({ target }) => target.matches?.(PICTURES) && explain(target), { capture: true });
// These have failed before the script ran.
for (const picture of document.querySelectorAll(PICTURES)) {
  if (picture.complete && !picture.naturalWidth) picture.decode().catch(() => explain(picture));
}

// At a photo's height, the screenshot of a long page could not be read.
const markLong = (picture) => picture.classList.toggle("long", picture.naturalHeight > 2.5 * picture.naturalWidth);
document.addEventListener("load", ({ target }) => target.matches?.(".prose img[src]") && markLong(target), { capture: true });
document.querySelectorAll(PICTURES).forEach(markLong);
