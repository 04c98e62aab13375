"""Storage of followed folders and of their files' stamps. A stamp is a hash of a file's path and state."""

import os
import sqlite3
from collections.abc import Collection, Iterable
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.storage.store.rows import insert_rows
from pknd.storage.store.settings import FOLDER_IGNORED, FOLDER_PAGES
from pknd.storage.store.sources.held_back import hash_path


@value_class
class FollowedFolder:
    """A folder on disk whose changes are published automatically."""

    path: Path
    audience: str | None
    """The audience that the user has chosen for the folder, or None."""
    default_audience: str
    """The audience of the files for which no audience is chosen or stated."""
    quiet_seconds: float
    """How long a file must stay unchanged before it is published."""
    is_mount: bool = False
    """Whether the folder is a mount point."""
    as_pages: bool | None = None
    """The user's choice of a kind, as in `ImportRequest.pages`."""


def followed_folders(db: sqlite3.Connection) -> list[FollowedFolder]:
    """List the followed folders, sorted by path."""
    rows = db.execute("SELECT number, path, audience, usual, rest, mount FROM followed_folder ORDER BY path")
    return [
        FollowedFolder(
            Path(os.fsdecode(path)),
            audience,
            default_audience,
            quiet_seconds,
            bool(mount),
            None if (choice := FOLDER_PAGES.of(number).get(db)) is None else not choice,
        )
        for number, path, audience, default_audience, quiet_seconds, mount in rows
    ]


def follow_folder(db: sqlite3.Connection, folder: FollowedFolder, stamps: Iterable[bytes]) -> None:
    """Store or replace a folder and the stamps of its files."""
    unfollow_folder(db, folder.path)
    db.execute(
        "INSERT INTO followed_folder (path, audience, usual, rest, mount) VALUES (?, ?, ?, ?, ?)",
        (
            os.fsencode(folder.path),
            folder.audience,
            folder.default_audience,
            folder.quiet_seconds,
            folder.is_mount,
        ),
    )
    if folder.as_pages is not None and (number := _folder_number(db, folder.path)) is not None:
        FOLDER_PAGES.of(number).put(db, b"" if folder.as_pages else b"no")
    add_stamps(db, folder.path, stamps)


def set_folder_audience(db: sqlite3.Connection, path: Path, audience: str) -> None:
    db.execute("UPDATE followed_folder SET audience = ? WHERE path = ?", (audience, os.fsencode(path)))


def unfollow_folder(db: sqlite3.Connection, path: Path) -> None:
    """Forget a folder; its items stay."""
    number = _folder_number(db, path)
    if number is not None:
        db.execute("DELETE FROM followed_file WHERE folder = ?", (number,))
        FOLDER_PAGES.of(number).remove(db)
        FOLDER_IGNORED.of(hash_path(path)).remove(db)
        db.execute("DELETE FROM followed_folder WHERE number = ?", (number,))


def known_stamps(db: sqlite3.Connection, path: Path) -> set[bytes]:
    """Return the stamps of the files in a folder that were imported or left out."""
    rows = db.execute("SELECT stamp FROM followed_file WHERE folder = ?", (_folder_number(db, path),))
    return {stamp for (stamp,) in rows}


def add_stamps(db: sqlite3.Connection, path: Path, stamps: Iterable[bytes]) -> None:
    """Store stamps of a folder's files. Do nothing if the folder is no longer followed."""
    number = _folder_number(db, path)
    if number is not None:
        rows = [(number, stamp) for stamp in stamps]
        insert_rows(db, "INSERT OR IGNORE INTO followed_file (folder, stamp)", 2, rows)


def forget_stamps(db: sqlite3.Connection, path: Path, stamps: Collection[bytes]) -> None:
    """Forget stamps that match no file any more."""
    number = _folder_number(db, path)
    db.executemany(
        "DELETE FROM followed_file WHERE folder = ? AND stamp = ?", [(number, stamp) for stamp in stamps]
    )


def _folder_number(db: sqlite3.Connection, path: Path) -> int | None:
    row = db.execute("SELECT number FROM followed_folder WHERE path = ?", (os.fsencode(path),)).fetchone()
    return None if row is None else int(row[0])
