"""Feeds and web pages that name feeds: only for `media.process`, which confines it."""

from __future__ import annotations

import calendar
import io
import json
import re
import warnings
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from time import struct_time
from typing import Any
from urllib.parse import urljoin

import feedparser
import lxml.html

from pkn_protocol.media_types import media_type_for
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.media.feed_facts import (
    MAX_ENCLOSURES,
    MAX_ENTRIES,
    MAX_EPISODES,
    MAX_TAGS,
    MAX_TEXT_CHARS,
    MAX_TRANSCRIPTS,
    Enclosure,
    FeedEntry,
    FeedFacts,
    packed_feed,
)
from pknd.formats.media.feed_texts import ADDRESS_CHARS, absolute, html_of, markdown_of, one_line, plain

_DAY_MS = 86_400_000
_LATEST_MS = 7_258_118_400_000
"""The year 2200. Programs write the years 1, 1970 and 9999 for "no date"."""
_CLOCK = re.compile(r"(?<![\d:+-])([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?\s*([ap]m\b)?", re.IGNORECASE)
_CLEAR = re.compile(r"\d{4}(?:-\d\d)?$|.*\b(?:jan|feb|ma[ry]|apr|ju[nl]|aug|sep|oct|nov|dec)", re.IGNORECASE)
"""Forms that only feedparser reads, and in which it cannot mix up day and month."""
_FEED_TYPES = ("application/rss+xml", "application/atom+xml", "application/feed+json", "application/json")
_FEED_BEGINS = re.compile(rb"<(?:\w+:)?(?:rss|feed|rdf)[\s>]", re.IGNORECASE)
_HEAD_BYTES = 4096
# What is in CDATA and comments is no tag; tags of broken feeds are not always closed.
_TAG = re.compile(rb"<!\[CDATA\[.*?(?:\]\]>|\Z)|<!--.*?(?:-->|\Z)|<(/?)[A-Za-z][^>]*?(/?)>", re.DOTALL)
_JSON_VERSION = re.compile(r"(?:https?://)?(?:www\.)?jsonfeed\.org/version/")
# feedparser takes these for the entry's own.
_OF_MEDIA = re.compile(rb"<(/?)media:(title|description)(?:\s[^<>]*?)?(/?)>")
# feedparser keeps only the last element of a name that it does not know, so each gets a name of its own.
_TRANSCRIPT = re.compile(rb"<podcast:transcript(\s[^<>]*?)/?>|</podcast:transcript\s*>")
_TRANSCRIPT_NAME = "podcasttranscript"
_TRANSCRIPT_FORMATS = {"vtt": 0, "srt": 1, "x-subrip": 1}
"""By the end of their type or address. WebVTT comes first, since it names speakers."""
_ENDS_READ = 2 * MAX_ENTRIES
_EPISODE = re.compile(rb"""<enclosure\s[^<>]{0,4000}type=["'](?:audio|video)/""")
_MAX_DEPTH = 5_000
_PLAYED = ("audio", "video")
_MAX_LINKED_FEEDS = 10
_ALL_TEXT_CHARS = 8 * 1024 * 1024

# Nothing can be loaded later: the process opens no file once it has begun.
warnings.simplefilter("ignore")
feedparser.parse(io.BytesIO(b"<rss><channel><item><pubDate>1 Jan 2026</pubDate></item></channel></rss>"))
markdown_of("<p>text</p>", "http://localhost/")


def read_feed(data: bytes, address: str, media_type: str) -> bytes:
    """Read a feed in UTF-8, or the addresses of the feeds that a web page names."""
    found = _json_feed(data, address) if data.lstrip()[:1] == b"{" else None
    return packed_feed(found or _xml_feed(data, address, media_type))


def _xml_feed(data: bytes, address: str, media_type: str) -> FeedFacts:
    if "html" in media_type and _FEED_BEGINS.search(data[:_HEAD_BYTES]) is None:
        return FeedFacts(False, feeds=tuple(_feeds_in_html(data, address)))
    entries_xml = data.split(b"</item>")
    most = MAX_EPISODES if 2 * len(_EPISODE.findall(data)) > len(entries_xml) else MAX_ENTRIES
    ends = max(_ENDS_READ, most + 1)
    if skipped := len(entries_xml[ends:-ends]):
        # Thousands of entries would take too long, and the newest are at one end.
        data = b"</item>".join(entries_xml[:ends] + entries_xml[-ends:])
    _check_depth(data)
    data = _OF_MEDIA.sub(rb"<\1media\2\3>", data)
    data = _TRANSCRIPT.sub(_numbered, data)
    headers = {"content-location": address, "content-type": "application/xml; charset=utf-8"}
    read = feedparser.parse(
        io.BytesIO(data), response_headers=headers, sanitize_html=False, resolve_relative_uris=False
    )
    if not read.get("version"):
        return FeedFacts(False, feeds=tuple(_feeds_in_html(data, address)))
    base = absolute(read.feed.get("link"), address)
    entries = _newest([(_stamp(one), one) for one in read.entries], most)
    left = _ALL_TEXT_CHARS
    found = []
    for time, one in entries:
        entry = _xml_entry(one, time, address, base or address, min(left, MAX_TEXT_CHARS))
        left -= len(entry.text)
        found.append(replace(entry, transcripts=_transcripts(one, read.feed.get("language") or "", address)))
    older, moved_to = (
        skipped + len(read.entries) - len(found),
        absolute(read.feed.get("itunes_new-feed-url"), address),
    )
    return FeedFacts(True, _title(read.feed), base, tuple(found), (), older, moved_to)


