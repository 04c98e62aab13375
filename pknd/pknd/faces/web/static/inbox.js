// The counts in menu and tab, and the event that a view may be out of date.
// Browsers open six connections to a host. So one tab listens to the daemon, and tells the others.
import "./notifications.js";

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
    const title = count.hidden ? document.title : document.title.replace(/^\(\d+\) /, "");
    count.hidden = !state.unread;
    count.firstChild.textContent = state.unread;
    document.title = state.unread ? `(${state.unread}) ${title}` : title;
  }
  const ownTurns = document.querySelector("#own-turns");
  ownTurns.hidden = !state.ownTurns;
  if (ownTurns.firstChild.textContent !== `${state.ownTurns}`) ownTurns.firstChild.textContent = state.ownTurns;
  if (state.revision === document.body.dataset.revision) return;
  document.body.dataset.revision = state.revision;
  document.dispatchEvent(new CustomEvent("pkn:changed", { detail: run === shownRun ? state.stamp : null }));
}

function listen() {
  const events = new EventSource("/inbox/unread");
  events.onmessage = ({ data }) => {
    const state = JSON.parse(data);
    tabs.postMessage(state);
    show(state);
  };
  return events;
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
    navigator.locks.request("changes", () => {
      const events = listen();
      return new Promise((release) => (events.onerror = () => events.readyState === EventSource.CLOSED && release()));
    });
  } else {
    let events = null;
    const whileShown = () => {
      events?.close();
      events = document.hidden ? null : listen();
    };
    document.addEventListener("visibilitychange", whileShown);
    whileShown();
  }
});
