"""Source files of the user's items, so that imports skip unchanged and retracted files."""

import json
import os
import sqlite3
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import field
from enum import StrEnum
from hashlib import blake2b
from pathlib import Path
from typing import Any

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.records.items.links import LINKS_TO_ITEM
from pknd.storage.store.records.items.states import STATE_OF_ITEM
from pknd.storage.store.rows import insert_rows
from pknd.storage.store.settings import (
    BANNED_PATH,
    DOUBTED_SOURCE,
    MOUNT_POINT,
    RETRACTED_SOURCE,
    TRASHED_SOURCES,
    Setting,
)
from pknd.storage.store.sources.former_items import forget_former_item, remember_former_items
from pknd.storage.store.sources.held_back import split_hashes
from pknd.storage.store.sources.imports import forget_imported
from pknd.storage.store.sources.standalone import forget_standalone, is_standalone, mark_standalone

# Size of the hashes that mark retracted files. Only hashes are stored, since path and text must be erased.
_MARK_HASH_BYTES = 16
_COLUMNS = (
    "path, digest, item, record, content, names, front_matter, mentions, gone, fate, cause, says_public"
)


class Fate(StrEnum):
    """What becomes of an item whose file is gone."""

    OPEN = "open"  # Nothing is decided yet.
    OLD = "old"  # Likewise, but only the user decides: it may predate an upgrade, or come from git.
    ASKED = "asked"  # It waits for the user's answer, and no new reader gets it.
    SETTLED = "settled"  # It went into the trash, or the user keeps it.


class GoneCause(StrEnum):
    """Why a file counts as gone for its item, although it is still there."""

    EMPTIED = "emptied"
    IGNORED = "ignored"
    MARKED = "marked"  # It allows fewer readers, and is another item now.

    @property
    def label(self) -> str:
        return "marked private or for fewer readers" if self is GoneCause.MARKED else self.value


@value_class
class SourceFile:
    """A file on disk, as it was when it was read."""

    path: Path
    digest: bytes
    """A digest of the file's content and metadata."""
    content: bytes | None = None
    """A digest of the content alone. It is empty if there is no content, and None until it is computed."""
    names: tuple[str, ...] = ()
    """The aliases and titles by which links may refer to the file."""
    front_matter: bytes | None = None
    """A digest of the front matter as written. It is empty if there is none, and None if it is not known."""
    mentions: bytes | None = None
    """Hashes of the names that the file's links mention."""
    properties: str = field(default="", compare=False)
    """The properties of a file that was just read. They are stored with its item, and not with the file."""
    says_public: bool = field(default=False, compare=False)


@value_class
class Source:
    """A file with its item and its published version."""

    file: SourceFile
    item: Cid
    record: Cid
    gone: int = 0
    """When the file was found gone, or its item's fate was decided. It is 0 while the file is present."""
    fate: Fate | None = field(default=None, compare=False)
    cause: GoneCause | None = field(default=None, compare=False)

    @property
    def path(self) -> Path:
        return self.file.path

    @property
    def digest(self) -> bytes:
        return self.file.digest


def source_at(db: sqlite3.Connection, path: Path) -> Source | None:
    sources = select_sources(db, "path = ? AND gone = 0", os.fsencode(path))
    return sources[0] if sources else None


def set_source_version(db: sqlite3.Connection, path: Path, version: Cid) -> None:
    """Make `version` the one that the next change of a file begins from."""
    db.execute("UPDATE source SET record = ? WHERE path = ? AND gone = 0", (version, os.fsencode(path)))


def sources_with_digest(db: sqlite3.Connection, digest: bytes) -> list[Source]:
    return select_sources(db, "digest = ?", digest)


def sources_with_content(db: sqlite3.Connection, content: bytes) -> list[Source]:
    return select_sources(db, "content = ?", content)


def sources_larger_than(db: sqlite3.Connection, size: int) -> list[Source]:
    content = "SELECT 1 FROM record JOIN payload ON payload.record = record.rowid WHERE id = source.record"
    return select_sources(db, f"EXISTS ({content} AND size > {int(size)}) AND NOT gone")


def source_of_version(db: sqlite3.Connection, version: Cid) -> Source | None:
    """Return the file that was last published as this version, if any."""
    sources = select_sources(db, "item = (SELECT item FROM record WHERE id = ?1) AND record = ?1", version)
    return sources[0] if sources else None