def _xml_entry(one: Mapping[str, Any], time: int | None, address: str, base: str, most: int) -> FeedEntry:
    url = absolute(one.get("link"), base)
    texts = [*one.get("content", ()), one.get("summary_detail") or {}]
    longest = max(texts, key=lambda text: len(text.get("value") or ""))
    source = longest.get("value") or _caption(one, "description") or one.get("subtitle") or ""
    if (not longest.get("value") or longest.get("type") == "text/plain") and not re.search(
        r"</|<br\b", source
    ):
        source = html_of(source)
    # Without xml:base, links in a text are meant as on the web page of the entry.
    text_base = (url or base) if longest.get("base") in (None, "", address) else longest["base"]
    links = [link for link in one.get("links", ()) if link.get("rel") == "enclosure"]
    links += [media for media in one.get("media_content", ()) if _is_played(media)]
    return FeedEntry(
        id=str(one.get("id") or "")[:ADDRESS_CHARS] or url,
        url=url,
        title=_title(one),
        text=markdown_of(source[:most], text_base),
        author=one_line(one.get("author") or ""),
        time=time,
        tags=_tags(tag.get("label") or tag.get("term") for tag in one.get("tags", ())),
        enclosures=_enclosures(
            (
                (
                    link.get("href") or link.get("url"),
                    link.get("type"),
                    link.get("length") or link.get("filesize"),
                )
                for link in links
            ),
            url or base,
        ),
    )


def _numbered(tag: re.Match[bytes]) -> bytes:
    return b"<%s%d%s/>" % (_TRANSCRIPT_NAME.encode(), tag.start(), tag[1]) if tag[1] else b""


def _transcripts(one: Mapping[str, Any], language: str, base: str) -> tuple[str, ...]:
    """List the addresses of an entry's transcripts with times. Those in the feed's language come first."""
    ranks = {}
    for name, stated in one.items():
        if name.startswith(_TRANSCRIPT_NAME) and isinstance(stated, dict):
            url = absolute(stated.get("url"), base)
            kinds = (stated.get("type", "").partition(";")[0], url.partition("?")[0])
            rank = [_TRANSCRIPT_FORMATS.get(re.split("[/.]", kind.lower())[-1]) for kind in kinds]
            is_foreign = (stated.get("language") or language)[:2].lower() != language[:2].lower()
            if url and rank != [None, None]:
                ranks[url] = is_foreign, rank[0] if rank[0] is not None else rank[1]
    return tuple(sorted(ranks, key=ranks.__getitem__))[:MAX_TRANSCRIPTS]


def _caption(one: Mapping[str, Any], part: str) -> str:
    """Return the title or description of an entry's media, which stands in if the entry has none."""
    found = one.get(f"media{part}")
    return found if isinstance(found, str) else ""


def _is_played(media: Mapping[str, Any]) -> bool:
    kind = _media_type(media.get("type"), str(media.get("url")))
    # A video of no known type is mostly the web page of a player.
    return kind.startswith(_PLAYED) or media.get("medium") == "audio"


def _json_feed(data: bytes, address: str) -> FeedFacts | None:
    """Read a JSON Feed (version 1 or 1.1); None where it is none."""
    read = json.loads(data.decode("utf-8", "replace"), strict=False)
    if not _JSON_VERSION.match(str(read.get("version")).strip()) and not _has_json_entries(read):
        return None
    given = _objects(read.get("items"))
    base = absolute(read.get("home_page_url"), address)
    dated = [
        (_entry_time(str(one.get("date_published"))) or _entry_time(str(one.get("date_modified"))), one)
        for one in given
    ]
    return FeedFacts(
        True,
        _title(read),
        base,
        tuple(_json_entry(one, time, base or address) for time, one in _newest(dated, MAX_ENTRIES)),
        older=len(dated[MAX_ENTRIES:]),
    )


def _has_json_entries(read: Mapping[str, Any]) -> bool:
    return any("content_html" in one or "content_text" in one for one in _objects(read.get("items")))


def _objects(value: object) -> list[dict[str, Any]]:
    return [one for one in _values(value) if isinstance(one, dict)]


def _values(value: object) -> list[Any]:
    """Read a list, for which some feeds write its only value."""
    return value if isinstance(value, list) else [value]


