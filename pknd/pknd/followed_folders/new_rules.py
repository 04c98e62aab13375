"""The published files of one followed folder that a new ignore rule excludes.

A file that the user publishes in spite of a rule stays. So pkn remembers which paths were ignored already.
"""

import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.chunks import split_bytes
from pknd.followed_folders.own_thread import run_in_own_thread
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.ignore_rules import PKNIGNORE
from pknd.importing.held_back.barred_items import find_ignored
from pknd.items.sources.files import is_emptied
from pknd.storage.store.settings import FOLDER_IGNORED
from pknd.storage.store.sources.held_back import hash_path
from pknd.storage.store.sources.source_files import Fate, GoneCause, Source, sources_below
from pknd.storage.store.store import Store


class NewRules:
    """Finder of those files. Call `update` after each whole scan, and `confirm` after each import."""

    def __init__(self, store: Store, root: Path) -> None:
        self.sources: list[Source] = []
        """The files that an import has yet to deal with."""
        self._store = store
        self._root = root
        self._setting = FOLDER_IGNORED.of(hash_path(root))
        self._ignored: set[bytes] = set()
        self._known: set[bytes] | None = None
        """The stored hashes. None until pkn has first looked, also after the upgrade."""

    async def update(self, skipped_files: Sequence[FoundFile]) -> bool:
        """Find the files. Tell whether any has joined them."""
        earlier = set(self.sources)
        self.sources = await run_in_own_thread(
            partial(self._store.read_blocking, partial(self._find_sources, skipped_files))
        )
        if not self.sources:
            # It forgets none, since an ignore file is empty for a moment while an editor saves it.
            await self._remember(self._ignored.union(self._known or ()))
        return not earlier.issuperset(self.sources)

    async def confirm(self, *, has_pruned: bool) -> None:
        if has_pruned or not self.sources:
            self.sources = []
            await self._remember(self._ignored)
        elif self._known is not None:
            await self._remember(self._known & self._ignored)

    async def _remember(self, hashes: set[bytes]) -> None:
        if hashes != self._known:
            await self._store.write(partial(self._setting.put, value=b"".join(sorted(hashes))))
            self._known = hashes

    def _find_sources(self, skipped_files: Sequence[FoundFile], db: sqlite3.Connection) -> list[Source]:
        ignored = {hash_path(file.path): file for file in skipped_files if file.rule}
        self._ignored = set(ignored)
        if (stored := self._setting.get(db)) is None:
            sources = [source for source, _ in find_ignored(db, ignored.values())]
            emptied = (source for source in sources_below(db, self._root) if is_emptied(db, source.path))
            sources += (replace(source, cause=GoneCause.EMPTIED) for source in emptied)
            return [replace(source, fate=Fate.OLD) for source in sources]
        self._known = set(split_bytes(stored, len(hash_path(self._root))))
        new_files = [file for path_hash, file in ignored.items() if path_hash not in self._known]
        # Somebody else may have written any other rule, as when `git pull` brings it.
        return [
            source if rule == PKNIGNORE else replace(source, fate=Fate.OLD)
            for source, rule in find_ignored(db, new_files)
        ]
