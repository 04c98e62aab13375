"""Immutable sorted runs of postings, chunked by stem and merged incrementally (SPEC, On disk).

As in a log-structured merge tree (O'Neil and others, 1996), new postings are written at once and merged into
larger runs in idle time. Each step moves a range of stems in one transaction. So every posting is in exactly
one run, and queries can ignore merges.
"""

from __future__ import annotations

import json
import sqlite3
import struct
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.number_sets import are_among, distinct
from pkn_protocol.values import value_class
from pknd.storage.store.index.postings import (
    Codes,
    Postings,
    Words,
    are_public,
    blob_of,
    codes_of,
    joined,
    keys_of,
    words_of,
)

CHUNK_POSTINGS = 8192
"""Postings per chunk, unless one stem has more. These 40 KiB bound the cost of a rare word."""
FAN_IN = 4
"""Runs of one level that merge into one of the next."""
STEP_POSTINGS = 256 * 1024
"""Postings merged per transaction, in tens of milliseconds."""
_MAX_STEM = 1 << 24
_WORD = struct.Struct("<I")


@value_class
class _Chunk:
    rowid: int
    run: int
    first: int
    last: int
    count: int


def write_run(db: sqlite3.Connection, postings: Postings, *, level: int) -> int:
    """Write sorted postings as a run, and return its number."""
    number = _new_run(db, level)
    _write_chunks(db, number, postings)
    return number


def runs(db: sqlite3.Connection) -> list[int]:
    return [run for (run,) in db.execute("SELECT run FROM posting_run")]


class PostingSpan(NamedTuple):
    """The range of one stem's postings in a chunk, with the count of public ones."""

    chunk: int
    start: int
    end: int
    public: int

    def read(self, db: sqlite3.Connection) -> tuple[Words, Codes]:
        """Read only this range's entries and length codes."""
        with db.blobopen("posting", "entries", self.chunk, readonly=True) as blob:
            blob.seek(4 * self.start)
            entries = words_of(blob.read(4 * (self.end - self.start)))
        with db.blobopen("posting", "codes", self.chunk, readonly=True) as blob:
            blob.seek(self.start)
            codes = codes_of(blob.read(self.end - self.start))
        return entries, codes


def places_of(db: sqlite3.Connection, stems: Sequence[int]) -> dict[int, list[PostingSpan]]:
    """Locate the stems' postings in all runs, without reading them."""
    found: dict[int, list[PostingSpan]] = {}
    for stem, chunk, held, ends, publics in db.execute(
        "SELECT stem.value, chunk.rowid, stems, ends, publics FROM json_each(?) AS stem"
        " CROSS JOIN posting_run CROSS JOIN posting AS chunk ON chunk.rowid = (SELECT rowid FROM posting"
        "  WHERE run = posting_run.run AND first <= stem.value ORDER BY first DESC LIMIT 1)",
        (json.dumps(stems),),
    ):
        pattern = _WORD.pack(stem)
        at = held.find(pattern)
        while at > 0 and at % _WORD.size:
            at = held.find(pattern, at + 1)
        if at >= 0:
            [start] = _WORD.unpack_from(ends, at - _WORD.size) if at else [0]
            [end], [public] = _WORD.unpack_from(ends, at), _WORD.unpack_from(publics, at)
            found.setdefault(stem, []).append(PostingSpan(chunk, start, end, public))
    return found


def counts_of(db: sqlite3.Connection, run: int, stems: Words) -> NDArray[np.int64]:
    """Count a run's postings for each sorted stem, reading each chunk once."""
    found = np.zeros(len(stems), np.int64)
    place = 0
    while place < len(stems):
        row = db.execute(
            "SELECT last, stems, ends FROM posting WHERE run = ? AND first <= ? ORDER BY first DESC LIMIT 1",
            (run, int(stems[place])),
        ).fetchone()
        if row is None or row[0] < stems[place]:
            place += 1
            continue
        end = int(np.searchsorted(stems, np.uint32(row[0]), "right"))
        held, counts = words_of(row[1]), np.diff(words_of(row[2]), prepend=np.uint32(0))
        where = np.minimum(np.searchsorted(held, stems[place:end]), len(held) - 1)
        found[place:end] = np.where(held[where] == stems[place:end], counts[where], 0)
        place = end
    return found


def is_merge_due(db: sqlite3.Connection) -> bool:
    return _merging(db) is not None or _crowded_level(db) is not None


def merge_some(db: sqlite3.Connection, forgotten: Collection[int]) -> None:
    """Continue a merge, or start one at a full level, omitting removed documents."""
    merging, crowded = _merging(db), _crowded_level(db)
    if merging is None and crowded is None:
        return
    # Small merges do not wait for a large one.
    if crowded is not None and (merging is None or crowded < merging[0]):
        target = _new_run(db, crowded + 1)
        db.execute(
            "UPDATE posting_run SET target = ? WHERE run IN (SELECT run FROM posting_run WHERE level = ?"
            " AND target IS NULL ORDER BY run LIMIT ?)",
            (target, crowded, FAN_IN),
        )
    elif merging is not None:
        target = merging[1]
    _merge_step(db, target, forgotten)


def drop_documents(db: sqlite3.Connection, docs: Collection[int]) -> None:
    """Delete any number of documents from all runs, in one pass over the chunks."""
    gone = np.array(sorted(docs), np.uint32)
    for chunk in _chunks(db, "1", ()):
        postings = _read(db, chunk)
        _keep(db, chunk, postings, ~are_among(postings.docs, gone))