def is_published_from_file(db: sqlite3.Connection, item: Cid, record: Cid) -> bool:
    """Tell whether a version was published from a file."""
    cursor = db.execute("SELECT 1 FROM source WHERE item = ? AND record = ? LIMIT 1", (item, record))
    return cursor.fetchone() is not None


def sources_without_content_hash(db: sqlite3.Connection, *, limit: int) -> list[Source]:
    """List sources without a content digest."""
    return select_sources(db, f"content IS NULL AND NOT gone LIMIT {int(limit)}")


def audience_of_source(db: sqlite3.Connection, source: Source) -> str | None:
    """Return the audience of a file's item, or None if the item is not stored."""
    row = db.execute(f"SELECT coalesce(audience, 'public') FROM {STATE_OF_ITEM}", (source.item,)).fetchone()  # noqa: S608
    return None if row is None else str(row[0])


def imported_items_linking_to(db: sqlite3.Connection, item: Cid) -> list[tuple[Cid, str]]:
    """List (item, audience) of the items that were published from files and link to `item`."""
    return [
        (Cid(other), audience)
        for other, audience in db.execute(
            "SELECT record.item, coalesce(record.audience, 'public') FROM record NOT INDEXED"  # noqa: S608
            f" WHERE {LINKS_TO_ITEM} AND record.head"
            " AND EXISTS (SELECT 1 FROM source WHERE source.item = record.item)",
            (item,),
        )
    ]


def path_of(db: sqlite3.Connection, item: Cid) -> Path | None:
    """Return an item's source path, if any. Its file may be gone."""
    row = db.execute("SELECT path FROM source WHERE item = ? ORDER BY path LIMIT 1", (item,)).fetchone()
    return None if row is None else Path(os.fsdecode(row[0]))


def source_paths_below(db: sqlite3.Connection, folder: Path) -> set[bytes]:
    """Return the encoded paths of the present files below a folder."""
    query = "SELECT path FROM source WHERE path >= ? AND path < ? AND NOT gone"
    return {path for (path,) in db.execute(query, path_range_below(folder))}


def names_in_folder(db: sqlite3.Connection, folder: Path) -> set[str]:
    """Return the names of the present and gone files in a folder, without those of its subfolders."""
    query = (
        "SELECT substr(path, length(?1) + 1) AS name FROM source"
        " WHERE path >= ?1 AND path < ?2 AND NOT instr(name, ?3)"
    )
    rows = db.execute(query, (*path_range_below(folder), os.fsencode(os.sep)))
    return {os.fsdecode(name) for (name,) in rows}


def has_sources_below(db: sqlite3.Connection, folder: Path) -> bool:
    """Tell whether files below a folder have items, even if the files are gone."""
    query = "SELECT 1 FROM source WHERE path >= ? AND path < ? LIMIT 1"
    return db.execute(query, path_range_below(folder)).fetchone() is not None


def sources_below(db: sqlite3.Connection, folder: Path, limit: int = -1) -> list[Source]:
    """List the sources below a folder, except those whose files are known to be gone."""
    return select_sources(db, "path >= ? AND path < ? AND NOT gone LIMIT ?", *path_range_below(folder), limit)


def all_sources(db: sqlite3.Connection) -> list[Source]:
    """List the sources of all present files, in descending path order."""
    return select_sources(db, "NOT gone ORDER BY path DESC")


def path_range_below(folder: Path) -> tuple[bytes, bytes]:
    begin = os.path.join(os.fsencode(folder), b"")  # noqa: PTH118 - bytes, and / is as it is
    return begin, begin[:-1] + bytes([begin[-1] + 1])


def paths_of(db: sqlite3.Connection, items: Collection[Cid]) -> dict[Cid, list[Path]]:
    """Map items to the paths of their present files."""
    query = "SELECT path FROM source WHERE item = ? AND NOT gone ORDER BY path"
    return {item: [Path(os.fsdecode(path)) for (path,) in db.execute(query, (item,))] for item in items}


