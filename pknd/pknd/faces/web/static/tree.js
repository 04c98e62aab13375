// Keeps the reader's place in sight: the current page in the tree, and the current heading in the contents.
"use strict";
{
  const tree = document.querySelector(".tree");
  const page = tree.querySelector("[aria-current]");
  // scrollIntoView would scroll the whole view too.
  if (page && page.getBoundingClientRect().bottom > innerHeight) tree.scrollTop = page.offsetTop - tree.clientHeight / 3;

  addEventListener("scroll", () => {
    const links = [...document.querySelectorAll("#contents a")];
    const heading = (link) => document.getElementById(link.getAttribute("href").slice(1));
    const current = links.findLast((link) => heading(link)?.getBoundingClientRect().top < innerHeight / 6);
    for (const link of links) link.ariaCurrent = link === current ? "location" : null;
  }, { passive: true });
}
