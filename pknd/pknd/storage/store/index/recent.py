"""The newest postings, which are not in a run yet (SPEC, On disk, Postings).

Each write is one row, and a query reads all rows. Small rows are merged, and enough postings become a run.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.number_sets import are_among
from pknd.storage.store.index.postings import (
    Codes,
    Postings,
    Words,
    blob_of,
    codes_of,
    joined,
    keys_of,
    words_of,
)
from pknd.storage.store.index.runs import are_named, write_run

MAX_SMALL_ROWS = 8
"""This many small rows are merged, since a query searches each row for each stem."""
_SMALL_POSTINGS = 16 * 1024
"""A larger row is not written again until it goes into a run."""
MAX_POSTINGS = 128 * 1024
"""Most recent postings. These are about 2,000 documents, searched in under a millisecond."""


def put(db: sqlite3.Connection, postings: Postings) -> None:
    """Keep sorted postings."""
    if len(postings) >= MAX_POSTINGS:
        write_run(db, postings, level=0)
        return
    _insert(db, postings)
    held, small = db.execute(
        "SELECT total(count), total(count < ?) FROM recent_posting", (_SMALL_POSTINGS,)
    ).fetchone()
    if held >= MAX_POSTINGS:
        write_run(db, _take(db, below=held + 1), level=0)
    elif small >= MAX_SMALL_ROWS:
        _insert(db, _take(db, below=_SMALL_POSTINGS))


def all_of(db: sqlite3.Connection) -> list[Postings]:
    """Read all recent postings."""
    return [
        Postings(words_of(stems), words_of(entries), codes_of(codes))
        for stems, entries, codes in db.execute("SELECT stems, entries, codes FROM recent_posting")
    ]


def postings_in(parts: Sequence[Postings], stems: Sequence[int]) -> dict[int, list[tuple[Words, Codes]]]:
    """Find the entries and length codes that some stems have in rows of `all_of`."""
    found: dict[int, list[tuple[Words, Codes]]] = {}
    # With numbers of another type numpy would convert all stems first.
    bounds = np.array([(stem, stem + 1) for stem in stems], np.uint32)
    for part in parts:
        for stem, (first, last) in zip(stems, part.stems.searchsorted(bounds).tolist(), strict=True):
            if first < last:
                found.setdefault(stem, []).append((part.entries[first:last], part.codes[first:last]))
    return found


def drop_documents(db: sqlite3.Connection, docs: set[int]) -> None:
    """Delete the documents' postings."""
    gone = np.array(sorted(docs), np.uint32)
    _keep(db, lambda postings: ~are_among(postings.docs, gone))


def drop_postings(db: sqlite3.Connection, stems: Words, docs: Words) -> int:
    """Delete the postings named by parallel arrays, and count those that were here."""
    gone = keys_of(stems, docs)
    return _keep(db, lambda postings: ~are_named(postings, gone, docs))


def _keep(db: sqlite3.Connection, chosen: Callable[[Postings], NDArray[np.bool_]]) -> int:
    dropped = 0
    for rowid, postings in list(_rows(db)):
        kept = chosen(postings)
        if not kept.all():
            db.execute("DELETE FROM recent_posting WHERE rowid = ?", (rowid,))
            _insert(db, postings.where(kept))
            dropped += int((~kept).sum())
    return dropped


def _rows(db: sqlite3.Connection) -> Iterator[tuple[int, Postings]]:
    for rowid, stems, entries, codes in db.execute("SELECT rowid, stems, entries, codes FROM recent_posting"):
        yield rowid, Postings(words_of(stems), words_of(entries), codes_of(codes))


def _take(db: sqlite3.Connection, *, below: float) -> Postings:
    """Delete the rows with fewer postings than `below`, and return these."""
    rows = db.execute("DELETE FROM recent_posting WHERE count < ? RETURNING stems, entries, codes", (below,))
    return joined(
        Postings(words_of(stems), words_of(entries), codes_of(codes)) for stems, entries, codes in rows
    )


def _insert(db: sqlite3.Connection, postings: Postings) -> None:
    if len(postings):
        db.execute(
            "INSERT INTO recent_posting (count, stems, entries, codes) VALUES (?, ?, ?, ?)",
            (
                len(postings),
                blob_of(postings.stems),
                blob_of(postings.entries),
                postings.codes.tobytes(),
            ),
        )
