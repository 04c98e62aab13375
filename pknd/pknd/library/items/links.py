"""Links and embedded files of a text, as items."""

from __future__ import annotations

import html
import re
from collections.abc import Sequence
from urllib.parse import quote

from pkn_protocol.control.items import Linked
from pknd.library.authoring.names import Names

PICTURES = ("image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "image/bmp", "image/svg+xml")
"""Pictures that browsers draw."""
_EMBEDDED = re.compile(r'<img src="([^"<>]*)" alt="([^"<>]*)"[^<>]*>')
_SCHEME = "pkn:"


class Links:
    """Addresses of the items that a text links to, by what the text calls them."""

    def __init__(self, linked: Sequence[Linked]) -> None:
        self._linked = linked
        self._names = Names()
        for one in linked:
            self._names.call(self._names.add(f"/{one.name or one.title}"), [one.title])

    def find(self, href: str) -> str | None:
        """The address of the item that a link means."""
        if href.startswith(_SCHEME):
            return f"/items/{quote(_reference(href), safe='')}"
        target = self._target(href)
        return None if target is None else f"/items/{target.id}"

    def in_place(self, rendered: str) -> str:
        """Turn embedded recordings and films into players, and other items that are no pictures into links.

        Markdown writes all of them as pictures. The result still has to be cleaned.
        """
        return _EMBEDDED.sub(self._embedded, rendered)

    def _embedded(self, picture: re.Match[str]) -> str:
        source, words = picture.groups()
        target = self._target(html.unescape(source))
        if target is None or target.media_type in PICTURES:
            return picture[0]
        words = words or html.escape(target.title)
        if tag := player_of(target.media_type):
            return f'<{tag} src="{source}" title="{words}"></{tag}>'
        return f'<a href="{source}">{words}</a>'

    def _target(self, href: str) -> Linked | None:
        if href.startswith(_SCHEME):
            return next((one for one in self._linked if one.id == _reference(href)), None)
        number = self._names.find(href, "/text.md")
        return None if number is None else self._linked[number]


def player_of(media_type: str | None) -> str | None:
    """Name the HTML element that plays a content."""
    kind = "audio" if media_type == "application/ogg" else (media_type or "").partition("/")[0]
    return kind if kind in ("audio", "video") else None


def _reference(href: str) -> str:
    return href.removeprefix(_SCHEME).partition("#")[0]
