"""Frequent reads take as many of SQLite's steps in a large home as in a small one."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable

import pytest

from pknd.finding.search.matching.local import admitted
from pknd.storage.store.contents.blocks import missing_payloads
from pknd.storage.store.news.unread import count_unseen
from pknd.storage.store.records.batch import Arrival, ingest_many
from pknd.storage.store.records.lookup import Filter, counts, current, listed, of_kind
from pknd.storage.store.records.retention import usage
from tests.support.people import NOW, Person

pytestmark = pytest.mark.slow


def test_frequent_reads_do_not_go_through_all_records(db: sqlite3.Connection, anna: Person) -> None:
    anna.join(db)
    reads: dict[str, Callable[[], object]] = {
        "filter": lambda: admitted(db, range(1, 65), Filter(now=NOW, author=anna.author)),
        "profile": lambda: current(db, anna.author, "profile"),
        "grants": lambda: list(of_kind(db, "grant", anna.author)),
        "list": lambda: listed(db, Filter(now=NOW), limit=20),
        "missing": lambda: missing_payloads(db, {anna.author}, most_bytes=100, limit=10),
        "room": lambda: usage(db, anna.author),
        "counts": lambda: counts(db),
        "news": lambda: count_unseen(db, now=NOW),
    }
    steps: list[None] = []
    db.set_progress_handler(lambda: steps.append(None), 1)
    taken: dict[str, list[int]] = {name: [] for name in reads}
    for numbers in (range(100), range(100, 500)):
        ingest_many(db, [Arrival(anna.note(f"N{n}", time=NOW - n)) for n in numbers], now=NOW)
        for name, read in reads.items():
            steps.clear()
            read()
            taken[name].append(len(steps))
    assert {name for name, (few, many) in taken.items() if many > few + 100} == set()
