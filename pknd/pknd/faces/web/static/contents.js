// Marks the current heading in the contents.
"use strict";

addEventListener("scroll", () => {
  const links = [...document.querySelectorAll("#contents a")];
  const heading = (link) => document.getElementById(link.getAttribute("href").slice(1));
  const current = links.findLast((link) => heading(link)?.getBoundingClientRect().top < innerHeight / 6);
  for (const link of links) link.ariaCurrent = link === current ? "location" : null;
}, { passive: true });
