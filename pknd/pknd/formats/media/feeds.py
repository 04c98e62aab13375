"""Feeds, lists of feeds, and pages that name feeds: only for `media.process`, which confines it."""

from __future__ import annotations

import calendar
import html
import io
import json
import re
import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any
from urllib.parse import urljoin
from xml.etree import ElementTree

import feedparser
import lxml.html

from pknd.formats.media.feed_facts import (
    MOST_ENCLOSURES,
    MOST_ENTRIES,
    MOST_LISTED_FEEDS,
    MOST_TEXT_CHARS,
    Enclosure,
    FeedEntry,
    FeedFacts,
    ListedFeed,
    packed_feed,
    packed_list,
)
from pknd.formats.media.feed_texts import markdown_of, plain

_FEED_TYPES = ("application/rss+xml", "application/atom+xml", "application/feed+json", "application/json")
_FEED_BEGINS = re.compile(rb"<(?:\w+:)?(?:rss|feed|rdf)[\s>]", re.IGNORECASE)
_HEAD_BYTES = 4096
# What is in CDATA and comments is no tag; tags of broken feeds are not always closed.
_TAG = re.compile(rb"<!\[CDATA\[.*?(?:\]\]>|\Z)|<!--.*?(?:-->|\Z)|<(/?)[A-Za-z][^>]*?(/?)>", re.DOTALL)
_BARE_AMPERSAND = re.compile(r"&(?!(?:amp|lt|gt|quot|apos|#\d+|#x[0-9a-fA-F]+);)")
_ENDS_READ = 2 * MOST_ENTRIES
_MOST_DEPTH = 5_000
_PLAYED = ("audio/", "video/")
_MOST_TAGS, _MOST_FOUND = 32, 10
_TITLE_CHARS, _ADDRESS_CHARS = 500, 4_000
_ALL_TEXT_CHARS = 8 * 1024 * 1024

# Nothing can be loaded later: the process opens no file once it has begun.
warnings.simplefilter("ignore")
feedparser.parse(io.BytesIO(b"<rss><channel><item><pubDate>1 Jan 2026</pubDate></item></channel></rss>"))
markdown_of("<p>text</p>", "http://localhost/")


def read_feed(data: bytes, address: str, media_type: str) -> bytes:
    """Read a feed in UTF-8, or the addresses of the feeds that a page names."""
    found = _json_feed(data, address) if data.lstrip()[:1] == b"{" else None
    return packed_feed(found or _xml_feed(data, address, media_type))


def read_list(data: bytes) -> bytes:
    """Read the feeds of an OPML file; what is wrong in it is left out."""
    # Many readers write the & of titles and addresses as it is.
    text = _BARE_AMPERSAND.sub("&amp;", data.decode().lstrip())
    root = ElementTree.fromstring(text)  # noqa: S314 - this process has little memory, time and nothing to read
    found: dict[str, ListedFeed] = {}
    for outline, folders in _outlines(root, ()):
        url = (outline.get("xmlUrl") or outline.get("xmlurl") or "").strip()
        if url and url not in found and len(found) < MOST_LISTED_FEEDS:
            title = outline.get("title") or outline.get("text") or ""
            stated = (part.strip(" /") for part in (outline.get("category") or "").split(","))
            tags = dict.fromkeys(filter(None, ("/".join(folders), *stated)))
            found[url] = ListedFeed(url[:_ADDRESS_CHARS], _one_line(title), tuple(tags)[:_MOST_TAGS])
    return packed_list(list(found.values()))


def _outlines(
    element: ElementTree.Element, folders: tuple[str, ...]
) -> Iterator[tuple[ElementTree.Element, tuple[str, ...]]]:
    for child in element:
        if child.tag == "outline" and not (child.get("xmlUrl") or child.get("xmlurl")):
            name = _one_line(child.get("title") or child.get("text") or "")
            yield from _outlines(child, (*folders, name) if name else folders)
        else:
            if child.tag == "outline":
                yield child, folders
            yield from _outlines(child, folders)


def _xml_feed(data: bytes, address: str, media_type: str) -> FeedFacts:
    if "html" in media_type and _FEED_BEGINS.search(data[:_HEAD_BYTES]) is None:
        return FeedFacts(False, feeds=tuple(_feeds_of_page(data, address)))
    if len(entries_xml := data.split(b"</item>")) > 2 * _ENDS_READ:
        # Thousands of entries would take too long, and the newest are at one end.
        data = b"</item>".join(entries_xml[:_ENDS_READ] + entries_xml[-_ENDS_READ:])
    _check_depth(data)
    headers = {"content-location": address, "content-type": "application/xml; charset=utf-8"}
    read = feedparser.parse(io.BytesIO(data), response_headers=headers, sanitize_html=False)
    if not read.version:
        return FeedFacts(False, feeds=tuple(_feeds_of_page(data, address)))
    base = _address(read.feed.get("link"), address)
    entries = _newest([(_stamp(one), one) for one in read.entries])
    left = _ALL_TEXT_CHARS
    found = []
    for time, one in entries:
        entry = _xml_entry(one, time, base or address, min(left, MOST_TEXT_CHARS))
        left -= len(entry.text)
        found.append(entry)
    return FeedFacts(True, _title(read.feed.get("title")), base, tuple(found))


