// Follows the download and the reading, without touching the form below. Then runs the search that waits.
(async () => {
  let shown = document.getElementById("meaning-state");
  while (shown?.hasAttribute("data-busy")) {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    if (document.hidden) continue;
    const answer = await fetch("/meaning").catch(() => null);
    if (!answer?.ok) continue;
    const view = new DOMParser().parseFromString(await answer.text(), "text/html");
    const fresh = view.getElementById("meaning-state");
    shown.replaceWith(fresh ?? "");
    shown = fresh;
  }
  const search = document.getElementById("waiting-search")?.getAttribute("href");
  if (search && shown?.hasAttribute("data-ready")) location.replace(search);
})();
