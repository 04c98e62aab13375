"""Writer of podcasts as RSS 2.0 with Apple's tags. Apple's player reads no Atom."""

from __future__ import annotations

from collections import Counter
from datetime import datetime
from email.utils import format_datetime
from html import escape
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from pkn_protocol.control.feeds import Podcast
from pknd.formats.xml_text import xml_text
from pknd.transfer.exporting.atom import AtomEntry, AtomFeed, timestamp

_NAMESPACES = {
    "xmlns:itunes": "http://www.itunes.com/dtds/podcast-1.0.dtd",
    "xmlns:atom": "http://www.w3.org/2005/Atom",
}
_PLAYER_TYPES = {"audio/mp4": "audio/x-m4a"}
"""Apple's names of media types, where they differ from the registered ones."""


def rss_text(feed: AtomFeed, podcast: Podcast, *, now: int) -> bytes:
    """Write the entries that have a recording. An empty podcast has been updated at `now` (ms)."""
    episodes = [entry for entry in feed.entries if entry.media]
    title = podcast.title or feed.title or "Podcast"
    root = Element("rss", {"version": "2.0", **_NAMESPACES})
    channel = SubElement(root, "channel")
    _add(channel, "generator", "pkn")
    _add(channel, "title", title)
    _add(channel, "link", feed.site or feed.url or "")
    _add(channel, "description", podcast.description or title)
    languages = Counter(episode.lang for episode in episodes if episode.lang)
    if language := podcast.lang or max(languages, key=languages.__getitem__, default=None):
        _add(channel, "language", language.lower())
    _add(channel, "lastBuildDate", _date(max((episode.updated for episode in episodes), default=now)))
    if feed.url:
        SubElement(channel, "atom:link", rel="self", type="application/rss+xml", href=xml_text(feed.url))
    _add(channel, "itunes:author", feed.author or "Unknown")
    _add(channel, "itunes:explicit", "true" if podcast.explicit else "false")
    if podcast.cover:
        SubElement(channel, "itunes:image", href=xml_text(podcast.cover))
    if podcast.category:
        parent = channel
        for name in podcast.category.split("/", 1):
            parent = SubElement(parent, "itunes:category", text=xml_text(name.strip()))
    for episode in episodes:
        _episode(SubElement(channel, "item"), episode)
    indent(root)
    return b'<?xml version="1.0" encoding="UTF-8"?>\n' + tostring(root, "unicode").encode() + b"\n"


def _episode(item: Element, entry: AtomEntry) -> None:
    recording = entry.media[0]
    _add(item, "guid", entry.id, isPermaLink="false")
    _add(item, "title", entry.title or "Untitled")
    _add(item, "pubDate", _date(entry.published))
    if entry.summary:
        # Players take a description for HTML.
        _add(item, "description", escape(entry.summary, quote=False))
    for tag in entry.tags:
        _add(item, "category", tag)
    media_type = _PLAYER_TYPES.get(recording.media_type, recording.media_type)
    about = {"url": xml_text(recording.url), "length": str(recording.size), "type": xml_text(media_type)}
    SubElement(item, "enclosure", about)
    _add(item, "itunes:author", entry.author or "Unknown")
    if recording.duration_ms:
        _add(item, "itunes:duration", str(max(round(recording.duration_ms / 1000), 1)))


def _add(parent: Element, name: str, text: str, **attributes: str) -> None:
    SubElement(parent, name, attributes).text = xml_text(text)


def _date(time: int) -> str:
    """Write ms since 1970 as RFC 2822."""
    return format_datetime(datetime.fromisoformat(timestamp(time)))
