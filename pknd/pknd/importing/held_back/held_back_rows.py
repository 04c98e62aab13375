"""Database rows that remember the files which an import has left out, such as ignored files.

The rows hold these files back: a later import shares them only with the user's consent. All functions block.
"""

import os
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import field
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.values import dataclass
from pkn_system import system
from pknd.formats.capture.files.clutter import (
    NEVER_IMPORTED_NAMES,
    contents_clutter_reason,
    folder_clutter_reason,
    is_transient,
    name_behind_placeholder,
)
from pknd.formats.capture.files.folder import ExclusionScope, FoundFile
from pknd.formats.capture.secrets.files import find_secret_by_entries, find_secret_by_folder_name
from pknd.importing.held_back.note_fingerprints import fingerprint_notes, is_note
from pknd.importing.held_back.templates import TemplateFinder
from pknd.items.sources.file_hashes import hash_file, hash_state
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.held_back import (
    Extent,
    HeldBackFile,
    Reason,
    hash_path,
    known_file_states,
    remember_held_back,
)
from pknd.storage.store.sources.held_back_folders import (
    FolderRole,
    HeldBackFolder,
    describe_folder,
    merge_held_back_folders,
    remember_held_back_folders,
)
from pknd.storage.store.sources.held_back_texts import HeldBackText, remember_held_back_texts
from pknd.storage.store.sources.source_files import (
    audience_of_source,
    source_at,
    source_paths_below,
    sources_with_content,
)
from pknd.storage.store.store import Store

MAX_FOLDER_ENTRIES = 5000
"""The most files and subfolders within ignored folders to remember one by one.

An ignored folder that exceeds the limit is remembered only as a whole.
"""
MAX_SINGLE_FILES = 100_000
"""The most individually ignored files to remember. For any further files, their folders are remembered."""
MAX_SINGLE_FILES_READ = 5000
"""The most individually ignored files whose content is hashed and remembered too. Notes have priority."""
_SAMPLE_FILES = 50
"""The number of files by which a folder is recognised that is too large to be remembered file by file."""
_MAX_SAMPLED_FOLDERS = 20
_GENERATED_FOLDER_NAMES = frozenset(
    {
        *("build", "builds", "dist", "output", "target", "bin", "obj", "vendor"),
        *("gen", "generated", "coverage", "htmlcov", "cache", "caches", "venv"),
    }
)
"""Usual names of the ignored folders that programs fill, without any leading dot or underscore."""
_AMBIGUOUS_FOLDER_NAMES = frozenset({"tmp", "temp", "log", "logs"})
"""Programs fill folders of these names, but people also keep drafts and journals in them."""
_SITE_FOLDER_NAMES = frozenset({"site", "out", "public"})
"""Programs fill folders of these names, often with a few notes. People fill them mostly with notes."""
_GENERATED_SUFFIXES = (
    *(".o", ".a", ".so", ".d", ".obj", ".dll", ".class", ".jar", ".pyc", ".js", ".map", ".css", ".html"),
    *(".json", ".xml", ".log", ".aux", ".lock", ".cache", ".doctree"),
)


class RememberedPath(NamedTuple):
    """A file or folder that an import left out, and that is to be remembered in the database."""

    path: str
    reason: Reason
    extent: Extent = Extent.FILE
    """Whether the path is a file, a folder whose files are remembered too, or a folder as a whole."""
    read_content: bool = False


class LeftOutRows(NamedTuple):
    """Rows for left-out files and their folders that the database lacks."""

    files: Sequence[HeldBackFile]
    folders: Sequence[HeldBackFolder]
    texts: Sequence[HeldBackText]

    def __bool__(self) -> bool:
        return bool(self.files or self.folders)

    def save(self, db: sqlite3.Connection, now: int) -> None:
        remember_held_back(db, self.files, now)
        remember_held_back_folders(db, self.folders, now)
        remember_held_back_texts(db, self.texts, now)


@dataclass(slots=True)
class _IgnoredFolderListing:
    """An ignored folder, and all files and folders within it."""

    root: RememberedPath
    entries: list[RememberedPath] = field(default_factory=list)
    has_notes: bool = False
    is_complete: bool = True


def single_files_to_remember(left_out: Iterable[FoundFile]) -> list[RememberedPath]:
    """List the files that were left out individually, rather than as part of an ignored folder."""
    files = [file for file in left_out if file.remember_as is ExclusionScope.FILE]
    files.sort(key=lambda file: not (file.is_secret or is_note(file.path.name)))
    templates = TemplateFinder()
    entries = [
        RememberedPath(
            str(file.path),
            _keep_back_reason(file, templates),
            read_content=index < MAX_SINGLE_FILES_READ and not file.is_placeholder,
        )
        for index, file in enumerate(files[:MAX_SINGLE_FILES])
    ]
    overflow_folders = {file.path.parent for file in files[MAX_SINGLE_FILES:]}
    return entries + [
        RememberedPath(str(folder), Reason.IGNORED, Extent.FOLDER) for folder in overflow_folders
    ]