def put_sources(db: sqlite3.Connection, sources: Sequence[Source]) -> None:
    """Store present source files. If a file was marked as retracted, clear that mark."""
    if was_any_retracted(db):
        for source in sources:
            for mark in _all_marks(source.file):
                mark.remove(db)
            BANNED_PATH.of(_hash_path(source.path)).remove(db)
    if db.execute("SELECT 1 FROM source WHERE gone > 0 LIMIT 1").fetchone():
        db.executemany("DELETE FROM source WHERE item = ? AND gone", [(source.item,) for source in sources])
    remember_former_items(db, [(source.path, source.item) for source in sources])
    insert_rows(
        db,
        f"INSERT OR REPLACE INTO source ({_COLUMNS})",
        12,
        [
            (
                os.fsencode(source.path),
                source.digest,
                source.item,
                source.record,
                source.file.content,
                _encode_names(source.file.names),
                source.file.front_matter,
                source.file.mentions,
                0,
                None,
                None,
                source.file.says_public,
            )
            for source in sources
        ],
    )


def update_source_details(db: sqlite3.Connection, files: Iterable[SourceFile]) -> None:
    """Update the files' digests and names."""
    db.executemany(
        "UPDATE source SET digest = ?, content = ?, names = ?, front_matter = ?, mentions = ?,"
        " says_public = ? WHERE path = ? AND gone = 0",
        [
            (
                file.digest,
                file.content,
                _encode_names(file.names),
                file.front_matter,
                file.mentions,
                file.says_public,
                os.fsencode(file.path),
            )
            for file in files
        ],
    )


def move_source(db: sqlite3.Connection, old: Path, new: Path) -> None:
    query = "UPDATE OR REPLACE source SET path = ? WHERE path = ? AND gone = 0"
    db.execute(query, (os.fsencode(new), os.fsencode(old)))


def mark_gone(db: sqlite3.Connection, sources: Iterable[Source], now: int) -> None:
    """Note that files are gone, which frees their paths. An item with another file just loses this one."""
    for source in sources:
        row = "path = :path AND gone = 0 AND item = :item"
        values = {"path": os.fsencode(source.path), "item": source.item, "now": now}
        values |= {"fate": source.fate or Fate.OPEN, "cause": source.cause}
        if len(sources_of(db, source.item)) > 1:
            db.execute(f"DELETE FROM source WHERE {row}", values)  # noqa: S608
        else:
            db.execute(
                "UPDATE source SET fate = coalesce(fate, :fate), cause = :cause, link_state = NULL,"  # noqa: S608
                f" gone = (SELECT max(:now, max(gone) + 1) FROM source WHERE path = :path) WHERE {row}",
                values,
            )


def forget_sources(db: sqlite3.Connection, item: Cid) -> None:
    """Delete the rows of a retracted item's source files, and mark the files as retracted.

    The marks are hashes, which keep the files out of later imports. The path of a gone file stays free.
    """
    sources = sources_of(db, item)
    for source in sources:
        for mark in _content_marks(source.file):
            mark.put(db, b"")
        if not source.gone:
            _ban_path(db, source.path)
            _path_mark(source.path).of(item).put(db, b"")
    db.execute("DELETE FROM source WHERE item = ?", (item,))
    TRASHED_SOURCES.of(item).remove(db)
    forget_former_item(db, item)
    forget_standalone(db, item)
    forget_imported(db, item, {source.path for source in sources})


def _ban_path(db: sqlite3.Connection, path: Path, fingerprint: bytes = b"") -> None:
    """Keep files at a path out of imports, until `find_vacated_bans` finds the path empty."""
    _path_mark(path).put(db, fingerprint)
    BANNED_PATH.of(_hash_path(path)).put(db, b"".join(map(_hash_path, path.parents)))


def find_vacated_bans(db: sqlite3.Connection, folder: Path, present: Iterable[str | Path]) -> set[bytes]:
    """Return the hashed paths below a folder whose files were retracted, and are not `present` any more.

    A file may still be inside a `present` folder, which the walk has not entered, or on another drive.
    """
    folder_hash = _hash_path(folder)
    banned = {
        bytes.fromhex(key): folders[: folders.index(folder_hash)]
        for key, folders in BANNED_PATH.members(db).items()
        if folder_hash in folders
    }
    if not banned:
        return set()
    occupied = {*map(_hash_path, present), *map(bytes.fromhex, MOUNT_POINT.members(db))}
    return {
        path_hash
        for path_hash, folders in banned.items()
        if occupied.isdisjoint((path_hash, *split_hashes(folders, _MARK_HASH_BYTES)))
    }


