// The counts in menu and tab, and the event that a view may be out of date.
// Browsers open six connections to a host. So one tab listens to the daemon, and tells the others.
import { follow } from "./events.js";
import "./notifications.js";
import { announce } from "./workplace/announcer.js";

const tabs = new BroadcastChannel("changes");
let latest = null;

function show(state) {
  latest = state;
  if (window.navigation?.transition) return;
  const [run, changes] = state.revision.split("-");
  const [shownRun, shownChanges] = document.body.dataset.revision.split("-");
  if (run === shownRun && Number(changes) < Number(shownChanges)) return;
  const count = document.querySelector("#unread");
  if (count.textContent !== `${state.unread} unread`) {
    if (state.unread > Number(count.firstChild.textContent)) announce(`New in your inbox: ${state.unread} unread.`);
    const title = count.hidden ? document.title : document.title.replace(/^\(\d+\) /, "");
    count.hidden = !state.unread;
    count.firstChild.textContent = state.unread;
    document.title = state.unread ? `(${state.unread}) ${title}` : title;
  }
  const ownTurns = document.querySelector("#own-turns");
  if (state.ownTurns > Number(ownTurns.firstChild.textContent)) announce("A question waits for you.");
  ownTurns.hidden = !state.ownTurns;
  if (ownTurns.firstChild.textContent !== `${state.ownTurns}`) ownTurns.firstChild.textContent = state.ownTurns;
  if (state.revision === document.body.dataset.revision) return;
  document.body.dataset.revision = state.revision;
  document.dispatchEvent(new CustomEvent("pkn:changed", { detail: run === shownRun ? state.stamp : null }));
}

function listen(signal) {
  const share = (data) => {
    const state = JSON.parse(data);
    tabs.postMessage(state);
    show(state);
  };
  return follow("/inbox/unread", share, signal);
}

// All scripts of the view must hear of a change that came while it was on its way.
for (const type of ["navigatesuccess", "navigateerror"]) {
  window.navigation?.addEventListener(type, () => setTimeout(() => latest && show(latest)));
}
document.addEventListener("DOMContentLoaded", () => {
  tabs.onmessage = ({ data }) => (data ? show(data) : latest && tabs.postMessage(latest));
  tabs.postMessage(null);
  if (navigator.locks) {
    // The next tab takes over when this one closes, or when the daemon refuses it.
    navigator.locks.request("changes", () => listen());
  } else {
    let listening = new AbortController();
    const whileShown = () => {
      listening.abort();
      listening = new AbortController();
      if (!document.hidden) listen(listening.signal);
    };
    document.addEventListener("visibilitychange", whileShown);
    whileShown();
  }
});
