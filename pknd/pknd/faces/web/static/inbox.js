// The unread count in menu and tab, and the browser's notifications.
// Browsers open six connections to a host. So one tab listens to the daemon, and tells the others.
"use strict";

{
  const MOST_AT_ONCE = 3;
  const MOST_REMEMBERED = 200;
  const count = document.querySelector("#unread");
  const title = count.hidden ? document.title : document.title.replace(/^\(\d+\) /, "");
  const tabs = new BroadcastChannel("inbox");
  const wanted = () => window.Notification?.permission === "granted" && localStorage.getItem("notify") === "on";

  const show = (unread) => {
    count.hidden = !unread;
    count.firstChild.textContent = unread;
    document.title = unread ? `(${unread}) ${title}` : title;
    document.dispatchEvent(new Event("pkn:changed"));
  };
  const notify = (notices) => {
    // The tags outlive this tab, so that the next one to listen repeats nothing.
    const known = notices.length ? (localStorage.getItem("notified") ?? "").split(" ") : [];
    const fresh = notices.filter((one) => !known.includes(one.tag));
    localStorage.setItem("notified", [...fresh.map((one) => one.tag), ...known].slice(0, MOST_REMEMBERED).join(" "));
    for (const { title, body, tag, address } of wanted() ? fresh.slice(0, MOST_AT_ONCE) : []) {
      new Notification(title, { body, tag, icon: "/static/icon.svg" }).onclick = () => open(address);
    }
  };
  const listen = () => {
    const events = new EventSource("/inbox/unread");
    events.onmessage = ({ data }) => {
      const { unread, notices } = JSON.parse(data);
      tabs.postMessage(unread);
      show(unread);
      notify(notices);
    };
    return events;
  };
  tabs.onmessage = ({ data }) => show(data);
  if (navigator.locks) {
    // The next tab takes over when this one closes, or when the daemon refuses it.
    navigator.locks.request("inbox", () => {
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

  const choice = document.querySelector("#notifications");
  if (choice && window.Notification) {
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
  }
}