def _xml_entry(one: Mapping[str, Any], time: int | None, base: str, most: int) -> FeedEntry:
    url = _address(one.get("link"), base)
    texts = [*one.get("content", ()), one.get("summary_detail") or {}]
    longest = max(texts, key=lambda text: len(text.get("value") or ""))
    source = longest.get("value") or ""
    if longest.get("type") == "text/plain" and "</" not in source:
        source = "".join(f"<p>{html.escape(part)}</p>" for part in source.split("\n\n"))
    links = [link for link in one.get("links", ()) if link.get("rel") == "enclosure"]
    links += [media for media in one.get("media_content", ()) if str(media.get("type")).startswith(_PLAYED)]
    return FeedEntry(
        id=str(one.get("id") or "")[:_ADDRESS_CHARS] or url,
        url=url,
        title=_title(one.get("title")),
        text=markdown_of(source[:most], url or base),
        author=_one_line(one.get("author") or ""),
        time=time,
        tags=_tags(tag.get("label") or tag.get("term") for tag in one.get("tags", ())),
        enclosures=_enclosures(
            (
                link.get("href") or link.get("url"),
                link.get("type"),
                link.get("length") or link.get("filesize"),
            )
            for link in links
        ),
    )


def _json_feed(data: bytes, address: str) -> FeedFacts | None:
    """Read a JSON Feed (version 1 or 1.1); None where it is none."""
    read = json.loads(data.decode("utf-8", "replace"))
    if not str(read.get("version", "")).startswith("https://jsonfeed.org/version/"):
        return None
    given = [one for one in read.get("items") or () if isinstance(one, dict)]
    base = _address(read.get("home_page_url"), address)
    dated = [(_iso_stamp(one.get("date_published") or one.get("date_modified")), one) for one in given]
    return FeedFacts(
        True,
        _title(read.get("title")),
        base,
        tuple(_json_entry(one, time, base or address) for time, one in _newest(dated)),
    )


def _json_entry(one: Mapping[str, Any], time: int | None, base: str) -> FeedEntry:
    url = _address(one.get("url") or one.get("external_url"), base)
    source = str(one.get("content_html") or "")
    if not source:
        text = str(one.get("content_text") or one.get("summary") or "")
        source = "".join(f"<p>{html.escape(part)}</p>" for part in text.split("\n\n"))
    authors = one.get("authors") or [one.get("author") or {}]
    return FeedEntry(
        id=str(one.get("id") or "")[:_ADDRESS_CHARS] or url,
        url=url,
        title=_title(one.get("title")),
        text=markdown_of(source[: _ALL_TEXT_CHARS // MOST_ENTRIES], url or base),
        author=_one_line(", ".join(str(who.get("name") or "") for who in authors)),
        time=time,
        tags=_tags(one.get("tags") or ()),
        enclosures=_enclosures(
            (part.get("url"), part.get("mime_type"), part.get("size_in_bytes"))
            for part in one.get("attachments") or ()
        ),
    )


def _feeds_of_page(data: bytes, address: str) -> Iterator[str]:
    """List the feeds that a page names, comments last: those are seldom meant."""
    try:
        page = lxml.html.fromstring(data)
    except (ValueError, lxml.etree.ParserError):
        return
    base = urljoin(address, next(iter(page.xpath("//base/@href")), ""))
    links = [
        link
        for link in page.xpath("//link[@href]")
        if "alternate" in (link.get("rel") or "").lower().split()
        and (link.get("type") or "").partition(";")[0].strip().lower() in _FEED_TYPES
    ]
    links.sort(key=lambda link: "comment" in f"{link.get('title')} {link.get('href')}".lower())
    found = (_address(link.get("href"), base) for link in links)
    yield from [one for one in dict.fromkeys(found) if one][:_MOST_FOUND]


def _check_depth(data: bytes) -> None:
    """Refuse a feed of thousands of tags within each other, which would take minutes.

    Raises:
        ValueError: it is one.
    """
    depth = 0
    for tag in _TAG.finditer(data):
        if tag[1] is not None:
            depth += -1 if tag[1] else not tag[2]
            if depth > _MOST_DEPTH:
                raise ValueError("its tags are nested too deeply")


def _newest(entries: Sequence[tuple[int | None, Any]]) -> list[tuple[int | None, Any]]:
    """Put the newest first. Without dates the order of the feed counts, which is mostly the same."""
    if all(time is not None for time, _ in entries):
        entries = sorted(entries, key=lambda entry: entry[0] or 0, reverse=True)
    return list(entries[:MOST_ENTRIES])


def _stamp(one: Mapping[str, Any]) -> int | None:
    parsed = one.get("published_parsed") or one.get("updated_parsed")
    with suppress(TypeError, ValueError, OverflowError):
        return max(calendar.timegm(parsed) * 1000, 0) if parsed else None
    return None


def _iso_stamp(text: object) -> int | None:
    with suppress(ValueError, OverflowError):
        return max(round(datetime.fromisoformat(str(text)).timestamp() * 1000), 0)
    return None


def _title(text: object) -> str:
    with suppress(ValueError, lxml.etree.ParserError):
        return _one_line(plain(str(text or "")))
    return _one_line(str(text))


def _one_line(text: str) -> str:
    return " ".join(text.split())[:_TITLE_CHARS]


def _address(given: object, base: str) -> str:
    with suppress(ValueError):
        found = urljoin(base, str(given or "").strip()) if given else ""
        if found.startswith(("http://", "https://")) and len(found) <= _ADDRESS_CHARS:
            return found
    return ""


def _tags(given: Any) -> tuple[str, ...]:
    return tuple(dict.fromkeys(_one_line(str(tag)) for tag in given if tag))[:_MOST_TAGS]


def _enclosures(given: Any) -> tuple[Enclosure, ...]:
    found: dict[str, Enclosure] = {}
    for url, media_type, size in given:
        if (address := _address(url, "")) and address not in found:
            text = str(size or "")
            length = int(text) if text.isascii() and text.isdigit() and len(text) < 14 else 0
            found[address] = Enclosure(address, _one_line(str(media_type or "")).lower(), length)
    return tuple(found.values())[:MOST_ENCLOSURES]
