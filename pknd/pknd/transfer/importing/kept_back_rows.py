"""Database rows that remember the files which an import has left out, such as ignored files.

The rows keep these files back: a later import shares them only with the user's consent. All functions block.
"""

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
from pknd.formats.capture.files.clutter import (
    NEVER_IMPORTED_NAMES,
    contents_clutter_reason,
    folder_clutter_reason,
    is_transient,
)
from pknd.formats.capture.files.folder import ExclusionScope, FoundFile
from pknd.formats.capture.secrets.files import find_secret_by_entries, find_secret_by_folder_name
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.kept_back import Extent, KeptBackFile, Reason, hash_path, known_file_states
from pknd.storage.store.sources.source_files import (
    audience_of_source,
    source_paths_below,
    sources_with_content,
)
from pknd.storage.store.store import Store
from pknd.transfer.importing.file_hashes import hash_file, hash_state

MAX_FOLDER_ENTRIES = 5000
"""The most files and subfolders within ignored folders to remember one by one.

An ignored folder that exceeds the limit is remembered only as a whole.
"""
MAX_SINGLE_FILES = 100_000
"""The most individually ignored files to remember. For any further files, their folders are remembered."""
MAX_SINGLE_FILES_READ = 5000
"""The most individually ignored files whose content is hashed and remembered too. Notes have priority."""


class RememberedPath(NamedTuple):
    """A file or folder that an import left out, and that is to be remembered in the database."""

    path: str
    reason: Reason
    extent: Extent = Extent.FILE
    """Whether the path is a file, a folder whose files are remembered too, or a folder as a whole."""
    read_content: bool = False


@dataclass(slots=True)
class _IgnoredFolderListing:
    """An ignored folder, and all files and folders within it."""

    root: RememberedPath
    entries: list[RememberedPath] = field(default_factory=list)
    has_notes: bool = False


def single_files_to_remember(left_out: Iterable[FoundFile]) -> list[RememberedPath]:
    """List the files that were left out individually, rather than as part of an ignored folder."""
    files = [file for file in left_out if file.remember_as is ExclusionScope.FILE]
    files.sort(key=lambda file: not (file.is_secret or _is_note(file.path.name)))
    entries = [
        RememberedPath(str(file.path), _keep_back_reason(file), read_content=index < MAX_SINGLE_FILES_READ)
        for index, file in enumerate(files[:MAX_SINGLE_FILES])
    ]
    overflow_folders = {file.path.parent for file in files[MAX_SINGLE_FILES:]}
    return entries + [
        RememberedPath(str(folder), Reason.IGNORED, Extent.FOLDER) for folder in overflow_folders
    ]


def folders_to_remember(left_out: Iterable[FoundFile]) -> list[RememberedPath]:
    """List the folders that were left out. For small folders, list their files too."""
    entries: list[RememberedPath] = []
    listings: list[_IgnoredFolderListing] = []
    for folder in left_out:
        if folder.remember_as not in (ExclusionScope.FOLDER, ExclusionScope.TREE):
            continue
        root = RememberedPath(str(folder.path), _keep_back_reason(folder), Extent.TREE)
        if folder.remember_as is ExclusionScope.FOLDER and (listing := _list_folder(root)) is not None:
            listings.append(listing)
        else:
            entries.append(root)
    remaining_entries = MAX_FOLDER_ENTRIES
    for listing in sorted(listings, key=lambda listing: (not listing.has_notes, len(listing.entries))):
        if len(listing.entries) <= remaining_entries:
            remaining_entries -= len(listing.entries)
            entries += listing.entries
        else:
            entries.append(listing.root)
    return entries


