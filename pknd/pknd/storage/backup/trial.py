"""Trial of a backup: checking it, listing its contents, and copying one note out of it.

Only the database and the blocks of a wanted note are unpacked, into a private scratch folder of the home.
No key is unpacked, and nothing else is changed.
"""

import os
import shutil
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.mails import MAIL_FIELD, sender_of
from pkn_protocol.records.authorship import has_other_writers
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, parse_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.removed_parts import Restorer, read_removed_parts
from pkn_protocol.search.believed import is_text
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.formats.capture.files.regular_files import open_regular
from pknd.storage.backup.archive import read_archive, unlock_backup
from pknd.storage.backup.completeness import read_lacks
from pknd.storage.backup.contents import (
    Damage,
    Progress,
    count_own_items,
    find_damage,
    is_intact,
    is_old_schema,
    list_lacks,
    names_of,
    rows_using,
)
from pknd.storage.backup.envelope import BackupDamaged, DecryptingReader, Header
from pknd.storage.backup.home_files import LAST_COPIES_FOLDER
from pknd.storage.backup.neighbours import find_newer_backups
from pknd.storage.backup.placement import trial_prefix
from pknd.storage.backup.restore import check_schema_version
from pknd.storage.home import Home
from pknd.storage.store.block_places import IN_BLOCK_FILE, IN_DATABASE, IN_USERS_FILE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import list_chunk_cids, read_chunk
from pknd.storage.store.engine.backups import remove_orphaned_snapshots
from pknd.storage.store.engine.database import DATABASE_NAME, read_only_uri
from pknd.storage.store.records.items.hidden_comments import hidden_records
from pknd.storage.store.records.lookup import decode_stored
from pknd.storage.store.settings import OWNER

_MAX_NAMED_MATCHES = 5
_MIN_ID_CHARS = 8


@value_class
class BackupNote:
    """An item in a backup. `time` is that of its newest version there, in ms since 1970."""

    item: str
    title: str
    time: int
    is_here: bool
    """Whether the present home has the item too, perhaps in another version."""


@value_class
class TrialReport:
    """The date and the contents of a backup."""

    file: str
    made: int
    bytes: int
    items: int
    """The number of the user's items."""
    others_items: int
    drafts: int
    last_copies: int
    lacking: tuple[str, ...]
    """Names of the items whose content is missing or damaged."""
    left_out: int
    """The number of other people's large contents that a restored home would have to fetch again."""
    newer_backups: tuple[str, ...]
    notes: tuple[BackupNote, ...]
    """The user's items, and other people's items that are not public. The newest comes first."""


class _Version(NamedTuple):
    row: int
    record: Record
    item: Item


def check_backup(home: Home, source: Path, *, secret: str, progress: Progress) -> TrialReport:
    """Read a whole backup, and hold each content against its hash. Raises DomainError."""
    with _open_trial(home, source, secret, progress) as trial:
        db = trial.unpack_database()
        damage = find_damage(db, progress)
        intact_blocks, last_copies = trial.check_remaining_files(keep=set())
        rows = db.execute("SELECT cid FROM block WHERE place <> ?", (IN_DATABASE,))
        absent_blocks = {cid for (cid,) in rows} - intact_blocks
        me = trial.header.author
        own_count = count_own_items(db, me)
        present_items = _read_present_items(home)
        notes = (
            BackupNote(cid_text(record.item_id), item.title, record.time, record.item_id in present_items)
            for _, record, item in _list_versions(db, me, damage)
        )
        return TrialReport(
            str(source),
            trial.header.time,
            trial.size,
            own_count,
            db.execute("SELECT count(*) FROM record WHERE head AND shown").fetchone()[0] - own_count,
            _count_drafts(db),
            last_copies,
            names_of(list_lacks(db, me, rows_using(db, absent_blocks), damage)),
            _count_left_out(db, rows_using(db, absent_blocks), me),
            find_newer_backups(source.parent, trial.header),
            tuple(notes),
        )


