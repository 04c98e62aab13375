"""Table of the files in held-back folders, by which such a folder is recognised under another name.

Like the table of held-back files, it has only hashes.
"""

import sqlite3
from collections.abc import Collection, Container, Iterable
from enum import StrEnum
from itertools import islice
from pathlib import Path
from typing import NamedTuple
from unicodedata import normalize

from pknd.storage.store.sources.held_back import hash_path, split_hashes

MAX_FOLDERS = 20_000
"""Limit on the rows of table `kept_folder`. Vanished folders are deleted first, and then the oldest."""
MAX_MEMBERS = 10_000
"""Limit on the files that are remembered for one folder. Files that it no longer has are forgotten first."""


class FolderRole(StrEnum):
    """How a folder is held back."""

    TOP = "top"  # As a whole. If it vanishes without a trace, the new folders are in doubt.
    INNER = "inner"  # As a whole, but it is hidden, may be generated, or lies in another such folder.
    PARTIAL = "partial"  # Only its members are held back, each by a rule of its own.


class HeldBackFolder(NamedTuple):
    """A folder with held-back files."""

    place: bytes
    """The hash of the path."""
    parents: tuple[bytes, ...]
    """The hashes of the paths above it, the outermost first. They show where to look for the folder."""
    role: str
    members: tuple[bytes, ...]
    """The hashes of its files' relative paths, the latest first. A checkout may bring earlier files back."""
    current_count: int
    """The number of leading members that it had at the last look."""
    is_gone: bool = False
    """Whether it has vanished, and pkn has looked for it among the folders that appeared at that moment."""

    @property
    def current_members(self) -> tuple[bytes, ...]:
        return self.members[: self.current_count]


_COLUMNS = ", ".join(HeldBackFolder._fields)


def hash_member(relative_path: str) -> bytes:
    # Git and sync programs may change how accents are stored.
    return hash_path(normalize("NFC", relative_path).casefold())


def describe_folder(folder: Path, role: FolderRole, files: Iterable[Path]) -> HeldBackFolder:
    """Build the row for a folder that has `files`, at any depth."""
    parents = tuple(map(hash_path, reversed(folder.parents)))
    depth = len(folder.parts)
    members = tuple(hash_member("/".join(file.parts[depth:])) for file in islice(files, MAX_MEMBERS))
    members = tuple(dict.fromkeys(members))
    return HeldBackFolder(hash_path(folder), parents, role, members, len(members))


def place_of_departure(place: bytes) -> bytes:
    """Return the key of the row for the files that have left a folder. No folder on disk has this hash."""
    return hash_path(place.hex())


def is_mass_departure(file_count: int, folder: HeldBackFolder) -> bool:
    """Tell whether so many files have left a folder that they may have taken its place elsewhere."""
    return file_count > 1 or (file_count == 1 and folder.current_count <= 2)


def list_held_back_folders(db: sqlite3.Connection) -> list[HeldBackFolder]:
    return _select_folders(db, "1")


def list_expected_folders(db: sqlite3.Connection) -> list[HeldBackFolder]:
    """List the folders that were there at the last look, without their members."""
    rows = db.execute("SELECT place, parents, role FROM kept_folder WHERE NOT is_gone")
    return [HeldBackFolder(place, split_hashes(parents), role, (), 0) for place, parents, role in rows]


def merge_held_back_folders(
    db: sqlite3.Connection, folders: Iterable[HeldBackFolder], *, are_complete: bool = True
) -> list[HeldBackFolder]:
    """Add the stored members to folders that exist. Omit the folders whose rows say all this already.

    If `are_complete` is false, the folders have only some of their current files.
    """
    merged = []
    for folder in folders:
        stored = next(iter(_select_folders(db, "place = ?", folder.place)), None)
        if stored is None:
            merged.append(folder)
            continue
        current = dict.fromkeys(folder.current_members)
        if not are_complete and not stored.is_gone:
            current.update(dict.fromkeys(stored.current_members))
        elif not stored.is_gone:
            merged += merge_held_back_folders(db, _describe_departure(stored, current), are_complete=False)
        # A folder stays held back as a whole when its rule gives way to rules for single files.
        role = stored.role if folder.role == FolderRole.PARTIAL else folder.role
        if not are_complete and not stored.is_gone and stored.role == FolderRole.TOP:
            role = stored.role
        if stored.is_gone or role != stored.role or current.keys() != set(stored.current_members):
            members = tuple(current | dict.fromkeys(stored.members))[:MAX_MEMBERS]
            merged.append(folder._replace(role=role, members=members, current_count=len(current)))
    return merged


def remember_held_back_folders(
    db: sqlite3.Connection, folders: Collection[HeldBackFolder], now: int, *, are_complete: bool = True
) -> None:
    """Store folders that exist, and delete rows beyond the limit."""
    if not folders:
        return
    db.executemany(
        f"REPLACE INTO kept_folder ({_COLUMNS}, seen) VALUES (?, ?, ?, ?, ?, 0, ?)",  # noqa: S608
        [
            (row.place, b"".join(row.parents), row.role, b"".join(row.members), row.current_count, now)
            for row in merge_held_back_folders(db, folders, are_complete=are_complete)
        ],
    )
    db.execute(
        "DELETE FROM kept_folder WHERE place IN"
        " (SELECT place FROM kept_folder ORDER BY is_gone, seen DESC LIMIT -1 OFFSET ?)",
        (MAX_FOLDERS,),
    )


def mark_folders_gone(db: sqlite3.Connection, places: Iterable[bytes]) -> None:
    db.executemany("UPDATE kept_folder SET is_gone = 1 WHERE place = ?", [(place,) for place in places])


def forget_held_back_folder(db: sqlite3.Connection, place: bytes) -> None:
    db.execute("DELETE FROM kept_folder WHERE place = ?", (place,))


def _describe_departure(stored: HeldBackFolder, current: Container[bytes]) -> list[HeldBackFolder]:
    """Describe the files that have left a folder as a folder of their own, which has vanished.

    Git leaves a renamed folder in place if one of its files is not committed.
    """
    departed = tuple(member for member in stored.current_members if member not in current)
    if not is_mass_departure(len(departed), stored):
        return []
    role = stored.role
    if role == FolderRole.TOP and 2 * len(departed) <= stored.current_count:
        role = FolderRole.INNER
    return [HeldBackFolder(place_of_departure(stored.place), stored.parents, role, departed, len(departed))]


def _select_folders(db: sqlite3.Connection, where: str, *values: bytes) -> list[HeldBackFolder]:
    rows = db.execute(f"SELECT {_COLUMNS} FROM kept_folder WHERE {where}", values)  # noqa: S608
    return [
        HeldBackFolder(
            place, split_hashes(parents), role, split_hashes(members), current_count, bool(is_gone)
        )
        for place, parents, role, members, current_count, is_gone in rows
    ]
