// The players of a page. Each resumes at its place and speed, which this browser keeps.
// The fragment `#t=750` moves the first one, also as a link in the text.
import { onView } from "./view.js";

/** @typedef {[item: string, seconds: number, speed: number]} Place */
const KEY = "played";
const MOST_PLACES = 200;
const SAVING_MS = 2000;
/** A recording that was left this near its end begins again. */
const END_SECONDS = 3;

const secondsIn = (/** @type {string} */ fragment) => Number(/^#t=(\d+)$/.exec(fragment)?.[1] ?? Number.NaN);
const players = () =>
  /** @type {HTMLMediaElement[]} */ ([...document.querySelectorAll("#note :is(audio, video)")]);
const itemOf = (/** @type {HTMLMediaElement} */ player) =>
  player.dataset.item ?? /\/items\/(\w+)/.exec(player.src)?.[1];

/** @returns {Place[]} The newest first. */
function places() {
  try {
    return JSON.parse(localStorage.getItem(KEY) ?? "[]");
  } catch {
    return [];
  }
}

/** @param {HTMLMediaElement} player */
function save(player) {
  const item = itemOf(player);
  // A player that was only shown must not undo the listening in another tab.
  if (!item || !used.has(player) || !player.readyState) return;
  const seconds = player.duration - player.currentTime < END_SECONDS ? 0 : player.currentTime;
  const all = [[item, seconds, player.playbackRate], ...places().filter(([other]) => other !== item)];
  try {
    localStorage.setItem(KEY, JSON.stringify(all.slice(0, MOST_PLACES)));
  } catch (error) {
    console.warn(error); // the browser stores nothing, or is full
  }
}

const [prepared, used] = [new WeakSet(), new WeakSet()];

/** @param {HTMLMediaElement} player @param {number} index */
function prepare(player, index) {
  if (prepared.has(player)) return;
  prepared.add(player);
  const [, seconds, speed] = places().find(([item]) => item === itemOf(player)) ?? ["", 0, 1];
  const asked = index ? Number.NaN : secondsIn(location.hash);
  const start = asked >= 0 ? asked : seconds;
  if (start) seek(player, start);
  const choice = index ? null : document.querySelector("select[data-speed]");
  if (choice instanceof HTMLSelectElement) {
    choice.addEventListener("change", () => {
      used.add(player);
      player.playbackRate = Number(choice.value);
    });
    player.addEventListener("ratechange", () => (choice.value = String(player.playbackRate)));
  }
  player.defaultPlaybackRate = player.playbackRate = speed;
  player.addEventListener("play", () => {
    used.add(player);
    // A reload then resumes, and does not return to the search result.
    if (secondsIn(location.hash) >= 0) history.replaceState(history.state, "", location.href.split("#")[0]);
  });
  let savedAt = 0;
  player.addEventListener("timeupdate", ({ timeStamp }) => {
    if (timeStamp - savedAt < SAVING_MS) return;
    savedAt = timeStamp;
    save(player);
  });
  for (const name of ["pause", "seeked", "ratechange"]) player.addEventListener(name, () => save(player));
}

/** An embedded film's own fragment would undo an earlier move. @param {HTMLMediaElement} player @param {number} seconds */
function seek(player, seconds) {
  const move = () => (player.currentTime = seconds);
  if (player.readyState) move();
  else player.addEventListener("loadedmetadata", move, { once: true });
}

onView((signal) => {
  const note = document.querySelector("#note");
  if (!note) return;
  players().forEach(prepare);
  // A new version replaces the text with its players.
  const changes = new MutationObserver(() => players().forEach(prepare));
  changes.observe(note, { childList: true });
  signal.addEventListener("abort", () => changes.disconnect());
});
addEventListener("pagehide", () =>
  players()
    .filter(({ paused }) => !paused)
    .forEach(save),
);

addEventListener("hashchange", () => {
  const [[player], seconds] = [players(), secondsIn(location.hash)];
  if (player && seconds >= 0) seek(player, seconds);
});

document.addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest('a[href^="#t="]') : null;
  const [[player], seconds] = [players(), secondsIn(link?.getAttribute("href") ?? "")];
  if (!(player && seconds >= 0) || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  seek(player, seconds);
  player.play().catch(console.warn); // the player itself shows that it cannot play
});
