"""The ranks and folder titles that an import takes from `SUMMARY.md`.

This machine notes the contents that it last applied. It reads the old and the new ones against the present
tree, and writes only their difference. So the order and titles that people have set since then stay.
"""

from __future__ import annotations

import json
import os
import sqlite3
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from dataclasses import replace
from difflib import SequenceMatcher
from functools import cache, partial
from hashlib import blake2b
from pathlib import Path
from urllib.parse import unquote

from pkn_protocol.control.work import FileNote, ImportRequest, ImportSummary, Progress
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.targets import name_key
from pknd.library.editing.filing import Filing, obstacle, place_items, set_folders
from pknd.library.editing.ranks import Key, new_ranks
from pknd.library.links.tables import targets_in
from pknd.library.sources.places import ZIPPED_FOLDERS, canonical
from pknd.library.versions.item_text import text_of
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.folder_settings import OWN_TREE, setting_of
from pknd.storage.store.records.item_names import NAMED
from pknd.storage.store.records.lookup import Held, get
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.trees import Entry, TreeReader, whole_tree
from pknd.storage.store.settings import get_setting, put_setting
from pknd.storage.store.sources.source_files import path_of, source_at
from pknd.transfer.importing.book_outline import Chapter, Spot, orders, read_chapters, titles
from pknd.transfer.importing.file_selection import Chosen
from pknd.transfer.importing.import_files import Importer

_CONTENTS = "SUMMARY.md"


