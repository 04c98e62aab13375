"""List of feeds as an OPML file, which other feed readers can import."""

from __future__ import annotations

from collections.abc import Iterable
from xml.sax.saxutils import quoteattr

from pknd.formats.xml_text import sanitize_xml_text
from pknd.storage.store.sources.feeds import StoredFeed


def render_opml(feeds: Iterable[StoredFeed]) -> str:
    """Serialise feeds as OPML. Their tags become categories."""
    lines = [
        '<?xml version="1.0" encoding="UTF-8"?>',
        '<opml version="2.0">',
        "<head><title>Feeds</title></head>",
        "<body>",
    ]
    for feed in feeds:
        fields = {
            "type": "rss",
            "text": feed.title or feed.url,
            "title": feed.title or feed.url,
            "xmlUrl": feed.url,
            "htmlUrl": feed.site,
            "category": ",".join(feed.tags),
        }
        attributes = " ".join(f"{name}={_quote_attribute(value)}" for name, value in fields.items() if value)
        lines.append(f"<outline {attributes}/>")
    return "\n".join([*lines, "</body>", "</opml>", ""])


def _quote_attribute(text: str) -> str:
    """Quote a value without the control characters that XML cannot have."""
    return quoteattr(sanitize_xml_text(text, ""))