def build_kept_back_rows(store: Store, entries: Sequence[RememberedPath]) -> list[KeptBackFile]:
    """Build rows for those `entries` that are not stored yet, or that have changed since they were stored."""
    if not entries:
        return []
    entries = [*entries, *store.read_blocking(lambda db: list(_find_published_in_folders(db, entries)))]
    path_hashes = [hash_path(entry.path) for entry in entries]
    stored_states = store.read_blocking(lambda db: known_file_states(db, path_hashes))
    rows = []
    for entry, path_hash in zip(entries, path_hashes, strict=True):
        if stored_states and _is_unchanged(entry, path_hash, stored_states):
            continue
        if entry.extent is Extent.FILE and is_transient(entry.path.rpartition(os.sep)[2]):
            continue
        if (hashes := hash_file(entry.path, read_content=entry.read_content)) is not None:
            row = hashes.to_kept_back_row(entry.reason, extent=entry.extent)
            rows.append(row._replace(state=hashes.state + entry.extent.encode()))
    return store.read_blocking(lambda db: [_clear_hash_if_content_shared(db, row) for row in rows])


def _is_unchanged(entry: RememberedPath, path_hash: bytes, stored_states: set[object]) -> bool:
    try:
        return hash_state(path_hash, os.lstat(entry.path)) + entry.extent.encode() in stored_states
    except OSError:
        return False


def _find_published_in_folders(
    db: sqlite3.Connection, entries: Iterable[RememberedPath]
) -> Iterator[RememberedPath]:
    """List the already published files inside the folders that are remembered as a whole.

    These files need rows of their own, since a folder's row holds back only new files.
    """
    for entry in entries:
        if entry.extent is Extent.TREE:
            yield from (
                RememberedPath(os.fsdecode(path), entry.reason)
                for path in source_paths_below(db, Path(entry.path))
            )


def _clear_hash_if_content_shared(db: sqlite3.Connection, row: KeptBackFile) -> KeptBackFile:
    """Clear a row's content hash if that content is already shared with other people.

    An example is the ignored backup of a shared note.
    """
    duplicates = sources_with_content(db, row.content) if row.content else ()
    is_shared = any(audience_of_source(db, duplicate) not in (None, PRIVATE) for duplicate in duplicates)
    return row._replace(content=b"") if is_shared else row


def _list_folder(root: RememberedPath) -> _IgnoredFolderListing | None:
    """List all files and folders within an ignored folder. Return None if there are too many."""
    listing = _IgnoredFolderListing(root)
    folders_to_scan = [root]
    while folders_to_scan:
        folder = folders_to_scan.pop()
        entries = _scan_folder(folder.path, MAX_FOLDER_ENTRIES - len(listing.entries) - len(folders_to_scan))
        if entries is None:
            return None
        names = {entry.name for entry in entries}
        if find_secret_by_entries(names) or contents_clutter_reason(names):
            listing.entries.append(folder)
            continue
        listing.entries.append(folder._replace(extent=Extent.FOLDER))
        for entry in entries:
            entry_kind = system.entry_mark(entry)
            if entry.name in NEVER_IMPORTED_NAMES or entry_kind == "link":
                continue
            reason = Reason.TEMPLATE if _is_template(entry.name) else folder.reason
            if not entry.is_dir(follow_symlinks=False):
                listing.entries.append(RememberedPath(entry.path, reason, read_content=entry_kind != "cloud"))
                listing.has_notes = listing.has_notes or _is_note(entry.name)
            elif find_secret_by_folder_name(entry.name) or folder_clutter_reason(entry.name, names):
                listing.entries.append(RememberedPath(entry.path, reason, Extent.TREE))
            else:
                folders_to_scan.append(RememberedPath(entry.path, reason, Extent.TREE))
    return listing


def _scan_folder(folder: str, limit: int) -> list[os.DirEntry[str]] | None:
    entries: list[os.DirEntry[str]] = []
    try:
        with os.scandir(folder) as dir_entries:
            for entry in dir_entries:
                if len(entries) >= limit:
                    return None
                entries.append(entry)
    except OSError:
        # The folder's own row holds its files back.
        return []
    return entries


def _keep_back_reason(file: FoundFile) -> Reason:
    if file.is_secret:
        return Reason.SECRET
    return Reason.TEMPLATE if _is_template(file.path.name) else Reason.IGNORED


def _is_template(name: str) -> bool:
    return "template" in name.lower()


def _is_note(name: str) -> bool:
    return name.lower().endswith(NOTE_SUFFIXES)