def drop_postings(db: sqlite3.Connection, stems: Words, docs: Words) -> None:
    """Delete the postings named by parallel arrays, reading only their chunks."""
    gone, ordered = keys_of(stems, docs), np.sort(stems)
    for chunk in _chunks(db, "1", ()):
        at = int(np.searchsorted(ordered, chunk.first))
        if at < len(ordered) and ordered[at] <= chunk.last:
            postings = _read(db, chunk)
            _keep(db, chunk, postings, ~are_named(postings, gone, docs))


def are_named(postings: Postings, keys: NDArray[np.uint64], docs: Words) -> NDArray[np.bool_]:
    """Mark the postings with one of some `keys_of` these documents."""
    # The documents of a batch lie close together, so few postings need the look-up.
    owners = postings.docs
    named: NDArray[np.bool_] = (owners >= docs.min()) & (owners <= docs.max())
    named[named.copy()] = are_among(keys_of(postings.stems[named], owners[named]), keys)
    return named


def _keep(db: sqlite3.Connection, chunk: _Chunk, postings: Postings, kept: NDArray[np.bool_]) -> None:
    if not kept.all():
        db.execute("DELETE FROM posting WHERE rowid = ?", (chunk.rowid,))
        _write_chunks(db, chunk.run, postings.where(kept))


def _new_run(db: sqlite3.Connection, level: int) -> int:
    cursor = db.execute("INSERT INTO posting_run (level) VALUES (?)", (level,))
    return cursor.lastrowid or 0


def _merging(db: sqlite3.Connection) -> tuple[int, int] | None:
    """Return the lowest merging level and its target run."""
    row = db.execute(
        "SELECT level, target FROM posting_run WHERE target IS NOT NULL ORDER BY level LIMIT 1"
    ).fetchone()
    return None if row is None else (int(row[0]), int(row[1]))


def _crowded_level(db: sqlite3.Connection) -> int | None:
    row = db.execute(
        "SELECT level FROM posting_run WHERE target IS NULL GROUP BY level HAVING count(*) >= ?"
        " ORDER BY level LIMIT 1",
        (FAN_IN,),
    ).fetchone()
    return None if row is None else int(row[0])


def _merge_step(db: sqlite3.Connection, target: int, forgotten: Collection[int]) -> None:
    taken, limit = _next_chunks(db, target)
    parts = [_read(db, chunk) for chunk in taken]
    db.executemany("DELETE FROM posting WHERE rowid = ?", [(chunk.rowid,) for chunk in taken])
    for chunk, part in zip(taken, parts, strict=True):
        if chunk.last >= limit:
            _write_chunks(db, chunk.run, part.where(part.stems >= limit))
    merged = joined(part.where(part.stems < limit) for part in parts)
    if forgotten:
        merged = merged.where(~are_among(merged.docs, np.array(list(forgotten), np.uint32)))
    _write_chunks(db, target, merged)
    if limit == _MAX_STEM:
        db.execute("DELETE FROM posting_run WHERE target = ?", (target,))


def _next_chunks(db: sqlite3.Connection, target: int) -> tuple[list[_Chunk], int]:
    """Return the next step's chunks, and the stem at which it ends."""
    taken: list[_Chunk] = []
    size = 0
    for chunk in _chunks(db, "run IN (SELECT run FROM posting_run WHERE target = ?)", (target,)):
        if size >= STEP_POSTINGS and chunk.first > taken[-1].first:
            return taken, chunk.first
        taken.append(chunk)
        size += chunk.count
    return taken, _MAX_STEM


def _chunks(db: sqlite3.Connection, condition: str, values: Sequence[object]) -> Iterator[_Chunk]:
    for row in db.execute(
        f"SELECT rowid, run, first, last, count FROM posting WHERE {condition} ORDER BY first, run",  # noqa: S608
        values,
    ).fetchall():
        yield _Chunk(*row)


def _read(db: sqlite3.Connection, chunk: _Chunk) -> Postings:
    stems, ends, entries, codes = db.execute(
        "SELECT stems, ends, entries, codes FROM posting WHERE rowid = ?", (chunk.rowid,)
    ).fetchone()
    counts = np.diff(words_of(ends), prepend=np.uint32(0))
    return Postings(np.repeat(words_of(stems), counts), words_of(entries), codes_of(codes))


def _write_chunks(db: sqlite3.Connection, run: int, postings: Postings) -> None:
    if not len(postings):
        return
    # A chunk ends at the first stem boundary after it is full.
    begins = _begins(postings.stems)
    wanted = np.arange(CHUNK_POSTINGS, len(postings), CHUNK_POSTINGS)
    cuts = distinct(begins[np.minimum(np.searchsorted(begins, wanted), len(begins) - 1)])
    bounds = [0, *(int(cut) for cut in cuts if cut > 0), len(postings)]
    for start, end in pairwise(bounds):
        _write_chunk(db, run, postings, start, end)


def _begins(stems: Words) -> NDArray[np.intp]:
    """Return the first index of each sorted stem."""
    return np.flatnonzero(np.diff(stems, prepend=np.uint32(_MAX_STEM)))


def _write_chunk(db: sqlite3.Connection, run: int, postings: Postings, start: int, end: int) -> None:
    stems, entries = postings.stems[start:end], postings.entries[start:end]
    begins = _begins(stems)
    held = stems[begins]
    ends = np.append(begins[1:], len(stems)).astype(np.uint32)
    before = np.concatenate((np.zeros(1, np.uint32), np.cumsum(are_public(entries), dtype=np.uint32)))
    publics: NDArray[np.uint32] = before[ends] - before[begins]
    db.execute(
        "INSERT INTO posting (run, first, last, count, stems, ends, publics, codes, entries)"
        " VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
        (
            run,
            int(held[0]),
            int(held[-1]),
            len(stems),
            blob_of(held),
            blob_of(ends),
            blob_of(publics),
            postings.codes[start:end].tobytes(),
            blob_of(entries),
        ),
    )
