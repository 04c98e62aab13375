// A file button hides the browser's own field, so it names the chosen file itself.
document.addEventListener("change", ({ target }) => {
  if (!(target instanceof HTMLInputElement && target.files)) return;
  target.closest(".button.file")?.setAttribute("data-file", target.files[0]?.name ?? "");
});
