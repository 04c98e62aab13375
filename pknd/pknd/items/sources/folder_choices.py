"""The readers that the user has chosen for folders on disk. Later files of such a folder get them too."""

import sqlite3
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.work import ImportRequest
from pknd.items.sources.file_hashes import hash_file
from pknd.social.trust.audiences import choose_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.store.settings import FOLDER_READERS
from pknd.storage.store.sources.folders import followed_folders
from pknd.storage.store.sources.held_back import hash_path


class FolderChoice(NamedTuple):
    """The audience that the user chose for a folder, and when."""

    folder: Path
    audience: str
    time: int
    is_default: bool = False
    """Whether the user never named this audience for the folder. One that a file states then comes first."""


def remember_choice(db: sqlite3.Connection, choice: FolderChoice) -> None:
    # By a hash, since a retraction leaves no path behind.
    for key in filter(None, (hash_path(choice.folder), _hash_inode(choice.folder))):
        FOLDER_READERS.of(key).put(db, list(choice[1:]))


def _hash_inode(folder: Path) -> bytes | None:
    hashes = hash_file(folder)
    return None if hashes is None else hashes.identity


def _combine_choices(choices: Sequence[FolderChoice]) -> FolderChoice | None:
    """Combine the choices for a folder and for those around it, which are listed from the inside out."""
    if not choices:
        return None
    combined, *outer_choices = choices
    latest_time = combined.time
    for outer in outer_choices:
        if outer.time <= latest_time:
            continue
        latest_time = outer.time
        audience = choose_audience(outer.audience, combined.audience, PRIVATE)
        if audience == outer.audience != combined.audience:
            combined = outer
        else:
            combined = combined._replace(audience=audience, time=outer.time)
    return combined


class FolderChoices:
    """All choices about folders, including those that one request makes."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._stored = FOLDER_READERS.members(db)
        self._followed = followed_folders(db)
        self._found: dict[Path, FolderChoice | None] = {}
        self.new: list[FolderChoice] = []
        """The choices that the request makes. An import stores them."""

    @property
    def is_empty(self) -> bool:
        return not self._stored

    def add_request(
        self, request: ImportRequest, folders: Collection[Path], now: int, *, is_followed: bool
    ) -> None:
        """Take up what a request says about the readers of the folders that it names."""
        audience = request.choice or request.audience
        if audience is None:
            return
        may_widen = request.widen or is_followed
        for folder in folders:
            is_due = request.choice or self._is_replaced(folder, audience, may_widen=may_widen)
            if is_due and (is_followed or not self._widens_followed_folder(folder, audience)):
                self.add(FolderChoice(folder, audience, now))

    def add(self, choice: FolderChoice, *, is_lasting: bool = True) -> None:
        if is_lasting:
            self.new.append(choice)
        self._stored[hash_path(choice.folder).hex()] = list(choice[1:])
        self._found.clear()

    def find_at(self, folder: Path) -> FolderChoice | None:
        """Find the choice that was made for this very path."""
        stored = self._stored.get(hash_path(folder).hex())
        return FolderChoice(folder, *stored) if stored else None

    def find_by_inode(self, folder: Path) -> FolderChoice | None:
        """Find the choice that was made for this folder when it had another path. Blocking."""
        key = _hash_inode(folder)
        stored = self._stored.get(key.hex()) if key else None
        choice = FolderChoice(folder, *stored) if stored else None
        return None if choice == self.find_at(folder) else choice

    def find(self, folder: Path) -> FolderChoice | None:
        """Find the choice that applies to the files in a folder.

        The innermost choice counts. After a later choice for a folder around it, the narrower one does.
        """
        if not self._stored:
            return None
        if folder not in self._found:
            choices = map(self.find_at, (folder, *folder.parents))
            self._found[folder] = _combine_choices(list(filter(None, choices)))
        return self._found[folder]

    def _widens_followed_folder(self, folder: Path, audience: str) -> bool:
        """Tell whether remembering one import's readers would add readers to files that go out unasked."""
        return any(
            widens_audience(followed.audience or followed.default_audience, audience)
            for followed in self._followed
            if folder.is_relative_to(followed.path)
        )

    def _is_replaced(self, folder: Path, audience: str, *, may_widen: bool) -> bool:
        """Tell whether a request's audience takes the place of what a folder remembers."""
        choice = self.find(folder)
        if choice is None:
            return True
        if audience == choice.audience:
            return choice.is_default
        # Remembering `public` gives nothing away, since it must be said again.
        return may_widen or audience == PUBLIC or not widens_audience(choice.audience, audience)
