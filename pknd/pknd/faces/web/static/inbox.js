// The unread count in menu and tab, the browser's notifications, and the event that a view may be out of date.
// Browsers open six connections to a host. So one tab listens to the daemon, and tells the others.
import { onView } from "./workplace/view.js";

const MOST_AT_ONCE = 3;
const MOST_REMEMBERED = 200;
const tabs = new BroadcastChannel("changes");
const wanted = () => window.Notification?.permission === "granted" && localStorage.getItem("notify") === "on";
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
  if (state.revision === document.body.dataset.revision) return;
  document.body.dataset.revision = state.revision;
  document.dispatchEvent(new CustomEvent("pkn:changed", { detail: run === shownRun ? state.stamp : null }));
}

function notify(notices) {
  // The tags outlive this tab, so that the next one to listen repeats nothing.
  const known = notices.length ? (localStorage.getItem("notified") ?? "").split(" ") : [];
  const fresh = notices.filter((one) => !known.includes(one.tag));
  localStorage.setItem("notified", [...fresh.map((one) => one.tag), ...known].slice(0, MOST_REMEMBERED).join(" "));
  for (const { title, body, tag, address } of wanted() ? fresh.slice(0, MOST_AT_ONCE) : []) {
    new Notification(title, { body, tag, icon: "/static/icon.svg" }).onclick = () => open(address);
  }
}

function listen() {
  const events = new EventSource("/inbox/unread");
  events.onmessage = ({ data }) => {
    const { notices, ...state } = JSON.parse(data);
    tabs.postMessage(state);
    show(state);
    notify(notices);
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

onView(() => {
  const choice = document.querySelector("#notifications");
  if (!(choice && window.Notification)) return;
  const button = choice.querySelector("button");
  const say = () => {
    button.textContent = wanted() ? "Turn off notifications" : "Turn on notifications";
    choice.querySelector("[role=status]").textContent =
      Notification.permission === "denied"
        ? "This browser blocks notifications. Allow them in its settings for this page."
        : `This browser ${wanted() ? "tells" : "can tell"} you of new entries for you, while a tab of pkn is open.`;
  };
  button.addEventListener("click", async () => {
    const on = !wanted() && (await Notification.requestPermission()) === "granted";
    localStorage.setItem("notify", on ? "on" : "off");
    say();
  });
  say();
  choice.hidden = false;
});
