"""Links and embedded files of a text, as items."""

from __future__ import annotations

import html
import re
import sqlite3
from collections.abc import Mapping, Sequence
from urllib.parse import quote

from pkn_protocol.control.items import Linked
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.targets import link_key
from pknd.library.authoring.link_tables import current_items, targets_in
from pknd.storage.store.records.links import linked_ids

PICTURES = ("image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "image/bmp", "image/svg+xml")
"""Pictures that browsers draw."""
_EMBEDDED = re.compile(r'<img src="([^"<>]*)" alt="([^"<>]*)"[^<>]*>')
_SCHEME = "pkn:"


class Links:
    """Addresses of the items that a text links to, by what the text calls them."""

    def __init__(self, linked: Sequence[Linked], targets: Mapping[str, str]) -> None:
        self._linked = {one.id: one for one in linked}
        self._targets = {link_key(href): item for href, item in targets.items()}

    def item(self, href: str) -> str | None:
        """Return the id of the item that a link means."""
        return _reference(href) if href.startswith(_SCHEME) else self._targets.get(link_key(href.strip()))

    def find(self, href: str) -> str | None:
        """Return the address of that item in the page."""
        item = self.item(href)
        return None if item is None else f"/items/{quote(item, safe='')}"

    def in_place(self, rendered: str) -> str:
        """Turn embedded recordings and films into players, and other items that are no pictures into links.

        Markdown writes all of them as pictures. The result still has to be cleaned.
        """
        return _EMBEDDED.sub(self._embedded, rendered)

    def _embedded(self, picture: re.Match[str]) -> str:
        source, words = picture.groups()
        item = self.item(html.unescape(source))
        target = self._linked.get(item or "")
        if target is None:
            # A note may embed a part of itself.
            return (
                picture[0]
                if item is None or source.startswith(_SCHEME)
                else f'<a href="{source}">{words}</a>'
            )
        if target.media_type in PICTURES:
            return picture[0]
        words = words or html.escape(target.title)
        if tag := player_of(target.media_type):
            return f'<{tag} src="{source}" title="{words}"></{tag}>'
        return f'<a href="{source}">{words}</a>'


def links_in(db: sqlite3.Connection, record: Record, text: str) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Describe the held items that a record links to, and name the item of each link in its text."""
    linked, targets = described_targets(db, targets_in(db, record, text), linked_ids(db, record))
    return tuple(one for one in linked if one.id != cid_text(record.item_id)), targets


def described_targets(
    db: sqlite3.Connection, targets: Mapping[str, Cid], others: Sequence[Cid] = ()
) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Describe those targets that this machine holds."""
    items = current_items(db, dict.fromkeys((*others, *targets.values())))
    linked = tuple(
        Linked(cid_text(cid), item.title, item.name, None if item.payload is None else item.payload.type)
        for cid, item in items.items()
    )
    return linked, {href: cid_text(cid) for href, cid in targets.items() if cid in items}


def player_of(media_type: str | None) -> str | None:
    """Name the HTML element that plays a content."""
    kind = "audio" if media_type == "application/ogg" else (media_type or "").partition("/")[0]
    return kind if kind in ("audio", "video") else None


def _reference(href: str) -> str:
    return href.removeprefix(_SCHEME).partition("#")[0]
