"""Rewriting of a rendered text's links and embedded files, so that they lead to items."""

from __future__ import annotations

import html
import re
import sqlite3
from collections.abc import Mapping, Sequence
from urllib.parse import quote

from pkn_protocol.control.items import Linked
from pkn_protocol.control.references import ITEM_LINK, without_address
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.targets import link_key
from pknd.formats.capture.syntax.entities import unescape
from pknd.library.links.tables import current_items, is_trashed, targets_in
from pknd.library.links.titles import name_in_link, names_file
from pknd.storage.store.records.links import linked_ids

PICTURES = ("image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "image/bmp", "image/svg+xml")
"""Media types of pictures that browsers can display."""
EMBEDDED = re.compile(r'<img src="([^"<>]*)" alt="([^"<>]*)"[^<>]*>')
_LINK = re.compile(r'<a href="([^"<>]*)"([^<>]*)>([^<>]*)')
_NOTES = ("text/markdown", "text/plain")
_ID_START = "bafyrei"
_SCHEME = "pkn:"


class Links:
    """Map from each link in a text to the item that it leads to. Used to render the text."""

    def __init__(
        self,
        linked: Sequence[Linked],
        targets: Mapping[str, str],
        missing: Mapping[str, str] | None = None,
        own: str = "",
    ) -> None:
        self._own = own  # The text's item, which is not among `linked`.
        self._explains = missing is not None
        # Links to pages that do not exist yet, each with a URL to create the page, or "".
        self._missing = {link_key(href): address for href, address in (missing or {}).items()}
        self._linked = {one.id: one for one in linked}
        self._targets = {link_key(href): item for href, item in targets.items()}
        self.quoted: set[Linked] = set()
        """The items whose titles `in_place` has put into the text."""

    def item(self, href: str) -> str | None:
        """Return the id of the item that a link leads to, if any."""
        if (found := self._targets.get(link_key(href.strip()))) or not href.startswith(_SCHEME):
            return found
        named = href.removeprefix(_SCHEME).partition("#")[0]
        # With the beginning of an id it cannot be taken for the title of one of the reader's own notes.
        return named if named in self._linked else _ID_START + named.removeprefix(_ID_START)

    def find(self, href: str) -> str | None:
        """Return the URL in the web interface that a link leads to."""
        item = self.item(href)
        return (
            (self._missing.get(link_key(href)) or None) if item is None else f"/items/{quote(item, safe='')}"
        )

    def is_note(self, item: str) -> bool:
        """Tell whether a linked item is a text that another one can embed."""
        return item in self._linked and self._linked[item].media_type in _NOTES

    def in_place(self, rendered: str) -> str:
        """Adapt a text's links and embedded files for the web interface. The HTML still needs sanitizing."""
        # Markdown renders every embed as `<img>`. Audio and video need players, and other files need links.
        return _LINK.sub(self._link, EMBEDDED.sub(self._embedded, rendered))

    def _link(self, link: re.Match[str]) -> str:
        """Rewrite one HTML link for display. A broken link gets a tooltip that explains the problem."""
        href, rest, words = link.groups()
        plain = unescape(href)
        if address := ITEM_LINK.fullmatch(href):
            if address[1] in words and (target := self._linked.get(address[1])):
                words = self._quote(target)
            href = _SCHEME + without_address(href) + (address[3] or "").replace("#text-", "#")
        elif self._missing and link_key(plain) in self._missing:
            more = ". Click to write it" if self.find(plain) else ", or it is not shared with you"
            rest += f' title="This page does not exist yet{more}."'
        elif self._explains and (item := self._targets.get(link_key(plain.strip()))):
            if item != self._own and item not in self._linked:
                rest += ' title="This page is in the trash."'
        elif self._explains and name_in_link(plain) and not self.item(plain):
            if plain.startswith("[["):
                rest += ' title="It has not arrived yet, or it is not shared with you."'
            else:
                rest += ' title="This path leads to no page or file that you can read."'
        return f'<a href="{href}"{rest}>{words}'

    def _quote(self, target: Linked) -> str:
        self.quoted.add(target)
        return html.escape(target.title)

    def _embedded(self, picture: re.Match[str]) -> str:
        source, words = picture.groups()
        item = self.item(unescape(source))
        target = self._linked.get(item or "")
        if item is None and source.startswith("[[") and not names_file(unescape(source)):
            return f'<a href="{source}">{words}</a>'
        if target is None:
            # A note may embed a part of itself.
            return (
                picture[0]
                if item is None or source.startswith(_SCHEME)
                else f'<a href="{source}">{words}</a>'
            )
        if target.media_type in PICTURES:
            return picture[0]
        words = words or self._quote(target)
        if tag := player_of(target.media_type):
            return f'<{tag} src="{source}" title="{words}"></{tag}>'
        return f'<a href="{source}">{words}</a>'


def links_in(db: sqlite3.Connection, record: Record, text: str) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Return the title and type of each item that a text links to, and a map from link to item id."""
    linked, targets = described_targets(db, targets_in(db, record, text), linked_ids(db, record))
    return tuple(one for one in linked if one.id != cid_text(record.item_id)), targets


def described_targets(
    db: sqlite3.Connection, targets: Mapping[str, Cid], others: Sequence[Cid] = ()
) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Look up the title and type of the items in `targets` (link to item id) and `others` (more item ids).

    Also return `targets` without the items that are not stored. Trashed items stay in it, but get no title.
    """
    items = current_items(db, dict.fromkeys((*others, *targets.values())))
    linked = tuple(
        Linked(cid_text(cid), item.title, item.name, None if item.payload is None else item.payload.type)
        for cid, item in items.items()
    )
    return linked, {
        href: cid_text(cid) for href, cid in targets.items() if cid in items or is_trashed(db, cid)
    }


def player_of(media_type: str | None) -> str | None:
    """Return "audio" or "video", the HTML element that plays a media type, or else None."""
    kind = "audio" if media_type == "application/ogg" else (media_type or "").partition("/")[0]
    return kind if kind in ("audio", "video") else None
