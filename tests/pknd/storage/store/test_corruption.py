"""Which changes of its files stop a store's writes."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from pknd.storage.store.engine import corruption
from pknd.storage.store.errors import StoreReplaced
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.store import Store
from tests.support.people import NOW, Person


async def test_another_program_may_fold_the_log_in(store: Store, anna: Person) -> None:
    await store.write(anna.join)
    with closing(sqlite3.connect(store.path)) as other:
        assert other.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone() == (0, 0, 0)
    await store.write(lambda db: ingest(db, anna.note("Rye"), now=NOW))
    assert not store.problems


@pytest.mark.needs("posix")
@pytest.mark.parametrize(("suffix", "size"), [("-wal", 0), ("-wal", 32), ("", 4096)])
async def test_no_other_program_may_shorten_a_file(
    store: Store, anna: Person, suffix: str, size: int
) -> None:
    await store.write(anna.join)
    os.truncate(f"{store.path}{suffix}", size)
    with pytest.raises(StoreReplaced):
        await store.write(lambda db: ingest(db, anna.note("Rye"), now=NOW))


@pytest.mark.needs("posix")
async def test_a_write_fails_if_the_file_is_deleted_meanwhile(store: Store) -> None:
    with pytest.raises(StoreReplaced):
        await store.write(lambda _: store.path.unlink())


@pytest.mark.needs("posix")
@pytest.mark.parametrize("suffix", ["", "-wal"])
async def test_a_reader_that_comes_before_the_writer_names_the_deleted_file(
    store: Store, anna: Person, suffix: str
) -> None:
    await store.write(anna.join)
    deleted = Path(f"{store.path}{suffix}")
    deleted.unlink()
    with pytest.raises(StoreReplaced):
        await store.read(lambda db: db.execute("SELECT * FROM record").fetchall())
    assert not deleted.exists()


@pytest.mark.needs("posix")
async def test_erasing_works_where_an_emptied_file_gets_another_inode(
    store: Store, anna: Person, monkeypatch: pytest.MonkeyPatch
) -> None:
    statements: list[str] = []

    def stat_on_fat(path: Path) -> os.stat_result:
        mode, inode, *rest = found = path.stat()
        # The last statement may still be running.
        done = statements[:-1] if found.st_size else statements
        emptied = done.count("PRAGMA wal_checkpoint(TRUNCATE)") if path != store.path else 0
        return os.stat_result((mode, inode + emptied, *rest))

    monkeypatch.setattr(corruption, "_stat", stat_on_fat)
    note = anna.note("Rye")
    await store.write(anna.join)
    await store.write(lambda db: db.set_trace_callback(statements.append))
    await store.write(lambda db: ingest(db, note, now=NOW))
    await store.write(lambda db: ingest(db, anna.retraction(note.item_id), now=NOW))
    assert await store.erase_traces() and not store.problems
