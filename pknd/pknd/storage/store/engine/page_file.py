"""The database's file below SQLite: erasing unused bytes and looking for damage, some pages at a time."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

from pknd.base.disk import (
    open_descriptor,
    read_at,
    sync_file,
    write_at,
)
from pknd.storage.store.engine.pages import Layout, is_tree, kind_in_map, unused_parts

PIECE_BYTES = 4 * 1024 * 1024
"""Read at once: some 10 ms of work, for which a write may have to wait."""


class PageFile:
    """Open as long as the store is, and closed after its last connection.

    SQLite's locks belong to the process, and the system drops them all when any descriptor of the file is
    closed.
    """

    def __init__(self, path: Path) -> None:
        self._descriptor = open_descriptor(path, os.O_RDWR)

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    @property
    def size(self) -> int:
        return os.fstat(self._descriptor).st_size

    def erase_unused(self, begin: int) -> int:
        """Overwrite the unused bytes of the pages from byte `begin` on, one piece; where the next begins.

        Only while the log is folded in and nobody writes: else a page would change between reading and
        writing it. The bytes belong to nobody, so that readers may go on, and a power cut does no harm.

        Raises:
            PageDamaged, OSError.
        """
        end = begin
        for place, page, parts in self._pages(begin):
            for first, last in parts:
                if page.count(0, first, last) != last - first:
                    write_at(self._descriptor, bytes(last - first), place + first)
            end = place + len(page)
        return end

    def check(self, begin: int) -> int:
        """Look at one piece of pages; where the next begins.

        While somebody writes, a page may be read half old and half new, and be called damaged wrongly.

        Raises:
            PageDamaged, OSError.
        """
        end = begin
        for place, page, _ in self._pages(begin):
            end = place + len(page)
        return end

    def after(self, begin: int) -> int:
        """Where the piece after that from `begin` begins, whatever is in it."""
        return begin + PIECE_BYTES

    def sync(self) -> None:
        """Wait until what was erased is gone from the disk too."""
        sync_file(self._descriptor)

    def _pages(self, begin: int) -> Iterator[tuple[int, bytes, list[tuple[int, int]]]]:
        """Place, bytes and unused parts of each page of a piece."""
        layout = Layout.of(read_at(self._descriptor, 100, 0))
        size = layout.size
        piece = read_at(self._descriptor, PIECE_BYTES, begin)
        entries, map_page = b"", 0
        for at in range(0, len(piece) - size + 1, size):
            number, page = (begin + at) // size + 1, piece[at : at + size]
            kind, its_map = None, layout.map_of(number)
            parts: list[tuple[int, int]] = []
            if its_map is not None and its_map != number and number != layout.lock_page:
                if its_map != map_page:
                    map_page, entries = its_map, read_at(self._descriptor, size, (its_map - 1) * size)
                kind = kind_in_map(layout, entries, map_page, number)
            if its_map != number and number != layout.lock_page and is_tree(kind, page):
                parts = unused_parts(page, number, layout.usable)
            yield begin + at, page, parts
