"""Links and embedded files of a text, as items."""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import quote

from pkn_protocol.control.items import Linked
from pknd.authoring.names import Names

PICTURES = ("image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "image/bmp", "image/svg+xml")
"""Pictures that browsers draw."""


class Links:
    """Addresses of the items that a text links to, by what the text calls them."""

    def __init__(self, linked: Sequence[Linked]) -> None:
        self._linked = linked
        self._names = Names()
        for one in linked:
            self._names.call(self._names.add(f"/{one.name or one.title}"), [one.title])

    def find(self, href: str) -> str | None:
        """The address of the item that a link means."""
        if href.startswith("pkn:"):
            return f"/items/{quote(href.removeprefix('pkn:').partition('#')[0])}"
        number = self._names.find(href, "/text.md")
        return None if number is None else f"/items/{self._linked[number].id}"
