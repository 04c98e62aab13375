"""Lists of feeds (OPML): only for `media.process`, which confines it.

Many programs write `&`, `<` and quotes into attributes as they are. A parser of XML gives up on such a file,
and one that recovers loses the address behind the fault. So the file is split at its outlines.
"""

from __future__ import annotations

import re

from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.media.feed_facts import MAX_LISTED_FEEDS, MAX_TAGS, ListedFeed, packed_list
from pknd.formats.media.feed_texts import ADDRESS_CHARS, one_line, plain

_COMMENT = re.compile(r"(?<=>)\s*<!--.*?-->", re.DOTALL)
_OUTLINE = re.compile(r"(?=</?outline[\s/>]|</body>)", re.IGNORECASE)
# A value ends at the quote that another attribute, or the end of the tag, follows.
_VALUE = r"""\s*=\s*(["'])(.*?)\1(?=\s*[\w:.-]+\s*=|\s*/?>)"""
# Only whole references: `&copy=1` is a part of an address.
_REFERENCE = re.compile(r"&#?\w{1,32};")
_FEED_SCHEME = re.compile(r"^(?:feed|itpc|pcast|podcast):(?://)?(https?://)?", re.IGNORECASE)


def read_list(data: bytes) -> bytes:
    """Read the feeds of an OPML file; no bytes if it is none."""
    head, *tags = _OUTLINE.split(_COMMENT.sub("", data.decode()))
    if not tags and "<opml" not in head.lower():
        return b""
    found: dict[str, ListedFeed] = {}
    folders: list[str] = []
    for tag in tags:
        if tag.startswith("</"):
            del folders[-1:]
            continue
        url = _FEED_SCHEME.sub(lambda old: old[1] or "http://", _attribute(tag, "xmlUrl"))[:ADDRESS_CHARS]
        title = one_line(plain(_attribute(tag, "title") or _attribute(tag, "text")))
        if url and len(found) < MAX_LISTED_FEEDS:
            first = found.get(url, ListedFeed(url, title))
            stated = (part.strip(" /") for part in _attribute(tag, "category").split(","))
            names = dict.fromkeys(filter(None, (*first.tags, "/".join(filter(None, folders)), *stated)))
            found[url] = ListedFeed(url, first.title, tuple(names)[:MAX_TAGS])
        if not tag.rstrip().endswith("/>"):
            folders.append("" if url else title)
    return packed_list(list(found.values()))


def _attribute(tag: str, name: str) -> str:
    found = re.search(rf"""(?<=[\s"']){name}{_VALUE}""", tag, re.IGNORECASE | re.DOTALL)
    return "" if found is None else _REFERENCE.sub(lambda one: unescape(one[0]), found[2]).strip()
