"""The pages of a folder that the benchmark `wiki` reads, edits and searches for."""

from __future__ import annotations

import posixpath
import random
import re
import shutil
from collections import Counter
from pathlib import Path
from urllib.parse import quote, unquote

INDEX, LINKS = "all-pages", 748
"""A page that is added to the folder: a table of links to so many others."""
_LINK = re.compile(r"\]\(([^:#()\s]+)\.md[#)]")
_TWO_WORDS = re.compile(r"(?<= )([a-z]{6,}) ([a-z]{6,})(?= )")
_HEADING = re.compile(r"^# (.+)", re.MULTILINE)
_SENTENCE = re.compile(r"^[A-Z][a-z]+ [A-Za-z ,]{20,48}", re.MULTILINE)


class Pages:
    """`texts` are named by their paths without the suffix."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.texts = {
            path.relative_to(folder).with_suffix("").as_posix(): path.read_text("utf-8", "replace")
            for path in sorted(folder.rglob("*.md"))
        }
        if not self.texts:
            raise RuntimeError(f"{folder} has no Markdown pages")

    def copy_to(self, folder: Path) -> None:
        shutil.copytree(self._folder, folder, ignore=shutil.ignore_patterns(".*"))
        (folder / f"{INDEX}.md").write_text(self._index(), encoding="utf-8")

    def size(self, page: str) -> str:
        return f"{len(self._index() if page == INDEX else self.texts[page]) / 1000:.0f} kB"

    def nearest(self, size: int) -> str:
        return min(self.texts, key=lambda page: abs(len(self.texts[page]) - size))

    def longest(self) -> str:
        return max(self.texts, key=lambda page: len(self.texts[page]))

    def most_linked(self) -> tuple[str, int]:
        """Return the page that most others link to, and their number."""
        counts = Counter(dict.fromkeys(self.texts, 0))
        for page, text in self.texts.items():
            targets = {posixpath.normpath(f"{page}/../{unquote(one)}") for one in _LINK.findall(text)}
            counts.update(one for one in targets if one in self.texts)
        return counts.most_common(1)[0]

    def largest_folder(self) -> str:
        return Counter(map(posixpath.dirname, self.texts)).most_common(1)[0][0]

    def questions(self, count: int) -> tuple[list[str], list[str]]:
        """Pick pairs of words from the texts, and as many other pairs as phrases."""
        pairs = [" ".join(pair) for text in self.texts.values() for pair in _TWO_WORDS.findall(text)]
        picked = list(dict.fromkeys(random.Random(1).choices(pairs, k=10 * count)))
        return picked[:count], [f'"{pair}"' for pair in picked[count : 2 * count]]

    def _index(self) -> str:
        lines = ["# All pages", "", "| Page | Begins with |", "|---|---|"]
        for page in random.Random(1).sample(list(self.texts), min(LINKS, len(self.texts))):
            heading, sentence = _HEADING.search(self.texts[page]), _SENTENCE.search(self.texts[page])
            title = " ".join(re.findall(r"\w+", heading[1] if heading else page))
            lines.append(f"| [{title}]({quote(page)}.md) | {sentence[0] if sentence else ''} |")
        return "\n".join(lines) + "\n"
