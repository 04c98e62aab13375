"""Recognition of a held-back folder that has come back as new files, as it does after `git pull`.

A new folder is that folder if it holds its files at their relative paths. All functions block.
"""

import sqlite3
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import field
from functools import cache
from pathlib import Path

from pkn_protocol.values import dataclass
from pkn_system import presence
from pknd.formats.capture.files.folder import ExclusionScope, FoundFile
from pknd.importing.held_back.held_back_rows import (
    folders_to_remember,
    is_content_shared,
    members_of_folders,
)
from pknd.importing.held_back.vanished_folders import FolderLocator, Presence
from pknd.items.sources.file_hashes import hash_file
from pknd.storage.store.sources.held_back import (
    Extent,
    HeldBackFile,
    Reason,
    find_held_back,
    hash_path,
    remember_held_back,
)
from pknd.storage.store.sources.held_back_folders import (
    FolderRole,
    HeldBackFolder,
    describe_folder,
    hash_member,
    is_mass_departure,
    list_held_back_folders,
    mark_folders_gone,
    place_of_departure,
    remember_held_back_folders,
)
from pknd.storage.store.sources.source_files import has_sources_below, source_at

_COMMON_STEMS = frozenset({"readme", "index", "_index", "untitled", "todo", "notes", "license"})
"""Many folders have files of these names. Such a file counts only if its content is known too."""
_MIN_NAMES_WITHOUT_CONTENT = 3
"""The fewest files that identify a folder by their names alone, long after that folder has vanished."""


@dataclass(slots=True)
class RenamedFolders:
    """The new folders and files of an import that wait because of a held-back folder."""

    rows: dict[Path, HeldBackFile] = field(default_factory=dict)
    """A row for each folder that waits whole, and for each file that moved in among published files."""
    folders: dict[Path, HeldBackFolder] = field(default_factory=dict)
    """The files of each folder that waits whole."""
    gone: set[bytes] = field(default_factory=set)
    """The vanished folders that need no further search."""

    def __bool__(self) -> bool:
        return bool(self.rows or self.gone)

    def save(self, db: sqlite3.Connection, now: int) -> None:
        remember_held_back(db, self.rows.values(), now)
        remember_held_back_folders(db, self.folders.values(), now)
        mark_folders_gone(db, self.gone)


@dataclass(slots=True)
class _Match:
    """The files of one folder on disk that lie at the relative paths of a held-back folder's files."""

    folder: Path
    files: list[Path]
    same_count: int
    """The number of these files whose content was held back too."""


