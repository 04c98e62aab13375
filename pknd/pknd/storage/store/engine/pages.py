"""Parsing of SQLite pages, to find unused bytes and damage.

SQLite can neither erase unused space nor check a large file incrementally. The format is documented and
stable (sqlite.org/fileformat2.html).
"""

from __future__ import annotations

import struct

from pkn_protocol.values import value_class

_HEADER_BYTES = 100
"""Page 1 begins with the header of the file; its B-tree follows."""
_LOCK_BYTE = 0x4000_0000
"""The page with this byte is for locks, and holds nothing."""
_MAP_ENTRY_BYTES = 5
_INTERIOR, _LEAF = frozenset({2, 5}), frozenset({10, 13})
_BTREE_ENTRIES = frozenset({1, 5})
"""Pointer map types of a B-tree's root and its other pages."""
_MAP_ENTRIES = range(1, 6)
_TREE_HEADER = struct.Struct(">BHHHB")
_FREE_HEADER = struct.Struct(">HH")


class PageDamaged(Exception):
    """A page violates SQLite's format."""

    def __init__(self, number: int, problem: str) -> None:
        super().__init__(f"page {number}: {problem}")


@value_class
class Layout:
    """Page size, usable bytes per page, and whether the file has pointer maps."""

    size: int
    usable: int
    mapped: bool

    @classmethod
    def of(cls, header: bytes) -> Layout:
        """Parse a header. Raises PageDamaged."""
        if len(header) < _HEADER_BYTES or not header.startswith(b"SQLite format 3\0"):
            raise PageDamaged(1, "no SQLite header")
        size = int.from_bytes(header[16:18], "big")
        size = 65536 if size == 1 else size
        if size < 512 or size & (size - 1):
            raise PageDamaged(1, f"a page cannot have {size} bytes")
        return cls(size, size - header[20], any(header[52:56]))

    def map_of(self, number: int) -> int | None:
        """Return the pointer map page that covers a page, if any. A map page covers itself."""
        if not self.mapped or number < 2:
            return None
        together = self.usable // _MAP_ENTRY_BYTES + 1
        found = (number - 2) // together * together + 2
        return found + 1 if found == self.lock_page else found

    @property
    def lock_page(self) -> int:
        return _LOCK_BYTE // self.size + 1


def kind_in_map(layout: Layout, entries: bytes, map_page: int, number: int) -> int:
    """Return a page's type from its pointer map. Raises PageDamaged for an unknown type."""
    at = _MAP_ENTRY_BYTES * (number - map_page - 1)
    kind = entries[at] if 0 <= at < layout.usable else 0
    if kind not in _MAP_ENTRIES:
        raise PageDamaged(map_page, f"page {number} has the kind {kind}")
    return kind


def is_tree(kind: int | None, page: bytes) -> bool:
    """Tell whether a page belongs to a B-tree. `kind` is its pointer map type, if any."""
    # Other pages start with a page number, whose first byte is 0 below 64 GiB.
    return page[0] != 0 if kind is None else kind in _BTREE_ENTRIES


def unused_parts(page: bytes, number: int, usable: int) -> list[tuple[int, int]]:
    """Return the unused (begin, end) ranges of a B-tree page. Raises PageDamaged."""
    start = _HEADER_BYTES if number == 1 else 0
    kind, free, cells, content, _ = _TREE_HEADER.unpack_from(page, start)
    if kind not in _LEAF and kind not in _INTERIOR:
        raise PageDamaged(number, f"{kind} is no kind of page")
    content = content or 65536
    pointers = start + (8 if kind in _LEAF else 12)
    gap = pointers + 2 * cells
    if not gap <= content <= usable:
        raise PageDamaged(number, "its content begins outside of it")
    if cells:
        places = struct.unpack_from(f">{cells}H", page, pointers)
        if min(places) < content or max(places) > usable - 4:
            raise PageDamaged(number, "a cell lies outside of its content")
    parts = [(gap, content)] if gap < content else []
    before = content - 1
    while free:
        if not before < free <= usable - 4:
            raise PageDamaged(number, "its free blocks are in disorder")
        following, length = _FREE_HEADER.unpack_from(page, free)
        before = free + length - 1
        if length < 4 or before >= usable:
            raise PageDamaged(number, "a free block ends outside of it")
        parts.append((free + 4, free + length))
        free = following
    return parts
