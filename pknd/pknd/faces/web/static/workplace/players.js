// The players of a page. The fragment `#t=750` moves the first one, also as a link in the text.
import { onView } from "./view.js";

const secondsIn = (/** @type {string} */ fragment) => Number(/^#t=(\d+)$/.exec(fragment)?.[1] ?? Number.NaN);
const firstPlayer = () =>
  /** @type {HTMLMediaElement | null} */ (document.querySelector("#note :is(audio, video)"));

function seekToFragment() {
  const [player, seconds] = [firstPlayer(), secondsIn(location.hash)];
  if (player && seconds >= 0) player.currentTime = seconds;
}
onView(seekToFragment);
addEventListener("hashchange", seekToFragment);

document.addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest('a[href^="#t="]') : null;
  const [player, seconds] = [firstPlayer(), secondsIn(link?.getAttribute("href") ?? "")];
  if (!(player && seconds >= 0) || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  player.currentTime = seconds;
  player.play().catch(console.warn); // the player itself shows that it cannot play
});
