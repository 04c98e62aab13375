"""Files that are shared with parts left out or blanked, read piece by piece from where they lie."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

Read = Callable[[int, int], bytes]
"""Reads so many bytes from a place on, fewer at the end."""
Piece = tuple[int, int] | bytes | int
"""A part of the file from its first byte to before its last, other bytes, or so many zeros."""


class BadFormat(Exception):
    """Bytes that are not what their beginning says."""


class Change(NamedTuple):
    """A part of a file, and what stands for it: some bytes, then zeros."""

    begin: int
    end: int
    instead: bytes = b""
    zeros: int = 0


def blanked(begin: int, end: int, head: bytes = b"") -> Change:
    """Put `head` and zeros in the place of a part, so that everything behind it stays where it was."""
    head = head if len(head) <= end - begin else b""
    return Change(begin, end, head, end - begin - len(head))


def pieces_of(changes: Sequence[Change], size: int) -> tuple[Piece, ...]:
    """Return the pieces of a file with some changes; none where nothing changes."""
    pieces: list[Piece] = []
    at = 0
    for change in sorted(changes):
        if change.begin < at or change.end > size or change.end < change.begin:
            raise BadFormat
        if change.begin > at:
            pieces.append((at, change.begin))
        pieces += [part for part in (change.instead, change.zeros) if part]
        at = change.end
    if pieces and at < size:
        pieces.append((at, size))
    return tuple(pieces) if changes else ()


def reader_of(data: bytes) -> Read:
    """Read bytes that are in memory."""
    return lambda at, count: data[at : at + count]


def joined(pieces: Sequence[Piece], read: Read) -> bytes:
    """Put the pieces of a small file together."""
    return b"".join(
        read(piece[0], piece[1] - piece[0])
        if isinstance(piece, tuple)
        else bytes(piece)  # A number makes so many zeros.
        for piece in pieces
    )
