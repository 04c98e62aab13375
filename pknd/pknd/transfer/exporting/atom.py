"""Writer of Atom feeds (RFC 4287)."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from pkn_protocol.values import value_class
from pknd.formats.xml_text import xml_text

_SPACE = "http://www.w3.org/2005/Atom"
_LANG = "{http://www.w3.org/XML/1998/namespace}lang"
_LATEST_MS = 253_402_300_799_000


@value_class
class AtomMedia:
    """Recording, film, picture or file; `size` in bytes."""

    url: str
    media_type: str
    size: int
    duration_ms: int | None = None


@value_class
class AtomEntry:
    """Entry of a feed. `id` never changes. `html` is clean; `summary` is plain text. Times are ms since 1970;
    `uri` names the author."""

    id: str
    title: str
    updated: int
    published: int
    author: str
    uri: str = ""
    url: str | None = None
    summary: str = ""
    html: str = ""
    lang: str | None = None
    tags: Sequence[str] = ()
    media: Sequence[AtomMedia] = ()


@value_class
class AtomFeed:
    """`url` is where the feed itself lies, `site` the web page that it belongs to."""

    id: str
    title: str
    author: str
    entries: Sequence[AtomEntry]
    url: str | None = None
    site: str | None = None


def atom_text(feed: AtomFeed, *, now: int) -> bytes:
    """Write a feed; an empty one has been updated at `now` (ms)."""
    root = Element("feed", xmlns=_SPACE)
    _add(root, "id", feed.id)
    _add(root, "title", feed.title)
    _add(root, "updated", timestamp(max((one.updated for one in feed.entries), default=now)))
    _add(SubElement(root, "author"), "name", feed.author or "Unknown")
    _links(root, [("self", feed.url), ("alternate", feed.site)])
    for one in feed.entries:
        _entry(SubElement(root, "entry"), one)
    indent(root)
    return bytes(tostring(root, "utf-8", xml_declaration=True)) + b"\n"


def _entry(entry: Element, one: AtomEntry) -> None:
    if one.lang:
        entry.set(_LANG, one.lang)
    _add(entry, "id", one.id)
    _add(entry, "title", one.title or "Untitled")
    _add(entry, "updated", timestamp(one.updated))
    _add(entry, "published", timestamp(one.published))
    author = SubElement(entry, "author")
    _add(author, "name", one.author or "Unknown")
    if one.uri:
        _add(author, "uri", one.uri)
    for tag in one.tags:
        SubElement(entry, "category", term=xml_text(tag))
    _links(entry, [("alternate", one.url)])
    for media in one.media:
        about = {"rel": "enclosure", "type": media.media_type, "length": str(media.size)}
        SubElement(entry, "link", {**about, "href": xml_text(media.url)})
    # Whoever has neither a web page nor a text to lead to must have a text (4.1.2), even an empty one.
    if one.summary:
        _add(entry, "summary", one.summary)
    _add(entry, "content", one.html, type="html")


def _links(parent: Element, links: Iterable[tuple[str, str | None]]) -> None:
    for rel, address in links:
        if address:
            SubElement(parent, "link", rel=rel, href=xml_text(address))


def _add(parent: Element, name: str, text: str, **attributes: str) -> None:
    SubElement(parent, name, attributes).text = xml_text(text)


def timestamp(time: int) -> str:
    """Write ms since 1970 as RFC 3339, which ends with the year 9999."""
    # Windows converts no timestamp before 1970 or after 3000.
    moment = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=min(time, _LATEST_MS))
    return moment.isoformat(timespec="seconds")