def mount_point_mark(folder: Path) -> Setting[bytes]:
    return _path_mark(folder, MOUNT_POINT)


def lift_bans(db: sqlite3.Connection, path_hashes: Iterable[bytes]) -> None:
    """Let new files have the paths of retracted ones. The retracted texts stay out."""
    for path_hash in path_hashes:
        path_mark = RETRACTED_SOURCE.of(path_hash)
        if fingerprint := path_mark.get(db):
            _mark(b"text", fingerprint).put(db, fingerprint)
        for item in path_mark.members(db):
            path_mark.of(item).remove(db)
        BANNED_PATH.of(path_hash).remove(db)


def set_sources_aside(db: sqlite3.Connection, item: Cid) -> None:
    """Treat the files of an item in the user's trash as retracted, until `take_sources_back` is called."""
    db.execute("UPDATE source SET fate = ? WHERE item = ? AND gone", (Fate.SETTLED, item))
    rows = db.execute(f"SELECT {_COLUMNS} FROM source WHERE item = ?", (item,)).fetchall()  # noqa: S608
    rows += TRASHED_SOURCES.of(item).get(db) or ()
    was_standalone = is_standalone(db, item)
    forget_sources(db, item)
    if rows:
        TRASHED_SOURCES.of(item).put(db, rows)
    if was_standalone:
        mark_standalone(db, item)


def trashed_sources(db: sqlite3.Connection) -> list[Source]:
    """List the files whose items the user has put into her trash."""
    return [
        _source_from_row(_with_all_columns(row))
        for rows in TRASHED_SOURCES.members(db).values()
        for row in rows
    ]


def trashed_items_from(db: sqlite3.Connection, root: Path) -> list[Cid]:
    """List the items in the user's trash that came from the files at or below `root`."""
    return [source.item for source in trashed_sources(db) if source.path.is_relative_to(root)]


def take_sources_back(db: sqlite3.Connection, item: Cid) -> None:
    """Bind a restored item to its files again, except those that have become other items meanwhile."""
    if not (rows := TRASHED_SOURCES.of(item).get(db)):
        return
    TRASHED_SOURCES.of(item).remove(db)
    rows = list(map(_with_all_columns, rows))
    db.executemany(f"INSERT OR IGNORE INTO source ({_COLUMNS}) VALUES ({', '.join('?' * 12)})", rows)  # noqa: S608
    sources = sources_of(db, item)
    present = [source for source in sources if not source.gone and _path_mark(source.path).exists(db)]
    put_sources(db, present)
    db.execute("UPDATE source SET link_state = 'restored' WHERE item = ?", (item,))
    # The user wants the item, although its file has gone meanwhile.
    mark_gone(db, [source for source in sources if source not in present], 1)
    db.execute("UPDATE source SET fate = ? WHERE item = ? AND gone", (Fate.SETTLED, item))


def was_retracted(db: sqlite3.Connection, file: SourceFile) -> bool:
    """Tell whether a retracted item had this path or content."""
    return any(mark.exists(db) for mark in _all_marks(file))


def is_path_known(db: sqlite3.Connection, path: Path) -> bool:
    """Tell whether an item was published from this path, even if the item is retracted now."""
    return source_at(db, path) is not None or _path_mark(path).exists(db)


def mark_maybe_retracted(db: sqlite3.Connection, files: Iterable[SourceFile]) -> None:
    """Mark files whose items may have been retracted.

    Both path and content are marked, so a file is still recognised after an edit or a renaming.
    """
    for file in files:
        for mark in _all_marks(file, DOUBTED_SOURCE):
            mark.put(db, b"")


def is_maybe_retracted(db: sqlite3.Connection, file: SourceFile) -> bool:
    """Tell whether a file's path or content is marked as possibly retracted."""
    return any(mark.exists(db) for mark in _all_marks(file, DOUBTED_SOURCE))


