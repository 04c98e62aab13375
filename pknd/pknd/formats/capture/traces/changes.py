"""Byte-level changes to a file, applied while it is read so that the original stays untouched."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

Read = Callable[[int, int], bytes]
"""Function `read(offset, count)`, which returns fewer bytes at the end of the file."""
Piece = tuple[int, int] | bytes | int
"""Part of a changed file: a range of the original, literal bytes, or a count of zero bytes."""


class BadFormat(Exception):
    """Error for a file whose content does not match the format that its magic bytes indicate."""


class Change(NamedTuple):
    """Edit that replaces one byte range of a file with new bytes."""

    begin: int
    end: int
    instead: bytes = b""
    zeros: int = 0  # The number of zero bytes that follow `instead`.


def blanked(begin: int, end: int, head: bytes = b"") -> Change:
    """Make an edit that overwrites a byte range of a file with zeros."""
    # `head` is written before the zeros, if it fits.
    head = head if len(head) <= end - begin else b""
    return Change(begin, end, head, end - begin - len(head))


def pieces_of(changes: Sequence[Change], size: int) -> tuple[Piece, ...]:
    """Describe an edited file as a sequence of original byte ranges and new bytes."""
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
    """Make a `read(offset, count)` function for bytes in memory."""
    return lambda at, count: data[at : at + count]


def joined(pieces: Sequence[Piece], read: Read) -> bytes:
    """Build an edited file in memory from ranges of the original, new bytes and runs of zeros."""
    return b"".join(
        read(piece[0], piece[1] - piece[0])
        if isinstance(piece, tuple)
        else bytes(piece)  # A number makes so many zeros.
        for piece in pieces
    )
