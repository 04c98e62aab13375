"""Raw access to the database file, for incremental erasure and damage checks."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

from pkn_system import system
from pknd.storage.store.engine.pages import Layout, is_tree, kind_in_map, unused_parts

PIECE_BYTES = 4 * 1024 * 1024
"""Bytes per step, about 10 ms of work that may delay a write."""


class PageFile:
    """A descriptor that must outlive the store's last connection.

    Closing any descriptor of the file drops all SQLite locks of the process.
    """

    def __init__(self, path: Path) -> None:
        self._descriptor = system.open_descriptor(path, os.O_RDWR)

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    @property
    def size(self) -> int:
        return os.fstat(self._descriptor).st_size

    def erase_unused(self, begin: int) -> int:
        """Zero the unused bytes in one piece from offset `begin`, and return the next offset.

        The log must be checkpointed and the writer idle, or a page could change meanwhile. Readers and power
        cuts do no harm. Raises PageDamaged or OSError.
        """
        end = begin
        for place, page, parts in self._pages(begin):
            for first, last in parts:
                if page.count(0, first, last) != last - first:
                    system.write_at(self._descriptor, bytes(last - first), place + first)
            end = place + len(page)
        return end

    def check(self, begin: int) -> int:
        """Check one piece, and return the next offset.

        A concurrent write can make a page look damaged. Raises PageDamaged or OSError.
        """
        end = begin
        for place, page, _ in self._pages(begin):
            end = place + len(page)
        return end

    def after(self, begin: int) -> int:
        """Return the offset of the next piece, without reading."""
        return begin + PIECE_BYTES

    def sync(self) -> None:
        """Flush the erased bytes to disk."""
        system.sync_file(self._descriptor)

    def _pages(self, begin: int) -> Iterator[tuple[int, bytes, list[tuple[int, int]]]]:
        """Yield offset, bytes and unused ranges of each page in a piece."""
        layout = Layout.of(system.read_at(self._descriptor, 100, 0))
        size = layout.size
        piece = system.read_at(self._descriptor, PIECE_BYTES, begin)
        entries, map_page = b"", 0
        for at in range(0, len(piece) - size + 1, size):
            number, page = (begin + at) // size + 1, piece[at : at + size]
            kind, its_map = None, layout.map_of(number)
            parts: list[tuple[int, int]] = []
            if its_map is not None and its_map != number and number != layout.lock_page:
                if its_map != map_page:
                    map_page, entries = its_map, system.read_at(self._descriptor, size, (its_map - 1) * size)
                kind = kind_in_map(layout, entries, map_page, number)
            if its_map != number and number != layout.lock_page and is_tree(kind, page):
                parts = unused_parts(page, number, layout.usable)
            yield begin + at, page, parts
