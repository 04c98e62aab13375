"""A damaged home is repaired: what can be read comes back, and nothing is lost on the way."""

import contextlib
import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.records.ids import DeviceId, raw_cid
from pkn_protocol.records.model import Payload
from pkn_protocol.records.recovery import KnownPerson, SelfState, recovery_records
from pknd.base.advice import with_advice
from pknd.storage import repair as module
from pknd.storage.keys.device_record import save_device_record
from pknd.storage.keys.secrets import write_private
from pknd.storage.repair import RepairReport, check, repair
from pknd.storage.store.contents.blocks import put_block, set_complete
from pknd.storage.store.engine.backups import list_backups
from pknd.storage.store.engine.database import open_database
from pknd.storage.store.engine.salvage import MERGED_TABLES, RESCUE_TABLES, SETUP_TABLES
from pknd.storage.store.errors import StoreDamaged
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.records.lookup import store_counts
from pknd.storage.store.social.people import set_opinion
from pknd.storage.store.sources.source_files import Source, SourceFile, put_sources, was_retracted
from pknd.storage.store.store import Store
from tests.support.folders import imported
from tests.support.homes import garbage
from tests.support.inside import Inside
from tests.support.people import NOW, Person
from tests.support.recount import wrong_totals

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]

PAGE = 4096
NOTES = 400


