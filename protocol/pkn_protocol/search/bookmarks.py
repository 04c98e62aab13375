"""Bookmarks in search: the words of bookmarked pages, and canonical URLs (SPEC, Search, Bookmarks)."""

from __future__ import annotations

from urllib.parse import unquote, urlsplit

from pkn_protocol.records.model import Item, Record
from pkn_protocol.text.sketch import BadSketch, Sketch, decode_sketch

_TRACKING_PARAMETERS = ("utm_", "fbclid=", "gclid=", "msclkid=", "mc_cid=", "mc_eid=", "igshid=")


def has_page(record: Record) -> bool:
    """Tell whether a record is a bookmark with a sketch of its web page's words."""
    item = record.body
    return (
        record.kind == "bookmark"
        and isinstance(item, Item)
        and None not in (item.page_sketch, item.url, item.lang)
    )


def page_words(record: Record) -> Sketch | None:
    """Decode a bookmark's sketch of its web page, or return None if it has no valid one.

    The sketch cannot be checked against a text, so trust it only from authors within the horizon.
    """
    item = record.body
    if not isinstance(item, Item) or not has_page(record):
        return None
    try:
        return decode_sketch(item.page_sketch or b"")
    except BadSketch:
        return None


def address_of(record: Record) -> str | None:
    """Return the canonical address of a bookmark; None for other records."""
    item = record.body
    if record.kind != "bookmark" or not isinstance(item, Item) or item.url is None:
        return None
    return canonical_address(item.url)


def canonical_address(url: str) -> str:
    """Normalise a URL, so that different spellings of the same address compare equal."""
    try:
        parts = urlsplit(url)
        port = "" if parts.port in (None, 80, 443) else f":{parts.port}"
    except ValueError:
        return url
    if parts.scheme not in ("http", "https") or not parts.hostname or "\\" in parts.netloc:
        return url
    query = "&".join(
        parameter
        for parameter in parts.query.split("&")
        if parameter and not parameter.startswith(_TRACKING_PARAMETERS)
    )
    # Web applications name their pages in the fragment.
    route = parts.fragment if "/" in parts.fragment or parts.fragment.startswith("!") else ""
    path = unquote(parts.path, errors="backslashreplace").rstrip("/")
    return f"{parts.hostname.removeprefix('www.')}{port}{path}?{query}#{route}"
