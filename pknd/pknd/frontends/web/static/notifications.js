// The browser's notifications, for a phone and for a computer whose system shows none. The daemon decides what and when.
import { follow } from "./events.js";
import { onView } from "./workplace/view.js";

const isAllowed = () =>
  window.Notification?.permission === "granted" && localStorage.getItem("notify") === "on";
const systemProblem = async () => (await fetch("/notifications/system")).json();
let listening = new AbortController();

/** @param {{title: string, body?: string, address: string}} notification */
async function show({ title, body = "", address }) {
  const options = { body, icon: "/static/icon.svg", data: address };
  try {
    new Notification(title, options).onclick = () => open(address);
  } catch {
    // Android lets only a service worker notify.
    const registration = await navigator.serviceWorker.register("/static/notification_clicks.js");
    while (!registration.active) {
      const worker = registration.installing ?? registration.waiting;
      if (!worker) throw new Error("the service worker did not start");
      await new Promise((changed) => worker.addEventListener("statechange", changed, { once: true }));
    }
    await registration.showNotification(title, options);
  }
}

/** One tab listens for all. The next takes over when it closes. */
function listen() {
  listening.abort();
  listening = new AbortController();
  const { signal } = listening;
  if (!isAllowed()) return;
  navigator.locks?.request("notifications", () =>
    follow("/notifications/events", (data) => show(JSON.parse(data)), signal),
  );
}

/** @param {"on" | "off" | "failed"} choice */
function remember(choice) {
  localStorage.setItem("notify", choice);
  listen();
}

/** Ask the browser, and try one. A phone may grant the permission and still refuse the service worker. */
async function allow() {
  if ((await window.Notification?.requestPermission()) !== "granted") return;
  await show({ title: "Notifications are on", address: "/inbox" }).then(
    () => remember("on"),
    () => remember("failed"),
  );
}

function browserState() {
  if (!window.Notification || localStorage.getItem("notify") === "failed") {
    return "This browser cannot show notifications from this address. New entries wait in your inbox.";
  }
  if (Notification.permission === "denied")
    return "This browser blocks notifications. Allow them in its settings.";
  return `This browser ${isAllowed() ? "tells" : "can tell"} you of new entries while a tab of pkn is open.`;
}

/** @param {SubmitEvent} event */
async function answer(event) {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  const body = new FormData(form, event.submitter);
  const reply = await fetch(form.action, { method: "POST", body, redirect: "manual" });
  const needsBrowser = body.get("notifications") === "on" && Boolean(await systemProblem());
  if (needsBrowser) await allow();
  // Settings say what is still missing.
  const isDone = reply.type === "opaqueredirect" && (!needsBrowser || isAllowed());
  if (!isDone) history.replaceState(null, "", "/machine#notifications");
  location.reload();
}

/** @param {Element} part */
async function prepare(part) {
  part.querySelector("form")?.addEventListener("submit", answer);
  const state = part.getAttribute("data-notifications");
  const [words, button] = [part.querySelector("p"), part.querySelector("button")];
  if (!(words && button)) return;
  if (state === "unanswered" && isAllowed()) {
    // This browser notifies already, and "No, thanks" would end that unexpectedly.
    words.textContent = browserState();
    part.querySelector("[value=on]")?.replaceChildren("Notify me without a tab too");
    part.querySelector("[value=off]")?.replaceChildren("Turn off notifications");
  }
  const onPhone = state === "phone";
  const problem = state === "on" ? await systemProblem() : "";
  if (!(onPhone || problem)) return;
  const say = () => {
    words.textContent = `${problem} ${browserState()}`.trim();
    button.textContent = onPhone ? `Turn ${isAllowed() ? "off" : "on"} notifications` : "Use this browser";
    button.hidden = !window.Notification || (!onPhone && isAllowed());
  };
  button.onclick = async () => {
    await (isAllowed() ? remember("off") : allow());
    say();
  };
  say();
}

addEventListener("storage", ({ key }) => key === "notify" && listen());
listen();
onView(() => document.querySelectorAll("[data-notifications]").forEach(prepare));
