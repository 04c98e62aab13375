// Follows work in the background, without touching the form below. Then runs a search that waits for it.
(async () => {
  let shown = document.getElementById("progress-state");
  while (shown?.hasAttribute("data-busy")) {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    if (document.hidden) continue;
    const answer = await fetch(location.pathname).catch(() => null);
    if (!answer?.ok) continue;
    const view = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (answer.redirected || view.getElementById("form-error")) return location.reload();
    const fresh = view.getElementById("progress-state");
    // A command in it may be selected.
    if (fresh?.isEqualNode(shown)) continue;
    shown.replaceWith(fresh ?? "");
    shown = fresh;
  }
  const search = document.getElementById("waiting-search")?.getAttribute("href");
  if (search && shown?.hasAttribute("data-ready")) location.replace(search);
})();
