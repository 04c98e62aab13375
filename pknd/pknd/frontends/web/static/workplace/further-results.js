// A search quotes the results of its first screen. The others join their list when the user reaches its end.
const LINK = "a.further-results";
/** A link that only peeps over the window's lower edge does not count as reached. */
const REACHED = { rootMargin: "0px 0px -48px 0px" };

/**
 * Load further results in this view.
 * @param {AbortSignal} signal
 */
export function followFurtherResults(signal) {
  /** @type {Map<string, string>} The rows behind each link's address. */
  const loaded = new Map();
  /** @type {Map<string, Promise<void>>} */
  const requests = new Map();
  const failed = new Set();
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
      list.dispatchEvent(new Event("pkn:rows", { bubbles: true }));
      link.remove();
      const row = list.children[firstNew] ?? list.lastElementChild;
      if (hadFocus) /** @type {HTMLElement | null} */ (row?.querySelector("h2 a") ?? null)?.focus();
    }
  };

  const fetchRows = async (/** @type {string} */ address) => {
    const rows = await fetch(`${address}&part=rows`, { signal })
      .then((answer) => (answer.ok ? answer.text() : null))
      .catch(() => null);
    // After a failure the link stays. Once the daemon has forgotten the list, it leads to a new search.
    if (rows === null) failed.add(address);
    else loaded.set(address, rows);
    if (!signal.aborted) fill(document);
  };

  const load = (/** @type {Element} */ link) => {
    const address = addressOf(link);
    if (!requests.has(address)) requests.set(address, fetchRows(address));
    return requests.get(address);
  };

  /** Give a later state of the view its further rows if the user has read on, so that the list cannot shrink. */
  const catchUp = async (/** @type {ParentNode} */ view) => {
    if (requests.size) await Promise.all(linksIn(view).map(load));
    fill(view);
  };

  /** @type {IntersectionObserverCallback} */
  const loadReached = (entries) => {
    for (const { isIntersecting, target } of entries) if (isIntersecting) load(target);
  };
  const observer = new IntersectionObserver(loadReached, REACHED);
  /** Watch the links that the document has now. */
  const watch = () => {
    observer.disconnect();
    for (const link of linksIn(document)) observer.observe(link);
  };
  watch();
  signal.addEventListener("abort", () => observer.disconnect());

  // The arrow keys go from title to title, so the next one must be there before the link is in sight.
  const loadBehindFocus = (/** @type {Event} */ { target }) => {
    if (!(target instanceof Element)) return;
    const link = target.closest("ol.results > li:last-child")?.parentElement?.nextElementSibling;
    if (link?.matches(LINK)) load(link);
  };
  document.addEventListener("focusin", loadBehindFocus, { signal });

  const loadInPlace = (/** @type {Event} */ event) => {
    const link = event.target instanceof Element && event.target.closest(LINK);
    if (!link || failed.has(addressOf(link))) return;
    event.preventDefault();
    load(link);
  };
  document.addEventListener("click", loadInPlace, { signal });

  // Back must bring the whole list, or the browser could not return to the user's place in it.
  const askForAllOnReturn = (/** @type {Event} */ { target }) => {
    if (!(loaded.size && target instanceof Element && target.closest("#outcome ol.results a"))) return;
    const address = new URL(location.href);
    address.searchParams.set("all", "1");
    history.replaceState(history.state, "", address);
  };
  document.addEventListener("click", askForAllOnReturn, { signal });

  return { catchUp, watch };
}
