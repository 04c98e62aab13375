// Tell within five seconds that pkn has stopped or hangs, and when it is back.
// A hanging daemon closes no connection, so a visible tab keeps asking it.
import { bandLine } from "./band.js";

const BEAT_MS = 1000;
const MOST_UNANSWERED = 3;

/** It fires "stopped", "back", and "beat" for each answer. */
export const pulse = Object.assign(new EventTarget(), {
  isStopped: false,
  /** A number that changes whenever a page or a draft may have. */
  changes: "",
});

const notice = bandLine();
let socket = /** @type {WebSocket | null} */ (null);
let unanswered = 0;

function setStopped(/** @type {boolean} */ isStopped) {
  if (isStopped === pulse.isStopped) return;
  pulse.isStopped = isStopped;
  const isLocal = ["127.0.0.1", "localhost"].includes(location.hostname);
  const words = [
    isLocal ? "pkn is not running, or does not answer." : "pkn on your computer does not answer.",
    document.querySelector("[data-editor]") ? "You can write on." : "",
    isLocal ? "Click the pkn icon, and this page goes on by itself." : "This page goes on when it is back.",
  ].join(" ");
  notice.textContent = isStopped ? words : "";
  document.body.toggleAttribute("data-stopped", isStopped);
  pulse.dispatchEvent(new Event(isStopped ? "stopped" : "back"));
}

function answered() {
  unanswered = 0;
  setStopped(false);
}

// Firefox delays a WebSocket by up to a minute after others have failed, and a proxy may pass none on.
async function probe() {
  const signal = AbortSignal.timeout(MOST_UNANSWERED * BEAT_MS);
  const answer = await fetch(import.meta.url, { method: "HEAD", cache: "no-store", signal }).catch(
    () => null,
  );
  const isThere = answer !== null && answer.status < 500;
  if (isThere) answered();
  return isThere;
}

/** Find out at once, after a request has failed. */
export async function hasStopped() {
  setStopped(!(await probe()));
  return pulse.isStopped;
}

function connect() {
  socket?.close();
  socket = new WebSocket(`${location.origin.replace(/^http/, "ws")}/pulse`);
  socket.onmessage = ({ data }) => {
    pulse.changes = data;
    answered();
    pulse.dispatchEvent(new Event("beat"));
  };
}

async function beat() {
  if (document.hidden) return;
  // Beats are counted instead of seconds, since a busy or sleeping tab reads no answers.
  if (unanswered++ >= MOST_UNANSWERED) setStopped(true);
  if (!socket) connect();
  else if (socket.readyState === WebSocket.OPEN && !pulse.isStopped) socket.send("{}");
  else if ((await probe()) && socket.readyState !== WebSocket.CONNECTING) connect();
}

setInterval(beat, BEAT_MS);

// A link or a form would end on the browser's error page, and a typed comment with it.
for (const type of ["click", "submit"]) {
  const hold = (/** @type {Event} */ event) => {
    if (!pulse.isStopped || !(event.target instanceof Element)) return;
    const leaves = type === "click" ? "a[href^='/']" : "form:not([data-editor], [method=dialog])";
    if (!event.target.closest(leaves)) return;
    event.preventDefault();
    if (type === "submit")
      notice.textContent = "Not sent, since pkn does not answer. Press again when it is back.";
    notice.animate({ opacity: [0.2, 1] }, BEAT_MS / 2);
  };
  addEventListener(type, hold, true);
}

// A tab that closed before pkn had its text has left it in the browser.
try {
  if (Object.keys(localStorage).some((key) => key.startsWith("draft:"))) import("../editor/unsent.js");
} catch {
  // The browser stores nothing.
}
