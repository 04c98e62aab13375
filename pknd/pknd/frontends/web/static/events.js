// A stream of the daemon's events that outlasts a restart behind a proxy.
// The browser connects again by itself after a lost connection, but never after an answer such as 502.

const RETRY_MS = 3000;

/** Tell whether a stream was ended by the daemon's refusal, and not by a proxy that missed the daemon. */
async function isRefused(/** @type {string} */ address) {
  const asking = new AbortController();
  const answer = await fetch(address, { signal: asking.signal }).catch(() => null);
  asking.abort();
  return answer !== null && (answer.redirected || (answer.status >= 400 && answer.status < 500));
}

/**
 * Pass on each event's data. The promise resolves when the daemon refuses this browser, or at the signal.
 * @param {string} address
 * @param {(data: string) => void} onData
 * @param {AbortSignal} [signal]
 */
export async function follow(address, onData, signal) {
  while (!signal?.aborted) {
    const events = new EventSource(address);
    events.onmessage = ({ data }) => onData(data);
    const attempt = new AbortController();
    await new Promise((end) => {
      signal?.addEventListener("abort", end, { signal: attempt.signal });
      events.onerror = () => events.readyState === EventSource.CLOSED && end(null);
    });
    attempt.abort();
    events.close();
    if (signal?.aborted || (await isRefused(address))) return;
    await new Promise((wake) => setTimeout(wake, RETRY_MS));
  }
}