def extract_note(
    home: Home, source: Path, note: str, target: Path, *, secret: str, progress: Progress
) -> dict[str, object]:
    """Write one item's content into the folder `target`, with the files that it shows and the home lacks.

    Return the backup's time, the ids of the note's files by their names, and an entry for each item, the
    wanted one first. The path is null for an item without content, and for one that `is_lacking`.
    """
    with _open_trial(home, source, secret, progress) as trial:
        db = trial.unpack_database()
        versions = _list_versions(db, trial.header.author, find_damage(db, progress))
        wanted = _find_note(versions, note)
        linked_files = [
            version
            for version in versions
            if version.record.kind == "file" and version.record.item_id in wanted.item.links
        ]
        present_items = _read_present_items(home)
        attached = [version for version in linked_files if version.record.item_id not in present_items]
        query = "SELECT cid FROM block_use WHERE record = ?"
        blocks = {cid for version in (wanted, *attached) for (cid,) in db.execute(query, (version.row,))}
        trial.check_remaining_files(keep=blocks)
        # The contents must come from the backup, and not from the files that were once imported.
        db.execute("UPDATE block SET place = ? WHERE place = ?", (IN_BLOCK_FILE, IN_USERS_FILE))
        entries = [
            _write_content(db, trial.files, version, target / str(number))
            for number, version in enumerate((wanted, *attached))
        ]
        ids_by_name = {item.name: cid_text(record.item_id) for _, record, item in linked_files if item.name}
        return {"made": trial.header.time, "items": entries, "ids_by_name": ids_by_name}


class _Trial:
    """A backup that is being read, from its beginning to its end."""

    def __init__(
        self, stream: DecryptingReader, header: Header, size: int, folder: Path, progress: Progress
    ) -> None:
        self.header = header
        self.size = size
        self.files = BlockFiles(folder / "blocks")
        self._folder = folder
        self._members = read_archive(stream, lambda done: progress(done, size, "checking"))
        self._db: sqlite3.Connection | None = None

    def unpack_database(self) -> sqlite3.Connection:
        content = next((content for name, content in self._members if name == DATABASE_NAME), None)
        if content is None:
            raise BackupDamaged("it has no database")
        with (self._folder / DATABASE_NAME).open("xb") as file:
            shutil.copyfileobj(content, file)
        check_schema_version(self._folder)
        self._db = sqlite3.connect(self._folder / DATABASE_NAME, isolation_level=None)
        self._db.execute("PRAGMA temp_store = MEMORY")
        if self._db.execute("PRAGMA quick_check(1)").fetchone()[0] != "ok":
            raise BackupDamaged("its database is damaged")
        return self._db

    def check_remaining_files(self, *, keep: set[Cid]) -> tuple[set[Cid], int]:
        """Return the intact blocks and the number of last copies. Unpack the blocks in `keep`."""
        intact_blocks = set()
        last_copies = 0
        for name, content in self._members:
            last_copies += name.startswith(f"{LAST_COPIES_FOLDER}/")
            if not name.startswith("blocks/"):
                continue
            cid = parse_cid(name.rpartition("/")[2])
            block = content.read()
            if is_intact(cid, block):
                intact_blocks.add(cid)
                if cid in keep:
                    self.files.write(cid, block)
        return intact_blocks, last_copies

    def close(self) -> None:
        if self._db is not None:
            self._db.close()


@contextmanager
def _open_trial(home: Home, source: Path, secret: str, progress: Progress) -> Iterator[_Trial]:
    remove_orphaned_snapshots(home.folder)
    with open_regular(source) as file:
        system.drop_cached(file.fileno())
        header, key = unlock_backup(home, file, secret)
        stream = DecryptingReader(file, header, key)
        size = os.fstat(file.fileno()).st_size
        with (
            tempfile.TemporaryDirectory(prefix=trial_prefix(), dir=home.folder) as folder,
            closing(_Trial(stream, header, size, Path(folder), progress)) as trial,
        ):
            yield trial


def _list_versions(db: sqlite3.Connection, me: AuthorId, damage: Damage) -> list[_Version]:
    """List the newest version of each item that is the user's or not public, the newest item first."""
    rows = db.execute(
        "SELECT rowid, block FROM record WHERE head AND shown AND (author = ? OR audience NOT NULL)"
        " ORDER BY time DESC",
        (me,),
    )
    versions: dict[Cid, _Version] = {}
    for row, block in rows:
        if row not in damage.records:
            record = decode_stored(block)
            if isinstance(record.body, Item) and not record.body.ended:
                versions.setdefault(record.item_id, _Version(row, record, record.body))
    return list(versions.values())