def _json_entry(one: Mapping[str, Any], time: int | None, base: str) -> FeedEntry:
    url = absolute(one.get("url") or one.get("external_url"), base)
    source = str(one.get("content_html") or "")
    if not source:
        source = html_of(str(one.get("content_text") or one.get("summary") or ""))
    authors = _values(one.get("authors") or one.get("author"))
    names = (who.get("name") if isinstance(who, dict) else who for who in authors)
    return FeedEntry(
        id=str(one.get("id") or "")[:ADDRESS_CHARS] or url,
        url=url,
        title=_title(one),
        text=markdown_of(source[: _ALL_TEXT_CHARS // MAX_ENTRIES], url or base),
        author=one_line(", ".join(str(name) for name in names if name)),
        time=time,
        tags=_tags(_values(one.get("tags"))),
        enclosures=_enclosures(
            (
                (part.get("url"), part.get("mime_type"), part.get("size_in_bytes"))
                for part in _objects(one.get("attachments"))
            ),
            url or base,
        ),
    )


def _feeds_in_html(data: bytes, address: str) -> Iterator[str]:
    """List the feeds that a web page names, comments last: those are seldom meant."""
    try:
        document = lxml.html.fromstring(data)
    except (ValueError, lxml.etree.ParserError):
        return
    base = urljoin(address, next(iter(document.xpath("//base/@href")), ""))
    links = [
        link
        for link in document.xpath("//link[@href]")
        if "alternate" in (link.get("rel") or "").lower().split()
        and (link.get("type") or "").partition(";")[0].strip().lower() in _FEED_TYPES
    ]
    links.sort(key=lambda link: "comment" in f"{link.get('title')} {link.get('href')}".lower())
    found = (absolute(link.get("href"), base) for link in links)
    yield from [one for one in dict.fromkeys(found) if one][:_MAX_LINKED_FEEDS]


def _check_depth(data: bytes) -> None:
    """Refuse a feed of thousands of tags within each other, which would take minutes.

    Raises:
        ValueError: it is one.
    """
    depth = 0
    for tag in _TAG.finditer(data):
        if tag[1] is not None:
            depth += -1 if tag[1] else not tag[2]
            if depth > _MAX_DEPTH:
                raise ValueError("its tags are nested too deeply")


def _newest(entries: Sequence[tuple[int | None, Any]], most: int) -> list[tuple[int | None, Any]]:
    """Put the newest first. Without dates the order of the feed counts, which is mostly the same."""
    if all(time is not None for time, _ in entries):
        entries = sorted(entries, key=lambda entry: entry[0] or 0, reverse=True)
    return list(entries[:most])


def _stamp(one: Mapping[str, Any]) -> int | None:
    names = ("published", "updated", "created")
    return next(
        filter(None, (_entry_time(one.get(name) or "", one.get(f"{name}_parsed")) for name in names)), None
    )


def _title(one: Mapping[str, Any]) -> str:
    return one_line(plain(str(one.get("title") or one.get("itunes_title") or _caption(one, "title"))))


def _tags(given: Any) -> tuple[str, ...]:
    return tuple(dict.fromkeys(one_line(str(tag)) for tag in given if tag))[:MAX_TAGS]


def _media_type(stated: object, url: str) -> str:
    """Return the stated type of an enclosure, or that of its suffix. feedparser says HTML for none."""
    kind = one_line(str(stated or "")).lower().partition(";")[0]
    if "/" in kind and kind not in ("text/html", "application/octet-stream"):
        return kind
    return media_type_for(url.partition("?")[0]) or kind


def _enclosures(given: Any, base: str) -> tuple[Enclosure, ...]:
    found: dict[str, Enclosure] = {}
    for url, media_type, size in given:
        if (address := absolute(url, base)) and address not in found:
            text = str(size or "")
            length = int(text) if text.isascii() and text.isdigit() and len(text) < 14 else 0
            found[address] = Enclosure(address, _media_type(media_type, address), length)
    return tuple(found.values())[:MAX_ENCLOSURES]


def _has_zone(text: str, clock: re.Match[str]) -> bool:
    """Tell whether the time of day was read with its zone: then another time gives another moment."""
    return moment_of(f"{text[: clock.start()]}01:01{text[clock.end(2) :]}") != moment_of(text)


def _entry_time(text: str, parsed: struct_time | None = None) -> int | None:
    """Read a date in ms since 1970, or None if it is not clear.

    `parsed` is feedparser's reading. It knows rare forms, but makes up a day for those that it misreads.
    """
    found = moment_of(text)
    guess = calendar.timegm(parsed) * 1000 if parsed and 1970 <= parsed.tm_year <= 9999 else None
    if found is None:
        found = guess if _CLEAR.match(text.strip()) else None
    elif found % _DAY_MS == 0 and (clock := _CLOCK.search(text)) and not _has_zone(text, clock):
        # The time of day orders the entries, also without a zone.
        hour = int(clock[1]) % 12 + 12 * (clock[4].lower() == "pm") if clock[4] else int(clock[1])
        found += ((hour * 60 + int(clock[2])) * 60 + int(clock[3] or 0)) * 1000
    return found if found is not None and _DAY_MS <= found < _LATEST_MS else None
