// A search quotes the results of its first screen. The others join their list when the user reaches its end.
const LINK = "a.further-results";

/**
 * Load further results in this view.
 * @param {AbortSignal} signal
 */
export function followFurtherResults(signal) {
  /** @type {Map<string, string>} The rows behind each link's address. */
  const loaded = new Map();
  const requested = new Set();
  const linksIn = (/** @type {ParentNode} */ view) =>
    /** @type {HTMLAnchorElement[]} */ ([...view.querySelectorAll(LINK)]);
  const addressOf = (/** @type {Element} */ link) => link.getAttribute("href") ?? "";

  /** Replace each link whose rows are here by those rows. */
  const fill = (/** @type {ParentNode} */ view) => {
    for (const link of linksIn(view)) {
      const rows = loaded.get(addressOf(link));
      const list = link.previousElementSibling;
      if (rows === undefined || !list) continue;
      const firstNew = list.children.length;
      const hadFocus = link === document.activeElement;
      list.insertAdjacentHTML("beforeend", rows);
      link.remove();
      const row = list.children[firstNew] ?? list.lastElementChild;
      if (hadFocus) /** @type {HTMLElement | null} */ (row?.querySelector("h2 a") ?? null)?.focus();
    }
  };

  const load = async (/** @type {Element} */ link) => {
    const address = addressOf(link);
    if (requested.has(address)) return;
    requested.add(address);
    const answer = await fetch(`${address}&part=rows`, { signal }).catch(() => null);
    // The link stays. Once the daemon has forgotten the list, it leads to a new search.
    if (!answer?.ok) return;
    loaded.set(address, await answer.text());
    if (!signal.aborted) fill(document);
  };

  const observer = new IntersectionObserver((entries) => {
    for (const { isIntersecting, target } of entries) if (isIntersecting) load(target);
  });
  /** Watch the links that the document has now. */
  const watch = () => {
    observer.disconnect();
    for (const link of linksIn(document)) observer.observe(link);
  };
  watch();
  signal.addEventListener("abort", () => observer.disconnect());

  // The arrow keys go from title to title, so the next one must be there before the link is in sight.
  const loadBehindFocus = (/** @type {Event} */ { target }) => {
    const lastRow = target instanceof Element && target.closest("ol.results > li:last-child");
    const link = lastRow && lastRow.parentElement?.nextElementSibling;
    if (link && link.matches(LINK)) load(link);
  };
  document.addEventListener("focusin", loadBehindFocus, { signal });

  // Back must bring the whole list, or the browser could not return to the user's place in it.
  const askForAllOnReturn = (/** @type {Event} */ { target }) => {
    if (!(loaded.size && target instanceof Element && target.closest("#outcome ol.results a"))) return;
    const address = new URL(location.href);
    address.searchParams.set("all", "1");
    history.replaceState(history.state, "", address);
  };
  document.addEventListener("click", askForAllOnReturn, { signal });

  return { fill, watch };
}
