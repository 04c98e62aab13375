"""Detection of silent damage in SQLite's write-ahead log, and recovery of later pages.

SQLite treats the first bad checksum as the log's end. That is right after a power cut, which spoils only the
last transaction. If complete transactions follow, the frame was damaged later, and SQLite would silently drop
them. The format is documented and stable (sqlite.org/fileformat2.html, section 4).
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import numpy.typing as npt

from pkn_protocol.values import value_class
from pknd.storage.store.engine.pages import Layout, PageDamaged

_HEADER = struct.Struct(">8I")
_FRAME_HEADER_BYTES = 24
_MAGIC, _BIG_ENDIAN = 0x377F0682, 1
_FRAMES_AT_ONCE = 1024
_PAGE_SIZES = frozenset(1 << power for power in range(9, 17))

_Words = npt.NDArray[np.uint32]


@value_class
class _Frames:
    """Consecutive frames.

    `sizes` is the database's page count for a commit frame, else 0. `sums_hold` marks checksums that follow
    from the previous frame's.
    """

    pages: _Words
    sizes: _Words
    salts: npt.NDArray[np.uint64]
    sums_hold: npt.NDArray[np.bool_]
    raw: npt.NDArray[np.uint8]


@value_class
class LogDamage:
    """The first damaged frame, numbered from 1, of a log with these salts."""

    frame: int
    salts: int

    def __str__(self) -> str:
        return f"frame {self.frame} of its log is damaged, and whole transactions follow"


def damage_in_log(log: Path, database: Path) -> LogDamage | None:
    """Find a damaged frame that was synced. Raises OSError.

    Only a frame after the end of its transaction proves that. Damage in the last transaction looks like a
    power cut.
    """
    page_size = _page_size(log, database)
    found = None if page_size is None else _damage(log, page_size)
    # A daemon may have been writing the frame just then.
    return found if found is not None and page_size and found == _damage(log, page_size) else None


def apply_log(log: Path, database: Path) -> None:
    """Write all intact pages of a log into a copy of its database, also those after a damaged frame.

    Raises:
        OSError: there is no room.
    """
    page_size = _page_size(log, database)
    if page_size is None:
        return
    salts = _salts_in_header(log)
    with database.open("r+b") as file:
        for frames in _read(log, page_size):
            salts = _salts_of(frames) if salts is None else salts
            for at in np.flatnonzero(frames.sums_hold & (frames.salts == salts)):
                file.seek((int(frames.pages[at]) - 1) * page_size)
                file.write(frames.raw[at, _FRAME_HEADER_BYTES:].tobytes())


def _damage(log: Path, page_size: int) -> LogDamage | None:
    salts = _salts_in_header(log)
    number, has_ended = 0, False
    # A damaged header hides all frames.
    bad = 1 if salts is None else 0
    for frames in _read(log, page_size):
        salts = _salts_of(frames) if salts is None else salts
        ours = frames.salts == salts
        for is_ours, holds, size in zip(
            ours.tolist(), frames.sums_hold.tolist(), frames.sizes.tolist(), strict=True
        ):
            number += 1
            if has_ended and is_ours and holds:
                return LogDamage(bad, salts or 0)
            if not bad and not (is_ours and holds):
                bad = number
            has_ended = has_ended or bool(bad and is_ours and size)
    return None


def _page_size(log: Path, database: Path) -> int | None:
    """Return the page size from the database's header, else from the log's, else None."""
    with database.open("rb") as file, log.open("rb") as other:
        try:
            return Layout.of(file.read(100)).size
        except PageDamaged:
            found = int.from_bytes(other.read(12)[8:], "big")
    return found if found in _PAGE_SIZES else None


def _salts_in_header(log: Path) -> int | None:
    """Return the log's salts, or None if its header is damaged.

    Frames of earlier logs, with other salts, may follow the current ones.
    """
    with log.open("rb") as file:
        header = file.read(_HEADER.size)
    if len(header) < _HEADER.size:
        return None
    words = np.frombuffer(header, _words_of(header), 6).reshape(1, 6)
    fields = _HEADER.unpack(header)
    if fields[0] | _BIG_ENDIAN != _MAGIC | _BIG_ENDIAN:
        return None
    sums = _checksums(np.zeros((1, 2), np.uint32), words)
    return (fields[4] << 32) + fields[5] if sums[0].tolist() == [*fields[6:]] else None


def _words_of(header: bytes) -> str:
    """Return the dtype of checksum words, little-endian by default."""
    return ">u4" if header[:4] == (_MAGIC | _BIG_ENDIAN).to_bytes(4, "big") else "<u4"


def _salts_of(frames: _Frames) -> int | None:
    """Return the first intact frame's salts."""
    intact = np.flatnonzero(frames.sums_hold)
    return int(frames.salts[intact[0]]) if len(intact) else None


def _read(log: Path, page_size: int) -> Iterator[_Frames]:
    """Yield a log's frames in batches."""
    frame_bytes = _FRAME_HEADER_BYTES + page_size
    with log.open("rb") as file:
        header = file.read(_HEADER.size)
        if len(header) < _HEADER.size:
            return
        before, words = np.array([_HEADER.unpack(header)[6:]], np.uint32), _words_of(header)
        while len(piece := file.read(_FRAMES_AT_ONCE * frame_bytes)) >= frame_bytes:
            count = len(piece) // frame_bytes
            raw = np.frombuffer(piece, np.uint8, count * frame_bytes).reshape(count, frame_bytes)
            heads = raw[:, :_FRAME_HEADER_BYTES].copy().view(">u4").astype(np.uint32)
            seeds = np.concatenate((before, heads[:-1, 4:]))
            sums = _checksums(seeds, np.hstack((raw[:, :8], raw[:, _FRAME_HEADER_BYTES:])).view(words))
            salts = heads[:, 2].astype(np.uint64) << np.uint64(32) | heads[:, 3]
            holds = (sums == heads[:, 4:]).all(axis=1) & (heads[:, 0] != 0)
            yield _Frames(heads[:, 0], heads[:, 1], salts, holds, raw)
            before = heads[-1:, 4:]


def _checksums(seeds: _Words, words: npt.NDArray[np.uint32]) -> _Words:
    """Compute each frame's checksum from its seed."""
    columns = np.ascontiguousarray(words.T).astype(np.uint32)
    first, second = seeds[:, 0].copy(), seeds[:, 1].copy()
    for at in range(0, len(columns), 2):
        first += columns[at] + second
        second += columns[at + 1] + first
    return np.stack((first, second), axis=1)