def publish(store: Store, person: Person, first: int, last: int) -> Callable[[sqlite3.Connection], None]:
    def work(db: sqlite3.Connection) -> None:
        person.join(db)
        for number in range(first, last):
            text = f"text {number} ".encode() * 50
            payload = Payload("text/plain", len(text), raw_cid(text))
            note = person.note(f"Note {number}", excerpt="x" * 400, time=NOW + number, payload=payload)
            row = ingest(db, note, now=NOW).rowid
            put_block(db, store.files, raw_cid(text), text, record=row)
            set_complete(db, row)

    return work


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A home with a backup of the first half, and whom the user trusts."""
    return tmp_path_factory.mktemp("whole") / "home"


@pytest.fixture
async def home(whole: Path, tmp_path: Path) -> Path:
    anna, bruno = Person("Anna"), Person("Bruno")
    if not whole.exists():
        store = Store.open(whole)
        await store.write(publish(store, anna, 0, NOTES // 2))
        await store.write(lambda db: set_opinion(db, bruno.author, "trusted", "bruno", NOW))
        await store.back_up()
        await store.write(publish(store, anna, NOTES // 2, NOTES))
        await store.write(lambda db: set_opinion(db, bruno.author, "none", "bruno", NOW))
        await store.close()
        (whole / "keys").mkdir()
        (whole / "keys" / "author.pub").write_text(anna.author.hex())
        for backup in list_backups(whole)[1:]:
            backup.unlink()
    copy = tmp_path / "it's a home"
    shutil.copytree(whole, copy)
    return copy


def overwrite(path: Path, first: int, pages: int) -> None:
    with path.open("r+b") as file:
        file.seek(first * PAGE)
        file.write(os.urandom(pages * PAGE))


def middle(path: Path) -> None:
    """Damage pages of records. The first half of the file holds the schema, without which nothing is read."""
    overwrite(path, path.stat().st_size // PAGE * 2 // 3, 6)


def cut_off(path: Path) -> None:
    os.truncate(path, path.stat().st_size * 2 // 3 // PAGE * PAGE)


def no_header(path: Path) -> None:
    with path.open("r+b") as file:
        file.write(bytes(100))


def first_page(path: Path) -> None:
    overwrite(path, 0, 1)


def items(home: Path) -> int:
    db = open_database(home / "pkn.db")
    try:
        assert wrong_totals(db, NOW) == {}
        return store_counts(db).items
    finally:
        db.close()


def contents(home: Path) -> dict[str, bytes]:
    return {
        str(p.relative_to(home)): p.read_bytes()
        for p in home.rglob("*")
        if p.is_file() and "-shm" not in p.name
    }


@pytest.mark.parametrize(
    ("harm", "least"),
    [
        (middle, NOTES - 60),
        (cut_off, NOTES // 2),
        (no_header, NOTES),
        (first_page, NOTES),
        (garbage, NOTES // 2),
    ],
)
@pytest.mark.parametrize("with_backup", [True, False])
def test_what_can_be_read_comes_back(
    home: Path, harm: Callable[[Path], None], least: int, with_backup: bool
) -> None:
    if not with_backup:
        shutil.rmtree(home / "backups")
        least = {NOTES: NOTES if harm is no_header else 0, NOTES - 60: NOTES - 60}.get(least, 0)
    harm(home / "pkn.db")
    damaged = (home / "pkn.db").read_bytes()
    with pytest.raises(StoreDamaged, match="damaged") as refused:
        Store.open(home)
    assert "repair --yes`" in with_advice(refused.value.hint)
    before = contents(home)
    assert check(home).problem
    assert contents(home) == before
    done = repair(home, now=NOW)
    assert done.repaired and done.saved is not None
    assert (Path(done.saved) / "pkn.db").read_bytes() == damaged
    assert items(home) == done.items >= least
    assert (done.backup is not None) is with_backup
    assert done.from_backup == (NOTES // 2 if with_backup else 0)
    assert {path.name for path in home.iterdir()} <= {"pkn.db", "backups", "blocks", "damaged", "keys"}
    # Again changes nothing.
    before = contents(home)
    assert repair(home, now=NOW) == RepairReport()
    assert contents(home) == before


def test_texts_and_opinions_come_back_too(home: Path) -> None:
    no_header(home / "pkn.db")
    done = repair(home, now=NOW)
    assert (done.items, done.missing_own, done.texts, done.set_up_as_of_backup) == (NOTES, 0, [], False)
    db = open_database(home / "pkn.db")
    assert db.execute("SELECT trust FROM person").fetchall() == [("none",)]
    assert db.execute("SELECT count(*) FROM payload WHERE NOT complete").fetchone() == (0,)
    db.close()


async def test_a_backup_brings_back_no_file_name_of_what_was_retracted_since(home: Path) -> None:
    anna = Person("Anna")
    note = anna.note("Zanzibarine", time=NOW)
    file = SourceFile(Path("/notes/zanzibarine.md"), b"digest", b"content", ("Zanzibarine",))
    store = Store.open(home)
    await store.write(lambda db: ingest(db, note, now=NOW))
    await store.write(lambda db: put_sources(db, [Source(file, note.id, note.id)]))
    kept = await store.back_up()
    shutil.copyfile(kept, home / "kept")
    await store.write(lambda db: ingest(db, anna.retraction(note.id), now=NOW))
    assert await store.erase_traces()
    await store.close()
    for backup in list_backups(home):
        backup.unlink()
    (home / "kept").rename(kept)
    no_header(home / "pkn.db")
    assert repair(home, now=NOW).repaired
    with contextlib.closing(open_database(home / "pkn.db")) as db:
        assert db.execute("SELECT path FROM source").fetchall() == []
        assert was_retracted(db, file)


def test_a_volume_that_is_full_at_the_end_leaves_the_home_as_it_was(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    middle(home / "pkn.db")
    before = contents(home)
    resource = pytest.importorskip("resource")
    fill, (soft, hard) = module._fill_new_database, resource.getrlimit(resource.RLIMIT_FSIZE)

    def fill_up(*given: Any) -> None:
        fill(*given)
        # The log has room, the larger database has not.
        resource.setrlimit(resource.RLIMIT_FSIZE, (64 * PAGE, hard))

    monkeypatch.setattr(module, "_fill_new_database", fill_up)
    try:
        with pytest.raises(sqlite3.OperationalError):
            repair(home, now=NOW)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
    assert contents(home) == before
    monkeypatch.undo()
    assert repair(home, now=NOW).repaired


def test_each_table_is_taken_over_or_made_from_records(home: Path) -> None:
    made = {
        "own_setting",  # the other devices give it again
        *("author_total", "item_total", "folder_total", "tag_total", "undelivered_total"),
        *("sole_copy", "sole_copy_total", "public_document_total"),
        "undelivered",
        "own_deletion",
        *("unbridged_item", "unjoined_item"),  # storing the records again fills them
        *("sync_mark", "last_deleted_record"),  # they count rowids, so the next meetings make new marks
        "folder_word",
        "item_name",
        "version",
        "former_embedding",
        *("news_change", "document_change", "awaited_text", "unmatched_document"),
        "read_mark",  # without it, a page shows no changes since the last visit
        *("rendering", "rendering_source"),
        *("roster_stamp", "claim_stamp"),
        *("item_state", "late_version", "stale_item", "folder_setting"),
        *("admin", "admin_record"),  # the daemon reads them from the circles again
        "other_writer",  # without it, those writers are unknown
        "borrowed_lines",  # without it, a later erasure keeps more lines
        *("record", "replaced", "link", "handle", "moved", "tag", "device", "payload", "period_sum"),
        *("device_retraction", "remaining_record", "document_text", "circle_member"),
        *("block", "own_file", "block_use", "erasure", "arrival", "news", "seen_news", "watch_match"),
        *("posting", "posting_run", "recent_posting", "forgotten_document", "document_total", "document"),
        *("word", "uncounted_words", "recomputation", "named_id", "outdated_postings"),
        *("embedding", "embedding_model", "unembedded_document"),
        *(
            "whole_document",
            "document_words",
            "term_vector",
            "passage_index",
            "unread_document",
            "unread_comment",
            "rating",
        ),
        # The next scan reads all files again, and so brings back the items that were lost.
        *("followed_file", "import_stamp"),
        "mailbox_file",
        "withheld_record",
        *("parcel", "parcel_receipt", "unfinished_parcel"),  # their senders leave them again
        *("left_record", "record_receipt", "key_receipt"),  # the readers confirm again
        *("file_use", "file_use_key", "unchecked_notice"),
        "recognition",  # the files are queued again, and their words show what is done
    }
    db = open_database(home / "pkn.db")
    tables = {name for (name,) in db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")}
    db.close()
    assert {name for name in tables if "sqlite_" not in name} == made | {
        *SETUP_TABLES,
        *MERGED_TABLES,
        *RESCUE_TABLES,
    }


KILLED = """
import os, signal, sys
from pathlib import Path
from pknd.storage.repair import main

