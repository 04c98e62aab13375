"""Shapes of `GET /v1/bookmarks`. Units: `summaries`."""

from __future__ import annotations

from pkn_protocol.aliases import add_aliases
from pkn_protocol.control.routes import Route, between
from pkn_protocol.values import dataclass

MAX_BOOKMARKS = 10_000
"""Addresses in one reply."""


@dataclass(frozen=True, slots=True)
class BookmarkFilter:
    """An address is listed if one of its bookmarks has all `tags` and is by `author`.

    `popular` puts first what most people keep. `offset` addresses are skipped.
    """

    tags: tuple[str, ...] = ()
    author: str | None = None
    popular: bool = False
    limit: int = between(1, MAX_BOOKMARKS, 20)
    offset: int = between(0, 2**32, 0)


@dataclass(frozen=True, slots=True)
class Keeper:
    """One person's bookmark of an address. `note` is the beginning of their note, if that is here."""

    item: str
    author: str
    author_name: str
    author_claimed: bool
    own: bool
    time: int
    audience: str
    tags: tuple[str, ...]
    note: str


@dataclass(frozen=True, slots=True)
class Bookmark:
    """An address with the people who keep it, nearest first. `url` and `title` are those of the first one.
    `excerpt` is of the page."""

    url: str
    title: str
    excerpt: str
    kept_by: tuple[Keeper, ...]


@dataclass(frozen=True, slots=True)
class Bookmarks:
    """`total` counts all addresses that match."""

    bookmarks: tuple[Bookmark, ...]
    total: int


BOOKMARKS = Route("GET /v1/bookmarks", BookmarkFilter, Bookmarks, "List bookmarks by address")

add_aliases(globals())