def retracted_sources(db: sqlite3.Connection, file: SourceFile) -> list[Source]:
    """List the retracted items that were published from the path of `file`.

    The results have the file's digests only if the file is unchanged since the retraction. If it has changed,
    their digests are empty.
    """
    path_mark = _path_mark(file.path)
    if path_mark.get(db) is None:
        return []
    former_file = file if _mark(b"digest", file.digest).exists(db) else SourceFile(file.path, b"", b"")
    items = [Cid(bytes.fromhex(hex_key)) for hex_key in path_mark.members(db) if hex_key]
    return [Source(former_file, item, item) for item in items]


def save_retracted_fingerprint(db: sqlite3.Connection, source: Source, fingerprint: bytes) -> None:
    """Keep the fingerprint of a retracted file's text, until that file is published again."""
    if source.gone:
        _mark(b"text", fingerprint).put(db, fingerprint)
    else:
        _ban_path(db, source.path, fingerprint)


def retracted_fingerprints(db: sqlite3.Connection) -> list[bytes]:
    """List the fingerprints of retracted files."""
    return [value for value in RETRACTED_SOURCE.members(db).values() if value]


def copy_retraction_marks(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    """Copy the marks of retracted and possibly retracted files to another database."""
    for setting_family in (RETRACTED_SOURCE, DOUBTED_SOURCE, BANNED_PATH, MOUNT_POINT):
        for hex_key, value in setting_family.members(source).items():
            setting_family.of(hex_key).put(target, value)


def sources_of(db: sqlite3.Connection, item: Cid) -> list[Source]:
    return select_sources(db, "item = ?", item)


def was_any_retracted(db: sqlite3.Connection) -> bool:
    return RETRACTED_SOURCE.has_members(db)


def has_sources(db: sqlite3.Connection) -> bool:
    """Tell whether any item has or had a source."""
    return db.execute("SELECT 1 FROM source LIMIT 1").fetchone() is not None or was_any_retracted(db)


def select_sources(
    db: sqlite3.Connection, where: str, *values: bytes | int | str, index: str = ""
) -> list[Source]:
    table = f"source INDEXED BY {index}" if index else "source"
    query = f"SELECT {_COLUMNS} FROM {table} WHERE {where}"  # noqa: S608 - of this package
    return list(map(_source_from_row, db.execute(query, values)))


def _source_from_row(row: Sequence[Any]) -> Source:
    path, digest, item, record, content, names, front_matter, mentions, gone, fate, cause, says_public = row
    aliases = tuple(json.loads(names)) if names else ()
    file = SourceFile(
        Path(os.fsdecode(path)),
        digest,
        content,
        aliases,
        front_matter,
        mentions,
        says_public=bool(says_public),
    )
    return Source(file, Cid(item), Cid(record), gone, fate and Fate(fate), cause and GoneCause(cause))


def _with_all_columns(row: Sequence[Any]) -> Sequence[Any]:
    """Complete a row that an earlier release has set aside, which lacks up to five of the last columns."""
    return (*row, *(None, 0, None, None, None)[len(row) - 7 :])


def _encode_names(names: Sequence[str]) -> str | None:
    return json.dumps(names, ensure_ascii=False) if names else None


def _mark(kind: bytes, data: bytes, family: Setting[bytes] = RETRACTED_SOURCE) -> Setting[bytes]:
    """Return the setting that marks a path, digest or content as retracted, or as what `family` says."""
    return family.of(blake2b(data, digest_size=_MARK_HASH_BYTES, person=kind).digest())


def _hash_path(path: str | Path) -> bytes:
    return blake2b(os.fsencode(path), digest_size=_MARK_HASH_BYTES, person=b"path").digest()


def _path_mark(path: Path, family: Setting[bytes] = RETRACTED_SOURCE) -> Setting[bytes]:
    return family.of(_hash_path(path))


def _all_marks(file: SourceFile, family: Setting[bytes] = RETRACTED_SOURCE) -> Iterator[Setting[bytes]]:
    yield _path_mark(file.path, family)
    yield from _content_marks(file, family)


def _content_marks(file: SourceFile, family: Setting[bytes] = RETRACTED_SOURCE) -> Iterator[Setting[bytes]]:
    yield _mark(b"digest", file.digest, family)
    # A shorter digest marks content that two files may share by chance.
    if file.content is not None and len(file.content) >= _MARK_HASH_BYTES:
        yield _mark(b"content", file.content, family)