def _read_present_items(home: Home) -> set[Cid]:
    """Return the home's items, except those whose content is known to be lost."""
    # A trial is of most use when the home's database is missing or damaged.
    with suppress(sqlite3.Error), closing(sqlite3.connect(read_only_uri(home.database), uri=True)) as db:
        damaged_rows = rows_using(db, read_lacks(home.folder).blocks)
        rows = db.execute(
            "SELECT record.rowid, item FROM record LEFT JOIN payload ON payload.record = record.rowid"
            " WHERE head AND shown AND (complete IS NOT 0 OR author <> ?)",
            (OWNER.get(db),),
        )
        return {item for row, item in rows if row not in damaged_rows}
    return set()


def _count_left_out(db: sqlite3.Connection, rows: set[int], me: AuthorId) -> int:
    query = "SELECT 1 FROM record WHERE rowid = ? AND author <> ? AND head AND shown"
    return sum(db.execute(query, (row, me)).fetchone() is not None for row in rows)


def _count_drafts(db: sqlite3.Connection) -> int:
    has_table = not is_old_schema(db) or db.execute("PRAGMA table_info(private_draft)").fetchall()
    return db.execute("SELECT count(*) FROM private_draft").fetchone()[0] if has_table else 0


def _find_note(versions: list[_Version], note: str) -> _Version:
    wanted = note.strip().casefold()
    is_id = len(wanted) >= _MIN_ID_CHARS
    matches = (
        [version for version in versions if is_id and wanted in cid_text(version.record.item_id)]
        or [version for version in versions if version.item.title.casefold() == wanted]
        or [version for version in versions if wanted in version.item.title.casefold()]
    )
    if not matches:
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM, f'no item in this backup matches "{note}"', "try another backup"
        )
    if len(matches) > 1:
        names = [
            f'"{match.item.title}" ({cid_text(match.record.item_id)[-_MIN_ID_CHARS:]})' for match in matches
        ]
        problem = f'several items in this backup match "{note}": {summarise_names(names, _MAX_NAMED_MATCHES)}'
        raise DomainError(
            ErrorCode.AMBIGUOUS, problem, "name one by its whole title, or by the id in brackets"
        )
    return matches[0]


def _has_other_writers(db: sqlite3.Connection, version: Record) -> bool:
    rows = db.execute("SELECT block FROM record WHERE item = ?1 OR id = ?1", (version.item_id,))
    versions = [record for (block,) in rows if (record := decode_stored(block)).is_item]
    return any(record.author != OWNER.get(db) or has_other_writers(record) for record in versions)


def _write_content(
    db: sqlite3.Connection, files: BlockFiles, version: _Version, folder: Path
) -> dict[str, object]:
    item = version.item
    entry: dict[str, object] = {
        "item": cid_text(version.record.item_id),
        "title": item.title,
        "tags": item.tags,
        "summary": "\n\n".join(filter(None, (item.url, item.excerpt))) or item.title,
        "is_file": version.record.kind == "file" and not item.links,
        "has_others": _has_other_writers(db, version.record),
        "sender": sender_of(version.record.extra.get(MAIL_FIELD), item.excerpt, None),
        "path": None,
        "is_lacking": False,
    }
    if (payload := item.payload) is None:
        return entry
    name = Path((item.name or "").replace("\\", "/").replace("\0", "")).name.lstrip(".")
    usual_name = {"text/markdown": "note.md", "text/html": "note.html"}.get(payload.type)
    usual_name = usual_name or ("note.txt" if is_text(payload) else "file")
    folder.mkdir(mode=0o700)
    path = folder / system.allowed_name(name or usual_name)
    hidden = [] if is_old_schema(db) else hidden_records(db, version.record.item_id, version.record.id)
    restorer = Restorer(read_removed_parts(stored.record for stored in hidden), payload.size)
    try:
        with path.open("xb") as file:
            for number, cid in enumerate(list_chunk_cids(db, payload, files)):
                file.write(restorer.restore(read_chunk(db, files, payload, number, cid)))
    except LookupError:
        return entry | {"is_lacking": True}
    return entry | {"path": str(path)}
