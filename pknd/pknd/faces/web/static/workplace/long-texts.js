// After a click, the browser lays out a text only as far as the reader has come, and guesses the height of the rest.
// A jump ends that. So all above the reader has its true height, and Back returns to the same words.
let top = 0;

export function layOutLazily() {
  top = 0;
  // A thread hangs out of its block, and would be cut off.
  document.querySelector("#note > div.prose:not(:has(.thread))")?.classList.add("lazy");
}

export const layOutAll = () => document.querySelector(".prose.lazy")?.classList.remove("lazy");

addEventListener(
  "scroll",
  () => {
    if (scrollY - top > 2 * innerHeight) layOutAll();
    top = scrollY;
  },
  { passive: true },
);
