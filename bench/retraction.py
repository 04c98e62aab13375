"""A retraction in databases of 100 MB and 1 GB.

How long until no trace is left, what memory that takes, and how long reads and writes wait meanwhile.
"""

from __future__ import annotations

import asyncio
import json
import os
import random
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from statistics import median

import psutil

from bench.report import Figure
from pkn_protocol.records.ids import raw_cid
from pknd.storage.store.contents.blocks import MAX_IN_ROW_BYTES, put_blocks
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.records.lookup import store_counts
from pknd.storage.store.store import Store
from tests.support.people import NOW, Person

MEGABYTES = (100, 1000)
_NOTES = 2000
_BATCH = 100
_PAUSE_SECONDS = 0.05
_MAX_SECONDS = 600.0


def run() -> list[Figure]:
    figures = []
    for size in MEGABYTES:
        line = [sys.executable, "-m", "bench.retraction", str(size)]
        # A process of its own: the memory of what else was measured would hide that of this.
        done = subprocess.run(line, capture_output=True, text=True, check=True)
        found = json.loads(done.stdout)
        about = f"retraction in {size} MB"
        reads, writes = found["reads_ms"], found["writes_ms"]
        figures += [
            Figure(f"{about}, until no trace is left", found["seconds"], "s"),
            Figure(f"{about}, memory", found["memory_mb"], "MB"),
            Figure(f"{about}, longest wait of a read", max(reads), "ms", samples=reads),
            Figure(f"{about}, longest wait of a write", max(writes), "ms", samples=writes),
            Figure(f"{about}, median wait of a write", median(writes), "ms"),
        ]
    return figures


async def measure(home: Path, megabytes: int) -> dict[str, object]:
    store, anna = Store.open(home), Person("Anna")
    await _fill(store, anna, megabytes)
    await store.back_up()
    process = psutil.Process()
    before = peak = process.memory_info().rss
    reads: list[float] = []
    writes: list[float] = []
    retracted = anna.note("Note 7", time=NOW + 7)
    began = time.perf_counter()
    await store.write(lambda db: ingest(db, anna.retraction(retracted.id), now=NOW))
    number = _NOTES
    while await store.read(lambda db: db.execute("SELECT 1 FROM erasure").fetchone()) is not None:
        if time.perf_counter() - began > _MAX_SECONDS:
            raise TimeoutError("the traces are not gone")
        number += 1
        note = anna.note(f"Note {number}", time=NOW + number)
        reads.append(await _milliseconds(lambda: store.read(store_counts)))
        writes.append(await _milliseconds(lambda n=note: store.write(lambda db: ingest(db, n, now=NOW))))  # type: ignore[misc]
        peak = max(peak, process.memory_info().rss)
        # As long as writes come one after the other, nothing else is done.
        await asyncio.sleep(_PAUSE_SECONDS)
        await store.erase_traces()
    seconds = time.perf_counter() - began
    await store.close()
    return {"seconds": seconds, "memory_mb": (peak - before) / 1e6, "reads_ms": reads, "writes_ms": writes}


async def _milliseconds(act: Callable[[], Awaitable[object]]) -> float:
    began = time.perf_counter()
    await act()
    return (time.perf_counter() - began) * 1000


async def _fill(store: Store, person: Person, megabytes: int) -> None:
    """Notes with texts of invented bytes, in rows of the database."""
    chance = random.Random(1)
    texts = megabytes * 1_000_000 // MAX_IN_ROW_BYTES

    def notes(db: sqlite3.Connection) -> None:
        person.join(db)
        for number in range(_NOTES):
            ingest(db, person.note(f"Note {number}", time=NOW + number), now=NOW)

    def blocks(db: sqlite3.Connection, first: int) -> None:
        made = [chance.randbytes(MAX_IN_ROW_BYTES) for _ in range(min(_BATCH, texts - first))]
        put_blocks(db, store.files, [(raw_cid(block), block, 1 + first % _NOTES) for block in made])

    await store.write(notes)
    for first in range(0, texts, _BATCH):
        await store.write(lambda db, first=first: blocks(db, first))  # type: ignore[misc]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="pkn-bench-") as folder:
        os.umask(0o077)
        print(json.dumps(asyncio.run(measure(Path(folder) / "home", int(sys.argv[1])))))
