"""Erasure of words from the names and titles of a team's folders."""

import sqlite3
from collections.abc import Collection, Sequence

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.paths import TOP, path_problem, trail
from pkn_protocol.records.places import Placement
from pknd.items.deleting.erasing_words import WordSearchResult, circle_items, search_texts
from pknd.items.deleting.words import WordMatcher
from pknd.items.editing.filing import FolderChanges
from pknd.social.circles.teams.earlier_teams import is_of_earlier_team
from pknd.storage.store.records.folders.folder_settings import (
    folder_setting_of,
    split_path,
    stated_placements,
)
from pknd.storage.store.records.items.states import state_of

_MAX_LISTED_NAMES = 20


class FolderErasure:
    """The folders of one circle, searched for some words."""

    def __init__(self, db: sqlite3.Connection, circle: str, words: WordMatcher) -> None:
        self._db = db
        self._circle = circle
        self._words = words
        states = (state_of(db, item) for item in circle_items(db, circle))
        self._states = [state for state in states if state.heads and not state.ended]
        self._folders = sorted(_folders_of(self._states))

    def search(self) -> dict[str, WordSearchResult]:
        """Find the folders that have the words, by path. A subfolder only counts for its own name."""
        results = {}
        for folder in self._folders:
            is_parent_renamed = self._words.matches_any(split_path(folder)[0])
            name = split_path(folder)[1] if is_parent_renamed else folder[1:]
            title = folder_setting_of(self._db, self._circle, folder).title
            results[folder] = search_texts(self._words, [("folder", name), ("title", title)])
        return {folder: result for folder, result in results.items() if result.hits or result.spared_hits}

    def plan(self, changes: FolderChanges, folders: Collection[str]) -> None:
        """Rename and retitle `folders`. No renaming is stated, since it would repeat the old name."""
        erase = self._words.erase_from
        for state in self._states:
            path = state.path or TOP
            renamed = [folder for folder in trail(path) if folder in folders and erase(folder) != folder]
            if renamed and self._may_move(state, erase(path)):
                below = len(trail(path)) - len(trail(renamed[0]))
                changes.items[state.item] = Placement(path=erase(path), rank=state.position.rank, below=below)
        for folder in self._folders:
            if any(parent in folders for parent in trail(folder)) and not path_problem(erase(folder)):
                setting = folder_setting_of(self._db, self._circle, folder)
                title = erase(setting.title) or None
                changes.set_folder(self._circle, erase(folder), title=title, rank=setting.rank)

    def _may_move(self, state: ItemState, path: str) -> bool:
        return not path_problem(path) and not is_of_earlier_team(self._db, self._circle, state.item)


def _folders_of(states: Sequence[ItemState]) -> set[str]:
    return {folder for path in {state.path or TOP for state in states} for folder in trail(path)} - {TOP}


def warn_of_folder_names(db: sqlite3.Connection, circle: str, words: WordMatcher) -> list[str]:
    """Warn about the records with a folder's present or former name or title, which no erasure deletes."""
    folders = set()
    for placement in stated_placements(db, circle):
        if words.matches_any(placement.path, placement.folder, placement.title):
            folders.add(words.erase_from(placement.path or placement.folder or ""))
    return [
        f"members' disks keep the old name or title of the folder {folder!r}"
        for folder in sorted(folders)[:_MAX_LISTED_NAMES]
    ]