class OrderingImporter(Importer):
    """Importer that orders the tree when the files have become items."""

    async def run(
        self, request: ImportRequest, chosen: Chosen | None = None
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        async with aclosing(super().run(request, chosen)) as steps:
            async for step in steps:
                if isinstance(step, Progress) or request.dry_run:
                    yield step
                    continue
                notes: list[FileNote] = []
                zipped = ZIPPED_FOLDERS if step.exports else ()
                for file, held in await self._env.store.read(
                    partial(_contents_in, paths=(*request.paths, *zipped))
                ):
                    async with aclosing(self._order(file, held, notes)) as writing:
                        async for progress in writing:
                            yield progress
                yield replace(step, notes=(*step.notes, *notes))

    async def _order(self, file: Path, held: Held, notes: list[FileNote]) -> AsyncGenerator[Progress, None]:
        store, key = self._env.store, f"contents:{held.record.item_id.hex()}"

        def plan(db: sqlite3.Connection) -> tuple[Filing, bytes] | None:
            new, noted = _chapters(db, store.files, file, held), get_setting(db, key)
            if not new or _packed(new) == noted:
                return None
            planner = _Planner(db, self.people, self._env.now())
            return planner.plan(held, None if noted is None else _unpacked(noted), new), _packed(new)

        if (planned := await store.read(plan)) is None:
            return
        filing, applied = planned
        said = await set_folders(store, self._publisher, filing.folders)
        async with aclosing(place_items(store, self._publisher, filing.items)) as steps:
            async for step in steps:
                if isinstance(step, Progress):
                    yield step
                else:
                    said.append(f'"{step.title}" keeps its position: {step.reason}')
        notes += [FileNote(_CONTENTS, one) for one in said]
        await store.write(partial(put_setting, key=key, value=applied))


class _Planner:
    def __init__(self, db: sqlite3.Connection, view: PeopleView, now: int) -> None:
        self._db, self._view, self._now = db, view, now
        self._filing = Filing()
        self._front = cache(self._front_of)

    def plan(self, contents: Held, old: Sequence[Chapter] | None, new: Sequence[Chapter]) -> Filing:
        """Plan the settings. Without `old` contents, fill in only the missing ones."""
        # A page whose file has moved has lost its rank, and counts as new.
        links = {(_hash(one.href), one.item) for one in new}
        kept = [one if (one.href, one.item) in links else one._replace(item=None) for one in old or ()]
        for tree, spots in self._spots(new).items():
            before = orders(kept, spots)
            for parent, order in orders(new, spots).items():
                self._rank(tree, parent, None if old is None else before.get(parent, []), order)
            # The labels are words of the contents, and get no more readers than those have.
            if tree != OWN_TREE and contents.record.audience not in (None, tree):
                continue
            hashes = titles(kept, spots)
            for path, title in titles(new, spots).items():
                is_changed = path in hashes and hashes[path] != _hash(title)
                setting = setting_of(self._db, tree, path)
                if is_changed or (path not in hashes and not setting.title):
                    self._filing.set_folder(tree, path, title=title)
        return self._filing

    def _spots(self, chapters: Sequence[Chapter]) -> dict[str, dict[Cid, Spot]]:
        """Find the listed items in the trees of their circles, or else in the user's own."""
        found: dict[str, dict[Cid, Spot]] = {}
        for state in (state_of(self._db, one.item) for one in chapters if one.item is not None):
            if state.circle in self._view.circles or (
                state.circle is None and state.begun_by == self._view.me
            ):
                tree, folder = state.circle or OWN_TREE, state.path or TOP
                found.setdefault(tree, {})[state.item] = Spot(folder, self._front(tree, folder) == state.item)
        return found

    def _rank(self, tree: str, parent: str, old: Sequence[Key] | None, new: Sequence[Key]) -> None:
        """Put each child whose position has changed after its predecessor in the contents."""
        if old == new:
            return
        children = self._reader(tree).children(parent)
        ranks = {one.key: one.rank for one in children if not (isinstance(one, Entry) and one.is_front)}
        if old is None:
            same = {key for key in new if ranks.get(key)}
        else:
            blocks = SequenceMatcher(None, old, new, autojunk=False).get_matching_blocks()
            same = {key for _, at, size in blocks for key in new[at : at + size]}
        listed = [key for key in new if key in ranks]
        moved = {key for key in listed if key not in same and self._may_rank(key)}
        staying = [key for key in ranks if key not in moved]
        # A new book goes after the pages that were ordered before it.
        is_new = not any(ranks[key] for key in listed if key not in moved)
        predecessor = next((key for key in reversed(staying) if is_new and ranks[key]), None)
        following: dict[Key | None, list[Key]] = {}
        for key in listed:
            if key in moved:
                following.setdefault(predecessor, []).append(key)
            elif ranks[key]:
                predecessor = key
        order = following.get(None, []) + [one for key in staying for one in (key, *following.get(key, ()))]
        self._filing.set_ranks(tree, parent, new_ranks(order, ranks, moved, self._may_rank) or {})

    def _may_rank(self, key: Key) -> bool:
        return isinstance(key, str) or obstacle(state_of(self._db, key), self._view) is None

    def _front_of(self, tree: str, folder: str) -> Cid | None:
        return next((one.item for one in self._reader(tree).entries(folder, limit=1) if one.is_front), None)

    def _reader(self, tree: str) -> TreeReader:
        return whole_tree(self._db, tree, self._view.me, self._now)


def _contents_in(db: sqlite3.Connection, paths: Sequence[str | Path]) -> list[tuple[Path, Held]]:
    """Find the tables of contents below some paths, each in the version that its file has."""
    rows = db.execute(
        f"SELECT DISTINCT source.path, source.record FROM {NAMED}"  # noqa: S608
        " CROSS JOIN source ON source.item = record.item WHERE item_name.name = ? AND head ORDER BY 1",
        (name_key(_CONTENTS),),
    ).fetchall()
    roots = {canonical(Path(path)) for path in paths} if rows else set()
    found = []
    for path, version in rows:
        file, held = Path(os.fsdecode(path)), get(db, version)
        is_contents = held and isinstance(held.record.body, Item) and held.record.body.name == _CONTENTS
        if held and is_contents and not roots.isdisjoint((file, *file.parents)):
            found.append((file, held))
    return found


def _chapters(db: sqlite3.Connection, files: BlockFiles, file: Path, held: Held) -> list[Chapter]:
    """Read the contents. Only the items of this machine's files count, whatever else they link to."""
    if (found := text_of(db, files, [held])) is None:
        return []
    targets = {unquote(href): item for href, item in targets_in(db, held.record, found.text).items()}

    def item_at(href: str) -> Cid | None:
        # The links of the version lack files that came later, and the entries of a zip have no paths.
        source = source_at(db, Path(os.path.normpath(file.parent / href.lstrip("/")))) if href else None
        item = targets.get(href) if source is None else source.item
        return item if item is not None and path_of(db, item) is not None else None

    return [one._replace(item=item_at(unquote(one.href))) for one in read_chapters(found.text)]


def _hash(words: str) -> str:
    """Hash a label or a link for the note of what was applied, since a retraction leaves no words behind."""
    return words and blake2b(words.encode(errors="replace"), digest_size=8).hexdigest()


def _packed(chapters: Sequence[Chapter]) -> bytes:
    rows = [(one.depth, _hash(one.label), _hash(one.href), (one.item or b"").hex()) for one in chapters]
    return json.dumps(rows).encode()


def _unpacked(data: bytes) -> list[Chapter]:
    return [
        Chapter(depth, label, href, Cid(bytes.fromhex(item)) or None)
        for depth, label, href, item in json.loads(data)
    ]
