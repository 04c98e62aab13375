"""Content of a feed, a list of feeds or a web page, as the process that reads them reports it."""

from __future__ import annotations

import json
from dataclasses import asdict, field
from typing import Any

from pkn_protocol.values import value_class

MAX_ENTRIES = 100
"""Newest entries that are read of a feed. Some sites list all that they ever published."""
MAX_EPISODES = 500
"""The same for a podcast, whose old episodes are often listed nowhere else."""
MAX_TEXT_CHARS = 256 * 1024
"""Longest text of an entry; a book in a feed is cut."""
MAX_ENCLOSURES = 16
MAX_TRANSCRIPTS = 3
MAX_TAGS = 32
MAX_LISTED_FEEDS = 5_000
_TIME_MOST = 2**48


@value_class
class Enclosure:
    """Recording, film or file of an entry; `size` in bytes is what the feed claims, 0 where it says none."""

    url: str
    media_type: str
    size: int = 0


@value_class
class FeedEntry:
    """Entry of a feed. `id` is what the feed calls it, else its address, else empty. `text` is Markdown.
    `time`: when it was published, in ms since 1970."""

    id: str
    url: str
    title: str
    text: str
    author: str = ""
    time: int | None = None
    tags: tuple[str, ...] = ()
    enclosures: tuple[Enclosure, ...] = ()
    # Stored digests of entries are of their `repr`, which must stay as it was.
    transcripts: tuple[str, ...] = field(default=(), repr=False)
    """The addresses of its transcripts, the best first."""


@value_class
class FeedFacts:
    """A feed with its newest entries, newest first. For HTML, `feeds` are the addresses of its feeds, and
    `is_feed` is false."""

    is_feed: bool
    title: str = ""
    site: str = ""
    entries: tuple[FeedEntry, ...] = ()
    feeds: tuple[str, ...] = ()
    older: int = 0
    """The number of entries that were left out."""
    moved_to: str = ""


@value_class
class ListedFeed:
    """Feed in an OPML file; `tags` are the folders that it lies in."""

    url: str
    title: str = ""
    tags: tuple[str, ...] = ()


def packed_feed(facts: FeedFacts) -> bytes:
    return json.dumps(asdict(facts), ensure_ascii=False).encode("utf-8", "replace")


def unpacked_feed(data: bytes) -> FeedFacts:
    """Read a feed that the process sent, which a damaged file may have taken over.

    Raises:
        ValueError: it is none.
    """
    given = _object(json.loads(data), FeedFacts)
    return FeedFacts(
        _typed(given["is_feed"], bool),
        _typed(given["title"], str),
        _typed(given["site"], str),
        tuple(_entry(one) for one in _listed(given["entries"], MAX_EPISODES)),
        _texts(given["feeds"]),
        _typed(given["older"], int),
        _typed(given["moved_to"], str),
    )


def packed_list(feeds: list[ListedFeed]) -> bytes:
    return json.dumps([asdict(one) for one in feeds], ensure_ascii=False).encode("utf-8", "replace")


def unpacked_list(data: bytes) -> list[ListedFeed]:
    """Read a list of feeds that the process sent.

    Raises:
        ValueError: it is none.
    """
    found = []
    for one in _listed(json.loads(data), MAX_LISTED_FEEDS):
        given = _object(one, ListedFeed)
        found.append(
            ListedFeed(_typed(given["url"], str), _typed(given["title"], str), _texts(given["tags"]))
        )
    return found


def _entry(value: object) -> FeedEntry:
    given = _object(value, FeedEntry)
    time = given["time"]
    if time is not None and not 0 <= _typed(time, int) < _TIME_MOST:
        raise ValueError("the time of an entry is out of range")
    return FeedEntry(
        **{name: _typed(given[name], str) for name in ("id", "url", "title", "text", "author")},
        time=time,
        tags=_texts(given["tags"]),
        enclosures=tuple(_enclosure(one) for one in _listed(given["enclosures"], MAX_ENCLOSURES)),
        transcripts=_texts(given["transcripts"])[:MAX_TRANSCRIPTS],
    )


def _enclosure(value: object) -> Enclosure:
    given = _object(value, Enclosure)
    size = _typed(given["size"], int)
    if not 0 <= size < _TIME_MOST:
        raise ValueError("the size of an enclosure is out of range")
    return Enclosure(_typed(given["url"], str), _typed(given["media_type"], str), size)


def _object(value: object, shape: type) -> dict[str, Any]:
    if not isinstance(value, dict) or value.keys() != set(shape.__slots__):  # type: ignore[attr-defined]
        raise ValueError(f"this is no {shape.__name__}")
    return value


def _listed(value: object, most: int) -> list[object]:
    if not isinstance(value, list) or len(value) > most:
        raise ValueError(f"this is no list of at most {most}")
    return value


def _texts(value: object) -> tuple[str, ...]:
    return tuple(_typed(one, str) for one in _listed(value, MAX_LISTED_FEEDS))


def _typed(value: Any, kind: type) -> Any:
    if type(value) is not kind:
        raise ValueError(f"{str(value)[:40]!r} is no {kind.__name__}")
    return value