class RenamedFolderSearch:
    """Search for held-back folders among the files below `roots`.

    `changed_files` include all files at new paths. `old_paths` has those that have brought an item along.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        roots: Collection[Path],
        changed_files: Iterable[Path],
        old_paths: Mapping[Path, Path],
        left_out: Sequence[FoundFile],
    ) -> None:
        self._db = db
        self._roots = frozenset(roots)
        self._locator = FolderLocator(roots)
        self._changed_files = changed_files
        self._old_paths = old_paths
        self._left_out = left_out
        self._files_by_folder: dict[Path, list[Path]] = {}
        self._new_folders: set[Path] = set()
        self._has_known_content = cache(self._look_up_content)
        self._result = RenamedFolders()

    def run(self, due_files: Iterable[Path] | None = None) -> RenamedFolders:
        """Find the folders that wait.

        `due_files` means that more files may still arrive, and that only these files are published now. Then
        no other folder is put in doubt yet, and the search for a vanished folder goes on later.
        """
        held_back_folders = list_held_back_folders(self._db)
        if not held_back_folders:
            return self._result
        self._group_files()
        presences = {held_back.place: self._locator.locate(held_back) for held_back in held_back_folders}
        vanished = [
            held_back
            for held_back in held_back_folders
            if not held_back.is_gone and presences[held_back.place] is Presence.MISSING
        ]
        if not self._new_folders and not vanished:
            return self._result
        files_by_member = self._index_files()
        found_places: set[bytes] = set()
        for held_back in held_back_folders:
            for match in self._find_matches(held_back, presences[held_back.place], files_by_member):
                self._hold_match(match, held_back)
                if _has_current_file(match, held_back):
                    # A subfolder that turns up also explains why the folders above it have vanished.
                    places = (
                        held_back.place,
                        *(() if presences[held_back.place] is Presence.PRESENT else held_back.parents),
                    )
                    found_places.update(places, map(place_of_departure, places))
        lost = [held_back for held_back in vanished if held_back.place not in found_places]
        self._result.gone = {
            held_back.place for held_back in vanished if due_files is None or held_back.place in found_places
        }
        if self._new_folders and self._is_any_untraceable(lost):
            self._doubt_new_folders(due_files)
        return self._result

    def _group_files(self) -> None:
        """List the files at new paths below each folder, and find the folders that have no other files."""
        folders_above = cache(self._list_folders_above)
        for file in set(self._changed_files):
            for folder in folders_above(file.parent) if source_at(self._db, file) is None else ():
                self._files_by_folder.setdefault(folder, []).append(file)
        self._new_folders = {
            folder
            for folder in self._files_by_folder.keys() - self._roots
            if not has_sources_below(self._db, folder)
        }

    def _count_published_files(self, folder: Path) -> int:
        """Count the published files that have moved into a folder, and have kept their names."""
        files = self._files_by_folder[folder]
        return sum(file in self._old_paths and self._old_paths[file].name == file.name for file in files)

    def _list_folders_above(self, folder: Path) -> list[Path]:
        """List a folder and its parents, up to the outermost root. Outside the roots there are none."""
        folders = [folder, *folder.parents]
        while folders and folders[-1] not in self._roots:
            folders.pop()
        return folders

    def _index_files(self) -> dict[bytes, list[tuple[Path, Path]]]:
        """Map the hash of each relative path to the pairs of folder and file that have it."""
        files_by_member: dict[bytes, list[tuple[Path, Path]]] = {}
        for folder, files in self._files_by_folder.items():
            depth = len(folder.parts)
            for file in files:
                member = hash_member("/".join(file.parts[depth:]))
                files_by_member.setdefault(member, []).append((folder, file))
        return files_by_member

    def _find_matches(
        self,
        held_back: HeldBackFolder,
        presence: Presence,
        files_by_member: dict[bytes, list[tuple[Path, Path]]],
    ) -> list[_Match]:
        is_missing = presence in (Presence.MISSING, Presence.UNREADABLE)
        has_just_vanished = is_missing and not held_back.is_gone
        if held_back.role == FolderRole.PARTIAL and (held_back.is_gone or presence is Presence.ELSEWHERE):
            return []
        files_by_folder: dict[Path, list[Path]] = {}
        for member in held_back.members:
            for folder, file in files_by_member.get(member, ()):
                files_by_folder.setdefault(folder, []).append(file)
        matches = []
        for folder, files in files_by_folder.items():
            if hash_path(folder) == held_back.place or not (has_just_vanished or folder in self._new_folders):
                continue
            match = self._compare_files(folder, files)
            if is_missing:
                is_match = self._is_renamed(match, held_back, has_just_vanished=has_just_vanished)
            elif self._have_files_left(match, held_back):
                is_match = self._is_renamed(match, held_back, has_just_vanished=True)
            else:
                is_match = held_back.role != FolderRole.PARTIAL and _is_copy(match, held_back)
            if is_match:
                matches.append(match)
        # Two folders of daily notes have the same names, and the contents tell them apart.
        confirmed = [match for match in matches if match.same_count]
        return confirmed if any(_has_current_file(match, held_back) for match in confirmed) else matches

    def _compare_files(self, folder: Path, files: Iterable[Path]) -> _Match:
        telling_files = [
            file for file in files if file.stem.lower() not in _COMMON_STEMS or self._has_known_content(file)
        ]
        return _Match(folder, telling_files, sum(map(self._has_known_content, telling_files)))

    def _have_files_left(self, match: _Match, held_back: HeldBackFolder) -> bool:
        """Tell whether a folder is still there, but has lost the matching files since the last look."""
        old_folder = self._locator.paths.get(held_back.place)
        if old_folder is None or not _has_current_file(match, held_back):
            return False
        old_paths = (old_folder / file.relative_to(match.folder) for file in match.files)
        return is_mass_departure(sum(presence.is_surely_gone(path) for path in old_paths), held_back)

    def _is_renamed(self, match: _Match, held_back: HeldBackFolder, *, has_just_vanished: bool) -> bool:
        # A pull may have added many files, and an older commit may have few.
        smaller_size = min(held_back.current_count, len(self._files_by_folder[match.folder]))
        if 2 * len(match.files) < smaller_size:
            return False
        return has_just_vanished or match.same_count > 0 or len(match.files) >= _MIN_NAMES_WITHOUT_CONTENT

    def _look_up_content(self, file: Path) -> bool:
        hashes = hash_file(file)
        if hashes is None or not hashes.content or is_content_shared(self._db, hashes.content):
            return False
        rows = [row for row in find_held_back(self._db, b"", None, hashes.content) if row.holds_place]
        if any(row.reason == Reason.TEMPLATE for row in rows):
            return False
        return any(row.place != hashes.path_hash and not hashes.is_older_than(row) for row in rows)

    def _hold_match(self, match: _Match, held_back: HeldBackFolder) -> None:
        was_mixed = held_back.role == FolderRole.PARTIAL and self._count_published_files(match.folder) > 0
        if match.folder in self._new_folders and not was_mixed:
            self._hold_folder(match.folder, Reason.RENAMED)
            return
        for file in match.files:
            if (hashes := hash_file(file)) is not None:
                self._result.rows[file] = hashes.to_held_back_row(Reason.IGNORED)

    def _hold_folder(self, folder: Path, reason: Reason) -> None:
        hashes = hash_file(folder)
        if hashes is None or folder in self._result.rows or find_held_back(self._db, hashes.path_hash, None):
            return
        self._result.rows[folder] = hashes.to_held_back_row(reason, extent=Extent.FOLDER)
        self._result.folders[folder] = describe_folder(folder, FolderRole.TOP, self._files_by_folder[folder])

    def _is_any_untraceable(self, lost: Iterable[HeldBackFolder]) -> bool:
        """Tell whether a vanished folder puts the new folders in doubt, since it is not left out either."""
        tops = [held_back for held_back in lost if held_back.role == FolderRole.TOP]
        if not tops:
            return False
        left_out_members = [set(folder.members) for folder in self._describe_left_out_folders()]
        return any(
            not any(_has_most(members, held_back.current_members) for members in left_out_members)
            for held_back in tops
        )

    def _describe_left_out_folders(self) -> Iterator[HeldBackFolder]:
        for found in self._left_out:
            if found.skip_reason is not None and found.remember_as is not ExclusionScope.FILE:
                # Hidden folders and the trash are looked into too.
                listed = FoundFile(found.path, found.root, remember_as=ExclusionScope.FOLDER)
                yield from members_of_folders(folders_to_remember([listed]))

    def _doubt_new_folders(self, due_files: Iterable[Path] | None) -> None:
        doubted = {folder for folder in self._new_folders if folder.parent not in self._new_folders}
        if due_files is not None:
            doubted &= {folder for file in due_files for folder in file.parents}
        for folder in doubted:
            # A shared folder may have been renamed at the same moment.
            if 2 * self._count_published_files(folder) <= len(self._files_by_folder[folder]):
                self._hold_folder(folder, Reason.DOUBTED)


def _has_current_file(match: _Match, held_back: HeldBackFolder) -> bool:
    """Tell whether a match explains a vanishing. It does not if its files left the folder long before."""
    members = describe_folder(match.folder, FolderRole.TOP, match.files).members
    return not set(held_back.current_members).isdisjoint(members)


def _is_copy(match: _Match, held_back: HeldBackFolder) -> bool:
    """Tell whether a folder has most files of a folder that still exists, and at least half are unchanged."""
    return 2 * len(match.files) > len(held_back.members) and 2 * match.same_count >= len(match.files)


def _has_most(members: set[bytes], old_members: Collection[bytes]) -> bool:
    return 2 * len(members.intersection(old_members)) >= min(len(members), len(old_members))