def folders_to_remember(left_out: Iterable[FoundFile]) -> list[RememberedPath]:
    """List the folders that were left out. List all files of small folders, and some of large ones."""
    templates = TemplateFinder()
    entries: list[RememberedPath] = []
    listings: list[_IgnoredFolderListing] = []
    for folder in left_out:
        if folder.remember_as not in (ExclusionScope.FOLDER, ExclusionScope.TREE):
            continue
        root = RememberedPath(str(folder.path), _keep_back_reason(folder, templates), Extent.TREE)
        if folder.remember_as is ExclusionScope.FOLDER:
            listings.append(_list_folder(root, templates))
        else:
            entries.append(root)
    remaining_entries = MAX_FOLDER_ENTRIES
    remaining_samples = _MAX_SAMPLED_FOLDERS
    for listing in sorted(listings, key=lambda listing: (not listing.has_notes, len(listing.entries))):
        if listing.is_complete and len(listing.entries) <= remaining_entries:
            remaining_entries -= len(listing.entries)
            entries += listing.entries
            continue
        entries.append(listing.root)
        files = [entry for entry in listing.entries if entry.extent is Extent.FILE]
        if remaining_samples and not _is_generated(Path(listing.root.path), [file.path for file in files]):
            remaining_samples -= 1
            # This sample is spread over the folder, and hardly changes when files are added.
            entries += sorted(files, key=lambda file: hash_path(file.path))[:_SAMPLE_FILES]
    return entries


def members_of_folders(entries: Sequence[RememberedPath]) -> list[HeldBackFolder]:
    """Describe folders by their left-out files. Omit generated folders, templates and secrets."""
    whole_folders = {Path(entry.path) for entry in entries if entry.extent is not Extent.FILE}
    files_by_parent: dict[str, list[str]] = {}
    for entry in entries:
        parent, separator, name = entry.path.rpartition(os.sep)
        name = name_behind_placeholder(name) or name
        if entry.extent is Extent.FILE and entry.reason is Reason.IGNORED and not is_transient(name):
            files_by_parent.setdefault(parent + separator, []).append(parent + separator + name)
    files_by_folder: dict[Path, list[str]] = {}
    for parent, files in files_by_parent.items():
        folders = [Path(parent), *Path(parent).parents]
        while len(folders) > 1 and folders[-1] not in whole_folders:
            folders.pop()
        for folder in folders:
            files_by_folder.setdefault(folder, []).extend(files)
    generated = {folder for folder, files in files_by_folder.items() if _is_generated(folder, files)}
    generated_trees = generated & whole_folders
    return [
        describe_folder(folder, _folder_role(folder, whole_folders), map(Path, files))
        for folder, files in files_by_folder.items()
        if folder not in generated and generated_trees.isdisjoint(folder.parents)
    ]


def build_left_out_rows(store: Store, entries: Sequence[RememberedPath]) -> LeftOutRows:
    """Build rows for those `entries` that are not stored yet, or that have changed since they were stored."""
    if not entries:
        return LeftOutRows((), (), ())
    folders = members_of_folders(entries)
    files = _build_file_rows(store, entries)
    return LeftOutRows(
        [row for _, row in files],
        store.read_blocking(lambda db: merge_held_back_folders(db, folders)),
        store.read_blocking(lambda db: _fingerprint_files(db, files)) if files else (),
    )


def is_content_shared(db: sqlite3.Connection, content: bytes) -> bool:
    """Tell whether a file with this content digest is published for other people."""
    duplicates = sources_with_content(db, content) if content else ()
    return any(audience_of_source(db, duplicate) not in (None, PRIVATE) for duplicate in duplicates)


def _folder_role(folder: Path, whole_folders: set[Path]) -> FolderRole:
    if not whole_folders.isdisjoint(folder.parents):
        return FolderRole.INNER
    if folder not in whole_folders:
        return FolderRole.PARTIAL
    may_be_generated = _plain_name(folder) in _AMBIGUOUS_FOLDER_NAMES | _SITE_FOLDER_NAMES
    may_come_and_go = folder.name.startswith(".") or may_be_generated
    return FolderRole.INNER if may_come_and_go else FolderRole.TOP


def _plain_name(folder: Path) -> str:
    return folder.name.lower().lstrip("._")


def _is_generated(folder: Path, files: Sequence[str]) -> bool:
    """Tell whether a program seems to have filled an ignored folder, which then comes and goes."""
    if _plain_name(folder) in _GENERATED_FOLDER_NAMES:
        return True
    if _plain_name(folder) in _AMBIGUOUS_FOLDER_NAMES and not any(map(is_note, files)):
        return True
    if _plain_name(folder) in _SITE_FOLDER_NAMES and 2 * sum(map(is_note, files)) < len(files):
        return True
    return 2 * sum(file.lower().endswith(_GENERATED_SUFFIXES) for file in files) > len(files)


