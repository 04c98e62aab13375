"""The readers that the user has chosen for folders on disk. Later files of such a folder get them too."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.work import ImportRequest
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.settings import FOLDER_READERS
from pknd.storage.store.sources.kept_back import hash_path


class FolderChoice(NamedTuple):
    """The audience that the user chose for a folder, and when."""

    folder: Path
    audience: str
    time: int


def remember_choice(db: sqlite3.Connection, choice: FolderChoice) -> None:
    # By a hash, since a retraction leaves no path behind.
    FOLDER_READERS.of(hash_path(choice.folder)).put(db, [choice.audience, choice.time])


class FolderChoices:
    """All choices about folders, including those that one request makes."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._stored = FOLDER_READERS.members(db)
        self._found: dict[Path, FolderChoice | None] = {}
        self.new: list[FolderChoice] = []
        """The choices that the request makes. An import stores them."""

    def add_request(self, request: ImportRequest, folders: Collection[Path], now: int) -> None:
        """Take up what a request says about the readers of the folders that it names."""
        for folder in folders:
            if audience := request.choice or self._replacing_audience(request, folder):
                self.new.append(FolderChoice(folder, audience, now))
        for choice in self.new:
            self._stored[hash_path(choice.folder).hex()] = [choice.audience, choice.time]
        self._found.clear()

    def find(self, folder: Path) -> FolderChoice | None:
        """Find the choice that applies to the files in a folder.

        The innermost choice counts, unless the user has since chosen fewer readers for a folder around it.
        """
        if not self._stored:
            return None
        if folder not in self._found:
            choice = None if folder == folder.parent else self.find(folder.parent)
            if stored := self._stored.get(hash_path(folder).hex()):
                inner = FolderChoice(folder, *stored)
                if (
                    choice is None
                    or choice.time <= inner.time
                    or not widens_audience(choice.audience, inner.audience)
                ):
                    choice = inner
            self._found[folder] = choice
        return self._found[folder]

    def _replacing_audience(self, request: ImportRequest, folder: Path) -> str | None:
        """Return the audience of a script's request if it must replace a choice, which is outdated then."""
        if request.audience is None or not self._stored:
            return None
        if (choice := self.find(folder)) is None:
            # A subfolder may have a choice.
            return PRIVATE if request.audience == PRIVATE else None
        is_allowed = request.widen or not widens_audience(choice.audience, request.audience)
        return request.audience if is_allowed and request.audience != choice.audience else None
