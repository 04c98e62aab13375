"""Rows for the memory of kept-back files, made of what a walk has left out. All functions block."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import field
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.values import dataclass
from pkn_system import system
from pknd.formats.capture.files.clutter import NEVER_TAKEN, clutter_by_content, clutter_folder, is_transient
from pknd.formats.capture.files.folder import FoundFile, Memory
from pknd.formats.capture.secrets.files import secret_by_entries, secret_folder
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.kept_back import Extent, KeptBackFile, Reason, hash_path, known_file_states
from pknd.storage.store.sources.source_files import (
    audience_of_source,
    source_paths_below,
    sources_with_content,
)
from pknd.storage.store.store import Store
from pknd.transfer.importing.file_marks import marks_of, state_of

MAX_IN_FOLDERS = 5000
"""Entries of ignored folders that are remembered singly. The folders beyond are remembered as a whole."""
MAX_LOOSE = 100_000
"""Ignored files among the others. Beyond it, the folders that they lie in are remembered."""
MAX_LOOSE_READ = 5000
"""So many of these are known by their content too, notes first."""


class RememberedPath(NamedTuple):
    """File or folder to remember."""

    path: str
    reason: Reason
    extent: Extent = Extent.FILE
    reads: bool = False


@dataclass(slots=True)
class _Listing:
    """An ignored folder, and all within it."""

    top: RememberedPath
    entries: list[RememberedPath] = field(default_factory=list)
    has_notes: bool = False


def loose_entries(left_out: Iterable[FoundFile]) -> list[RememberedPath]:
    """List the single files that a walk has left out."""
    files = [file for file in left_out if file.memory is Memory.FILE]
    files.sort(key=lambda file: not (file.secret or _is_note(file.path.name)))
    entries = [
        RememberedPath(str(file.path), _reason(file), reads=at < MAX_LOOSE_READ)
        for at, file in enumerate(files[:MAX_LOOSE])
    ]
    crowded = {file.path.parent for file in files[MAX_LOOSE:]}
    return entries + [RememberedPath(str(folder), Reason.IGNORED, Extent.FOLDER) for folder in crowded]


def folder_entries(left_out: Iterable[FoundFile]) -> list[RememberedPath]:
    """List the folders that a walk has left out, with the files of the small ones."""
    entries: list[RememberedPath] = []
    listings: list[_Listing] = []
    for folder in left_out:
        if folder.memory not in (Memory.FOLDER, Memory.TREE):
            continue
        top = RememberedPath(str(folder.path), _reason(folder), Extent.TREE)
        if folder.memory is Memory.FOLDER and (listing := _listed(top)) is not None:
            listings.append(listing)
        else:
            entries.append(top)
    room = MAX_IN_FOLDERS
    for listing in sorted(listings, key=lambda listing: (not listing.has_notes, len(listing.entries))):
        if len(listing.entries) <= room:
            room -= len(listing.entries)
            entries += listing.entries
        else:
            entries.append(listing.top)
    return entries


def new_rows(store: Store, entries: Sequence[RememberedPath]) -> list[KeptBackFile]:
    """Make the rows of the entries that the memory lacks, or has in another state."""
    if not entries:
        return []
    entries = [*entries, *store.read_blocking(lambda db: list(_published_in_trees(db, entries)))]
    places = [hash_path(entry.path) for entry in entries]
    known = store.read_blocking(lambda db: known_file_states(db, places))
    rows = []
    for entry, place in zip(entries, places, strict=True):
        if known and _is_known(entry, place, known):
            continue
        if entry.extent is Extent.FILE and is_transient(entry.path.rpartition(os.sep)[2]):
            continue
        if (marks := marks_of(entry.path, reads=entry.reads)) is not None:
            row = marks.kept(entry.reason, extent=entry.extent)
            rows.append(row._replace(state=marks.state + entry.extent.encode()))
    return store.read_blocking(lambda db: [_without_shared_content(db, row) for row in rows])


def _is_known(entry: RememberedPath, place: bytes, known: set[object]) -> bool:
    try:
        return state_of(place, os.lstat(entry.path)) + entry.extent.encode() in known
    except OSError:
        return False


def _published_in_trees(
    db: sqlite3.Connection, entries: Iterable[RememberedPath]
) -> Iterator[RememberedPath]:
    """List the published files in whole trees. Their folder's row holds back only new files."""
    for entry in entries:
        if entry.extent is Extent.TREE:
            yield from (
                RememberedPath(os.fsdecode(path), entry.reason)
                for path in source_paths_below(db, Path(entry.path))
            )


def _without_shared_content(db: sqlite3.Connection, row: KeptBackFile) -> KeptBackFile:
    """Leave out a content that others have, as that of a shared note's backup."""
    twins = sources_with_content(db, row.content) if row.content else ()
    is_shared = any(audience_of_source(db, twin) not in (None, PRIVATE) for twin in twins)
    return row._replace(content=b"") if is_shared else row


def _listed(top: RememberedPath) -> _Listing | None:
    """List an ignored folder; None if it is too large."""
    listing = _Listing(top)
    waiting = [top]
    while waiting:
        folder = waiting.pop()
        entries = _entries_of(folder.path, MAX_IN_FOLDERS - len(listing.entries) - len(waiting))
        if entries is None:
            return None
        names = {entry.name for entry in entries}
        if secret_by_entries(names) or clutter_by_content(names):
            listing.entries.append(folder)
            continue
        listing.entries.append(folder._replace(extent=Extent.FOLDER))
        for entry in entries:
            mark = system.mark_of(entry)
            if entry.name in NEVER_TAKEN or mark == "link":
                continue
            reason = Reason.TEMPLATE if _is_template(entry.name) else folder.reason
            if not entry.is_dir(follow_symlinks=False):
                listing.entries.append(RememberedPath(entry.path, reason, reads=mark != "cloud"))
                listing.has_notes = listing.has_notes or _is_note(entry.name)
            elif secret_folder(entry.name) or clutter_folder(entry.name, names):
                listing.entries.append(RememberedPath(entry.path, reason, Extent.TREE))
            else:
                waiting.append(RememberedPath(entry.path, reason, Extent.TREE))
    return listing


def _entries_of(folder: str, room: int) -> list[os.DirEntry[str]] | None:
    entries: list[os.DirEntry[str]] = []
    try:
        with os.scandir(folder) as listed:
            for entry in listed:
                if len(entries) >= room:
                    return None
                entries.append(entry)
    except OSError:
        # The folder's own row holds its files back.
        return []
    return entries


def _reason(file: FoundFile) -> Reason:
    if file.secret:
        return Reason.SECRET
    return Reason.TEMPLATE if _is_template(file.path.name) else Reason.IGNORED


def _is_template(name: str) -> bool:
    return "template" in name.lower()


def _is_note(name: str) -> bool:
    return name.lower().endswith(NOTE_SUFFIXES)