STEPS = ("os.rename", "os.link", "os.mkdir", "os.remove", "os.rmdir")
steps = int(sys.argv[2])

def step(event, arguments):
    global steps
    if event in STEPS and sys.argv[1] in str(arguments[0]):
        steps -= 1
        if steps == 0:
            os.kill(os.getpid(), 9)

sys.addaudithook(step)
sys.exit(main([sys.argv[1], "run"]))
"""


def test_a_power_cut_at_any_step_loses_neither_the_damaged_files_nor_the_repair(
    home: Path, tmp_path: Path
) -> None:
    middle(home / "pkn.db")
    home.chmod(0o700)
    damaged = (home / "pkn.db").read_bytes()
    cuts = 0
    while True:
        copy = tmp_path / f"cut {cuts}"
        shutil.copytree(home, copy)
        line = [sys.executable, "-P", "-c", KILLED, str(copy), str(cuts + 1)]
        status = subprocess.run(line, capture_output=True, check=False).returncode
        if cuts % 2:
            repair(copy, now=NOW)
        else:
            # The daemon alone finishes what was decided, and refuses what was not.
            try:
                open_database(copy / "pkn.db").close()
            except StoreDamaged:
                assert repair(copy, now=NOW).repaired
        assert items(copy) >= NOTES - 60
        assert damaged in [path.read_bytes() for path in (copy / "damaged").rglob("pkn.db")]
        assert not {"repaired.db", "repairing"} & {path.name for path in copy.iterdir()}
        shutil.rmtree(copy)
        if status == 0:
            break
        assert abs(status) == 9
        cuts += 1
    assert cuts > 8


def overwrite_table(home: Path, table: str) -> None:
    with contextlib.closing(sqlite3.connect(home / "pkn.db")) as db:
        [page] = db.execute("SELECT rootpage FROM sqlite_schema WHERE name = ?", (table,)).fetchone()
    overwrite(home / "pkn.db", page - 1, 1)


async def test_trust_that_was_withdrawn_after_the_backup_stays_withdrawn(home: Path) -> None:
    anna, chiara = Person("Anna"), Person("Chiara")
    write_private(home / "keys" / "device.key", anna.device.seed.hex().encode())
    [record] = recovery_records(
        SelfState((KnownPerson(chiara.author, "trusted", "chiara", NOW),)),
        author=anna.author,
        key=anna.device,
        devices=[DeviceId(anna.device.public)],
        time=NOW + 1,
        replaces=(),
        seeds=iter(os.urandom(32) for _ in range(9)),
    )
    store = Store.open(home)
    await store.write(lambda db: ingest(db, record, now=NOW))
    await store.close()
    overwrite_table(home, "person")
    done = repair(home, now=NOW + 2)
    assert (done.trust_as_of, done.set_up_as_of_backup) == (NOW + 1, False)
    with contextlib.closing(open_database(home / "pkn.db")) as db:
        people = db.execute("SELECT author, trust FROM person").fetchall()
    assert people == [(chiara.author, "trusted")]


def test_own_records_come_back_although_the_one_of_their_device_is_lost(home: Path) -> None:
    anna = Person("Anna")
    write_private(home / "keys" / "device.key", anna.device.seed.hex().encode())
    save_device_record(home / "keys", anna.device_record().block)
    shutil.rmtree(home / "backups")
    with contextlib.closing(sqlite3.connect(home / "pkn.db")) as db:
        db.execute("UPDATE record SET block = x'00' WHERE kind = 'device'")
        db.commit()
    overwrite_table(home, "posting")
    assert repair(home, now=NOW).items == NOTES


async def test_texts_that_a_backup_lacks_come_back_with_their_files(tmp_path: Path) -> None:
    notes, anna = tmp_path / "notes", Inside("Anna", tmp_path)
    notes.mkdir()
    for number in range(3):
        (notes / f"{number}.md").write_text(f"# Long {number}\n\n" + f"words of {number} " * 20_000)
    async with anna.running():
        await imported(anna, notes)
        await anna.env.store.back_up()
    shutil.rmtree(anna.folder / "blocks")
    no_header(anna.folder / "pkn.db")
    assert sorted(repair(anna.folder, now=anna.now()).texts) == [f"Long {number}" for number in range(3)]
    async with anna.running() as daemon:
        await daemon.frontends.review.resume()
        await imported(anna, notes)
        assert all(one.have_payload for one in (await daemon.items.service.list_items(ListFilter())).items)
