"""Items whose files are gone, and what becomes of them."""

import os
import sqlite3
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.records.ids import Cid
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.source_files import (
    Fate,
    GoneCause,
    Source,
    mark_gone,
    path_range_below,
    put_sources,
    select_sources,
)


def gone_below(db: sqlite3.Connection, folder: Path, limit: int = -1) -> list[Source]:
    """List the gone files below a folder, the latest first."""
    condition = "gone > 0 AND +path >= ? AND +path < ? ORDER BY gone DESC LIMIT ?"
    return select_sources(db, condition, *path_range_below(folder), limit)


def vacated_paths(db: sqlite3.Connection, folder: Path) -> set[tuple[str, int]]:
    """Return the paths below a folder that only gone files have, each with the time of such a file."""
    query = (
        "SELECT path, gone FROM source AS old WHERE gone > 0 AND +path >= ? AND +path < ?"
        " AND NOT EXISTS (SELECT 1 FROM source WHERE path = old.path AND gone = 0)"
    )
    return {(os.fsdecode(path), gone) for path, gone in db.execute(query, path_range_below(folder))}


def gone_from(db: sqlite3.Connection, path: Path) -> list[Source]:
    return select_sources(db, "path = ? AND gone > 0 ORDER BY gone DESC", os.fsencode(path))


def with_fate(db: sqlite3.Connection, folder: Path, *fates: Fate) -> list[Source]:
    """List the gone files below a folder that have one of these fates, by path."""
    condition = f"fate IN ({', '.join('?' * len(fates))}) AND path >= ? AND path < ? AND +gone ORDER BY +path"
    return select_sources(db, condition, *fates, *path_range_below(folder), index="source_fate")


def gone_since(db: sqlite3.Connection, time: int) -> list[Source]:
    """List the files of followed folders whose fate was decided after a time, by path."""
    sources = select_sources(db, "gone > 0 AND gone > ? ORDER BY +path", time)
    folders = [folder.path for folder in followed_folders(db)] if sources else []
    return [source for source in sources if any(map(source.path.is_relative_to, folders))]


def marked_sources(db: sqlite3.Connection) -> list[Source]:
    """List the items whose files have become items for fewer readers, the latest last."""
    return select_sources(db, "gone > 0 AND cause = ? ORDER BY gone", GoneCause.MARKED)


def add_marked(db: sqlite3.Connection, sources: Iterable[Source], now: int) -> None:
    """Note that items have lost their files to newer items. The rows have no digests, so no file matches."""
    for source in sources:
        db.execute("DELETE FROM source WHERE item = ? AND gone", (source.item,))
        db.execute(
            "INSERT INTO source (path, digest, content, item, record, fate, cause, gone)"
            " SELECT ?1, x'', x'', ?2, ?3, ?4, ?5, max(?6, ifnull(max(gone), 0) + 1)"
            " FROM source WHERE path = ?1",
            (os.fsencode(source.path), source.item, source.record, source.fate, source.cause, now),
        )


def select_live(db: sqlite3.Connection, sources: Iterable[Source]) -> list[Source]:
    """Select the sources whose items are neither deleted nor in a trash."""
    query = "SELECT 1 FROM item_state WHERE item = ? AND live"
    return [source for source in sources if db.execute(query, (source.item,)).fetchone()]


def is_asked_about(db: sqlite3.Connection, item: Cid) -> bool:
    query = "SELECT 1 FROM source WHERE item = ? AND +fate = ?"
    return db.execute(query, (item, Fate.ASKED)).fetchone() is not None


def set_fate(db: sqlite3.Connection, items: Iterable[Cid], fate: Fate, now: int) -> None:
    db.executemany(
        "UPDATE OR IGNORE source SET fate = ?1, gone = max(gone, ?2) WHERE item = ?3 AND gone AND fate <> ?1",
        [(fate, now, item) for item in items],
    )


def predates_upgrade(db: sqlite3.Connection, folders: Iterable[Path]) -> bool:
    """Tell whether pkn has yet to see which files of these folders went before it kept track of that."""
    query = (
        "SELECT 1 FROM source INDEXED BY source_fate WHERE fate = ? AND path >= ? AND path < ? AND NOT gone"
    )
    return any(db.execute(query, (Fate.OLD, *path_range_below(folder))).fetchone() for folder in folders)


def forget_upgrade(db: sqlite3.Connection, folder: Path) -> None:
    """Note that the files below a folder that are not gone by now were there after the upgrade."""
    db.execute(
        "UPDATE source INDEXED BY source_fate SET fate = NULL"
        " WHERE fate = ? AND path >= ? AND path < ? AND NOT gone",
        (Fate.OLD, *path_range_below(folder)),
    )


def rebind_sources(
    db: sqlite3.Connection, left: Iterable[Source], moved: Sequence[tuple[Source, Path]], now: int
) -> None:
    """Mark the sources that have `left` their paths as gone, and give those that have `moved` new paths."""
    mark_gone(db, [*left, *(source for source, _ in moved)], now)
    rebound = []
    for source, path in moved:
        # Without a digest the file counts as changed, until a version has its new name.
        digest = source.digest if source.path.name == path.name else b""
        rebound.append(replace(source, file=replace(source.file, path=path, digest=digest)))
    put_sources(db, rebound)
