"""Description of a file's shared content as a list of pieces, for when parts of the file are not shared.

A piece is one of three things: a (begin, end) range of the file, literal bytes, or a number of zero bytes. An
empty list means that the content is the whole file.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

from pkn_system import system

Piece = tuple[int, int] | bytes | int


def encode_pieces(pieces: Sequence[Piece]) -> str | None:
    """Encode pieces as JSON for the database, or return None if there are none."""
    if not pieces:
        return None
    return json.dumps([piece.hex() if isinstance(piece, bytes) else piece for piece in pieces])


def decode_pieces(text: str | None) -> tuple[Piece, ...]:
    if text is None:
        return ()
    return tuple(map(_decode_piece, json.loads(text)))


def _decode_piece(stored: str | int | list[int]) -> Piece:
    if isinstance(stored, str):
        return bytes.fromhex(stored)
    if isinstance(stored, int):
        return stored
    start, end = stored
    return start, end


def content_length(pieces: Sequence[Piece], size: int) -> int:
    """Return the length of the content that `pieces` describe. `size` is the size of the whole file."""
    return sum(map(_piece_length, pieces)) if pieces else size


def read_content(descriptor: int, pieces: Sequence[Piece], begin: int, count: int) -> bytes:
    """Read `count` bytes from offset `begin` of the content that `pieces` describe.

    Fewer bytes are returned at the end of the content, or if the file has shrunk.
    """
    if not pieces:
        return system.read_at(descriptor, count, begin)
    parts = []
    offset = 0
    end = begin + count
    for piece in pieces:
        length = _piece_length(piece)
        first = max(begin - offset, 0)
        last = min(end - offset, length)
        if first < last:
            if isinstance(piece, tuple):
                parts.append(system.read_at(descriptor, last - first, piece[0] + first))
            else:
                parts.append(bytes(last - first) if isinstance(piece, int) else piece[first:last])
        offset += length
    return b"".join(parts)


def _piece_length(piece: Piece) -> int:
    if isinstance(piece, tuple):
        return piece[1] - piece[0]
    return piece if isinstance(piece, int) else len(piece)
