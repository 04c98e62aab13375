// Adapts the search of the manual's site. tools/docs/website/building.py puts it into each page.

/** The build replaces this text with the source of Zensical's search worker. */
const workerSource = "SEARCH_WORKER";

const QUERY_MESSAGE = 2;
const FILLER_WORDS = new Set(
  "a an are can do does how i in is it my of on the to what when where which why".split(" "),
);

/**
 * A result must contain every word of the query, so "how do I make a backup" would miss the guide.
 * @param {string} query
 */
function withoutFillerWords(query) {
  const words = query.replaceAll("?", " ").trim().split(/\s+/);
  const keywords = words.filter((word) => !FILLER_WORDS.has(word.toLowerCase()));
  return keywords.join(" ") || query;
}

window.Worker = class extends Worker {
  constructor() {
    // Browsers refuse to start a worker from file://, but start one from a blob.
    super(URL.createObjectURL(new Blob([workerSource], { type: "text/javascript" })));
  }

  /** @param {{ type: number, data: { input: string } }} message */
  postMessage(message) {
    if (message.type !== QUERY_MESSAGE) {
      super.postMessage(message);
      return;
    }
    const input = withoutFillerWords(message.data.input);
    super.postMessage({ ...message, data: { ...message.data, input } });
  }
};
