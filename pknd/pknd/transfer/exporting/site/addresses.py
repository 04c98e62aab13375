"""Addresses within a static site. They tell nothing of the user's own folders."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable, Mapping
from itertools import count
from pathlib import PurePosixPath

from pkn_protocol.media_types import suffix_for
from pkn_protocol.records.ids import Cid
from pknd.transfer.exporting.layout import Exported

SEARCH_INDEX = "search-index.js"
"""Every site has this file, which tells its folder from that of another export."""
_MAX_SLUG_CHARS = 56
"""With four bytes each, a number and an ending, this fits a file name."""
_SHOWN = ("image/", "audio/", "video/", "application/pdf")


class Slugs:
    """Readable names for addresses, each given once."""

    def __init__(self) -> None:
        self._taken = {"index"}
        self._numbers: dict[str, count[int]] = {}

    def take(self, title: str) -> str:
        folded = unicodedata.normalize("NFKC", title.casefold()).lower()
        letters = "".join(char if unicodedata.category(char)[0] in "LMN" else " " for char in folded)
        plain = slug = "-".join(letters.split())[:_MAX_SLUG_CHARS].rstrip("-") or "item"
        while not self.keep(slug):
            slug = f"{plain}-{next(self._numbers.setdefault(plain, count(2)))}"
        return slug

    def keep(self, slug: str) -> bool:
        """Take exactly this one; whether it was free."""
        is_free = slug not in self._taken
        self._taken.add(slug)
        return is_free


def give_paths(items: Iterable[Exported], earlier: Mapping[Cid, str]) -> None:
    """Set the path of each item's web page. It stays when the title changes, since others link to it."""
    slugs = Slugs()
    for one in sorted(items, key=lambda one: (one.item not in earlier, one.time, one.item)):
        before = PurePosixPath(earlier.get(one.item, "")).stem
        title = one.title.removesuffix(PurePosixPath(one.name or "").suffix)
        one.path = f"items/{before if before and slugs.keep(before) else slugs.take(title)}.html"


def file_path(one: Exported, *, own: bool) -> str:
    """Name the file of a content. Its ending is none that a web server or a browser would run."""
    shown = one.media_type.startswith(_SHOWN) and (own or "xml" not in one.media_type.lower())
    ending = suffix_for(one.media_type) if shown else ""
    return f"files/{PurePosixPath(one.path).stem}{ending or '.bin'}"
