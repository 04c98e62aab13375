"""Rewriting of the links and embedded files in a text's HTML, so that each leads to its item."""

import html
import re
import sqlite3
from collections.abc import Mapping, Sequence
from urllib.parse import quote

from pkn_protocol.control.items import Linked
from pkn_protocol.control.references import ITEM_LINK, is_reference_to, without_address
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.targets import link_key
from pknd.formats.capture.syntax.entities import unescape_whole_entities
from pknd.items.links.tables import current_items, is_trashed, targets_in
from pknd.items.links.titles import is_file_link, name_in_link
from pknd.storage.store.records.items.links import linked_ids

PICTURE_TYPES = (
    "image/png",
    "image/jpeg",
    "image/gif",
    "image/webp",
    "image/avif",
    "image/bmp",
    "image/svg+xml",
)
"""Media types of pictures that browsers can display."""
IMG_TAG = re.compile(r'<img src="([^"<>]*)" alt="([^"<>]*)"[^<>]*>')
_LINK_TAG = re.compile(r'<a href="([^"<>]*)"([^<>]*)>([^<>]*)')
_NOTE_TYPES = ("text/markdown", "text/plain")
_CID_TEXT_PREFIX = "bafyrei"
_PKN_URL_SCHEME = "pkn:"


class Links:
    """Map from each link in a text to the item that it leads to. Used to render the text."""

    def __init__(
        self,
        linked: Sequence[Linked],
        targets: Mapping[str, str],
        missing: Mapping[str, str] | None = None,
        own_item: str = "",
    ) -> None:
        self._containing_item_id = own_item  # The text's item, which is not among `linked`.
        self._explains_broken_links = missing is not None
        # Links to pages that do not exist yet, each with a URL to create the page, or "".
        self._missing_pages = {link_key(href): address for href, address in (missing or {}).items()}
        self._linked_items_by_id = {target.id: target for target in linked}
        self._targets = {link_key(href): item for href, item in targets.items()}
        self.quoted: set[Linked] = set()
        """The items whose titles `rewrite_html` has put into the text."""

    def find_item_id(self, href: str) -> str | None:
        """Return the id of the item that a link leads to, if any."""
        if (target_id := self._targets.get(link_key(href.strip()))) or not href.startswith(_PKN_URL_SCHEME):
            return target_id
        written_id = href.removeprefix(_PKN_URL_SCHEME).partition("#")[0]
        # With the id prefix added, it cannot be mistaken for the title of one of the reader's own notes.
        return (
            written_id
            if written_id in self._linked_items_by_id
            else _CID_TEXT_PREFIX + written_id.removeprefix(_CID_TEXT_PREFIX)
        )

    def find_url(self, href: str) -> str | None:
        """Return the URL in the web interface that a link leads to."""
        item = self.find_item_id(href)
        return (
            (self._missing_pages.get(link_key(href)) or None)
            if item is None
            else f"/items/{quote(item, safe='')}"
        )

    def is_note(self, item: str) -> bool:
        """Tell whether a linked item is a Markdown or plain text, which other texts can embed."""
        return item in self._linked_items_by_id and self._linked_items_by_id[item].media_type in _NOTE_TYPES

    def rewrite_html(self, rendered: str) -> str:
        """Adapt a text's links and embedded files for the web interface. The HTML still needs sanitizing."""
        # Markdown renders every embed as `<img>`. Audio and video need players, and other files need links.
        return _LINK_TAG.sub(self._rewrite_link, IMG_TAG.sub(self._rewrite_embed, rendered))

    def _rewrite_link(self, link: re.Match[str]) -> str:
        """Rewrite one HTML link for display. A broken link gets a tooltip that explains the problem."""
        href, attributes, label = link.groups()
        unescaped = unescape_whole_entities(href)
        if address := ITEM_LINK.fullmatch(href):
            if address[1] in label and (target := self._linked_items_by_id.get(address[1])):
                label = self._quote_title(target)
            href = _PKN_URL_SCHEME + without_address(href) + (address[3] or "").replace("#text-", "#")
        elif (target := self._find_linked(unescaped)) and is_reference_to(label, target.id):
            label = self._quote_title(target)
        elif self._missing_pages and link_key(unescaped) in self._missing_pages:
            hint = ". Click to write it" if self.find_url(unescaped) else ", or it is not shared with you"
            attributes += f' title="This page does not exist yet{hint}."'
        elif self._explains_broken_links and (item := self._targets.get(link_key(unescaped.strip()))):
            if item != self._containing_item_id and item not in self._linked_items_by_id:
                attributes += ' title="This page is in the trash."'
        elif self._explains_broken_links and name_in_link(unescaped) and not self.find_item_id(unescaped):
            if unescaped.startswith("[["):
                attributes += ' title="It has not arrived yet, or it is not shared with you."'
            else:
                attributes += ' title="This path leads to no page or file that you can read."'
        return f'<a href="{href}"{attributes}>{label}'

    def _find_linked(self, href: str) -> Linked | None:
        return self._linked_items_by_id.get(self.find_item_id(href) or "")

    def _quote_title(self, target: Linked) -> str:
        self.quoted.add(target)
        return html.escape(target.title)

    def _rewrite_embed(self, img_tag: re.Match[str]) -> str:
        source, label = img_tag.groups()
        item = self.find_item_id(unescape_whole_entities(source))
        target = self._linked_items_by_id.get(item or "")
        if item is None and source.startswith("[[") and not is_file_link(unescape_whole_entities(source)):
            return f'<a href="{source}">{label}</a>'
        if target is None:
            # A note may embed a part of itself.
            return (
                img_tag[0]
                if item is None or source.startswith(_PKN_URL_SCHEME)
                else f'<a href="{source}">{label}</a>'
            )
        if target.media_type in PICTURE_TYPES:
            return img_tag[0]
        label = label or self._quote_title(target)
        if tag := player_tag_of(target.media_type):
            return f'<{tag} src="{source}" title="{label}"></{tag}>'
        return f'<a href="{source}">{label}</a>'


def links_in(db: sqlite3.Connection, record: Record, text: str) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Return the title and type of each item that a text links to, and a map from link to item id."""
    linked_items, targets = describe_targets(db, targets_in(db, record, text), linked_ids(db, record))
    return tuple(target for target in linked_items if target.id != cid_text(record.item_id)), targets


def describe_targets(
    db: sqlite3.Connection, targets: Mapping[str, Cid], extra_ids: Sequence[Cid] = ()
) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Look up the title and media type of the items in `targets` and `extra_ids`.

    `targets` maps each link to an item id. Return the items' descriptions, and a copy of `targets` without
    the items that are not stored here. A trashed item stays in that copy, but gets no description.
    """
    items = current_items(db, dict.fromkeys((*extra_ids, *targets.values())))
    linked_items = tuple(
        Linked(cid_text(cid), item.title, item.name, None if item.payload is None else item.payload.type)
        for cid, item in items.items()
    )
    return linked_items, {
        href: cid_text(cid) for href, cid in targets.items() if cid in items or is_trashed(db, cid)
    }


def player_tag_of(media_type: str | None) -> str | None:
    """Return "audio" or "video", the HTML element that plays a media type, or else None."""
    kind = "audio" if media_type == "application/ogg" else (media_type or "").partition("/")[0]
    return kind if kind in ("audio", "video") else None
