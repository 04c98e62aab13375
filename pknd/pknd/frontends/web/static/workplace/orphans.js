// A copy of a tab's unsent comments, which the next view takes over once that tab has ended.
// A document holds the lock of its copy for as long as it lives.
import { recall, store } from "./stored.js";

const PREFIX = `comments:${document.body.dataset.home}:`;
// The tab's last view may have left a copy. Its comments are in the tab's own storage too.
const earlier = recall("copy");
const own = PREFIX + crypto.getRandomValues(new Uint32Array(2)).join("");
let isLocked = false;

/** Replace this document's copy. @param {unknown[]} comments */
export function keepCopy(comments) {
  try {
    localStorage.removeItem(earlier ?? own);
    if (!comments.length) return localStorage.removeItem(own);
    store("copy", own);
    localStorage.setItem(own, JSON.stringify(comments));
    if (!isLocked) navigator.locks.request(own, () => new Promise(() => {}));
    isLocked = true;
  } catch (error) {
    console.warn(error); // the browser stores nothing, or is full
  }
}

/** Hand over the copies of ended tabs. @param {(comments: any[]) => void} adopt */
export async function adoptCopies(adopt) {
  for (const name of Object.keys(localStorage).filter((key) => key.startsWith(PREFIX) && key !== own)) {
    await navigator.locks.request(name, { ifAvailable: true }, (lock) => {
      if (!lock) return;
      adopt(JSON.parse(localStorage.getItem(name) ?? "[]"));
      localStorage.removeItem(name);
    });
  }
}