def _fingerprint_files(
    db: sqlite3.Connection, files: Iterable[tuple[RememberedPath, HeldBackFile]]
) -> list[HeldBackText]:
    """Build fingerprints for the notes that were read, but not for mere copies of shared notes."""
    read = [(Path(entry.path), row) for entry, row in files if entry.read_content]
    return fingerprint_notes(db, [(path, row) for path, row in read if row.content or source_at(db, path)])


def _build_file_rows(
    store: Store, entries: Sequence[RememberedPath]
) -> list[tuple[RememberedPath, HeldBackFile]]:
    entries = [*entries, *store.read_blocking(lambda db: list(_find_published_in_folders(db, entries)))]
    path_hashes = [hash_path(_real_path(entry)) for entry in entries]
    stored_states = store.read_blocking(lambda db: known_file_states(db, path_hashes))
    rows = []
    for entry, path_hash in zip(entries, path_hashes, strict=True):
        if stored_states and _is_unchanged(entry, path_hash, stored_states):
            continue
        real_path = _real_path(entry)
        if entry.extent is Extent.FILE and is_transient(real_path.rpartition(os.sep)[2]):
            continue
        hashes = hash_file(entry.path, read_content=entry.read_content and real_path == entry.path)
        if hashes is not None:
            row = hashes.to_held_back_row(entry.reason, extent=entry.extent)
            state = _state_of(entry, path_hash, hashes.file_stat)
            rows.append((entry, row._replace(place=path_hash, state=state)))
    return store.read_blocking(
        lambda db: [(entry, _clear_hash_if_content_shared(db, row)) for entry, row in rows]
    )


def _real_path(entry: RememberedPath) -> str:
    """Return the path that an entry has once it is downloaded. A placeholder may have a name of its own."""
    folder, separator, name = entry.path.rpartition(os.sep)
    real_name = name_behind_placeholder(name) if entry.extent is Extent.FILE else None
    return entry.path if real_name is None else folder + separator + real_name


def _state_of(entry: RememberedPath, path_hash: bytes, file_stat: os.stat_result) -> bytes:
    return hash_state(path_hash, file_stat) + f"{entry.extent} {entry.reason} {entry.read_content:d}".encode()


def _is_unchanged(entry: RememberedPath, path_hash: bytes, stored_states: set[object]) -> bool:
    try:
        return _state_of(entry, path_hash, os.lstat(entry.path)) in stored_states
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


def _clear_hash_if_content_shared(db: sqlite3.Connection, row: HeldBackFile) -> HeldBackFile:
    """Clear a row's content hash if that content is already shared with other people.

    An example is the ignored backup of a shared note.
    """
    return row._replace(content=b"") if is_content_shared(db, row.content) else row


def _list_folder(root: RememberedPath, templates: TemplateFinder) -> _IgnoredFolderListing:
    """List the files and folders within an ignored folder, up to the limit."""
    listing = _IgnoredFolderListing(root)
    folders_to_scan = [root]
    while folders_to_scan and listing.is_complete:
        folder = folders_to_scan.pop()
        limit = max(MAX_FOLDER_ENTRIES - len(listing.entries) - len(folders_to_scan), 0)
        entries = _scan_folder(folder.path, limit + 1)
        listing.is_complete = len(entries) <= limit
        names = {entry.name for entry in entries}
        if find_secret_by_entries(names) or contents_clutter_reason(names):
            listing.entries.append(folder)
            continue
        listing.entries.append(folder._replace(extent=Extent.FOLDER))
        for entry in entries:
            entry_kind = system.entry_mark(entry)
            if entry.name in NEVER_IMPORTED_NAMES or entry_kind == "link":
                continue
            reason = Reason.TEMPLATE if templates.is_template(Path(entry.path)) else folder.reason
            if not entry.is_dir(follow_symlinks=False):
                listing.entries.append(RememberedPath(entry.path, reason, read_content=entry_kind != "cloud"))
                listing.has_notes = listing.has_notes or is_note(entry.name)
            elif find_secret_by_folder_name(entry.name) or folder_clutter_reason(entry.name, names):
                listing.entries.append(RememberedPath(entry.path, reason, Extent.TREE))
            else:
                folders_to_scan.append(RememberedPath(entry.path, reason, Extent.TREE))
    return listing


def _scan_folder(folder: str, limit: int) -> list[os.DirEntry[str]]:
    try:
        with os.scandir(folder) as entries:
            return list(islice(entries, limit))
    except OSError:
        # The folder's own row holds its files back.
        return []


def _keep_back_reason(file: FoundFile, templates: TemplateFinder) -> Reason:
    if file.is_secret:
        return Reason.SECRET
    return Reason.TEMPLATE if templates.is_template(file.path) else Reason.IGNORED
