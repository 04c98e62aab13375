"""Collections: the items of one person or one circle (team), arranged in nested folders."""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import replace

from pkn_protocol.control.collections import (
    MoveRequest,
    MoveSummary,
    Tree,
    TreeEntry,
    TreeFolder,
    TreeRequest,
)
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import Progress
from pkn_protocol.records.ids import Cid, cid_text, did_key
from pkn_protocol.records.paths import TOP, names_in, trail
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.tags import clean_tags
from pknd.library.editing.filing import file_items
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.typed_folders import checked_folder
from pknd.library.reading.whereabouts import note_of
from pknd.library.references import find_item
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.references import find_person
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import Filter
from pknd.storage.store.records.places import name_order, place_of
from pknd.storage.store.records.trees import Entry, TreeReader


@value_class
class Level:
    """Listing of one folder: the names of its subfolders, and one page of its items."""

    path: str
    folders: list[str]
    entries: list[Entry]
    has_more: bool


@value_class
class Branch:
    """Contents of a folder and of every folder above it."""

    circle: str | None
    author: str | None
    levels: list[Level]


class Collections:
    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    def circle_names(self) -> list[str]:
        """List the names of the user's circles (teams), without reading the database."""
        view = self._publisher.people
        return sorted((audience_label(view, one) for one in view.circles), key=name_order)

    async def tree(self, request: TreeRequest) -> Tree:
        """List the items and subfolders of a folder, down to the requested depth."""
        top = checked_folder(request.folder)
        above = len(names_in(top))

        def work(db: sqlite3.Connection) -> Tree:
            reader = self._reader(db, request)
            counts, totals = reader.counts(top), Counter[str]()
            if not counts and top != TOP:
                raise no_folder(top)
            for path, count in counts.items():
                totals.update(dict.fromkeys(trail(path)[above + 1 : above + 1 + request.depth], count))
            opened = [path for path in counts if len(names_in(path)) < above + request.depth]
            entries: list[TreeEntry] = []
            for path in sorted(opened, key=_path_order):
                entries += (
                    TreeEntry(
                        cid_text(one.item),
                        one.title,
                        one.kind,
                        path,
                        one.name,
                        one.time,
                        one.is_front,
                        audience_label(self._publisher.people, one.audience or PUBLIC),
                    )
                    for one in reader.entries(path, limit=request.limit - len(entries))
                )
            folders = tuple(TreeFolder(path, totals[path]) for path in sorted(totals, key=_path_order))
            return Tree(top, folders, tuple(entries), sum(counts[path] for path in opened) > len(entries))

        return await self._env.store.read(work)

    async def branch(self, request: TreeRequest, *, skip: int = 0) -> Branch:
        """List the contents of a folder and of every folder above it."""
        # `skip` is an offset into the items of the deepest folder.
        return await self._env.store.read(lambda db: self._branch(db, request, skip))

    async def branch_of(self, ref: str, *, limit: int) -> Branch | None:
        """List the contents of an item's folder and of every folder above it."""
        view = self._publisher.people

        def work(db: sqlite3.Connection) -> Branch | None:
            held = find_item(db, ref)
            # An attachment is shown in the folder of the note that embeds it.
            record = (note_of(db, held.record.item_id) or held).record
            place = place_of(db, record.item_id)
            folder = TOP if place is None else place.path or TOP
            if record.audience in view.circles:
                return self._branch(db, TreeRequest(record.audience, folder=folder, limit=limit))
            if place is None:
                return None
            return self._branch(db, TreeRequest(author=did_key(place.owner), folder=folder, limit=limit))

        return await self._env.store.read(work)

    async def move(self, request: MoveRequest) -> AsyncGenerator[Progress | MoveSummary, None]:
        """Move an item to another folder, or move all of a folder's items that the user may edit."""
        to, left = checked_folder(request.to), []
        folders = await self._env.store.read(lambda db: self._planned(db, request, to))
        async with aclosing(file_items(self._env.store, self._publisher, folders)) as steps:
            async for step in steps:
                if isinstance(step, Progress):
                    yield step
                else:
                    left.append(step)
        yield MoveSummary(to, len(folders) - len(left), tuple(left))

    def _planned(self, db: sqlite3.Connection, request: MoveRequest, to: str) -> dict[Cid, str]:
        if (request.item is None) == (request.folder is None):
            raise DomainError(ErrorCode.BAD_REQUEST, "give either an item or a folder")
        if request.item is not None:
            item = find_item(db, request.item).record.item_id
            place = place_of(db, item)
            return {} if place is not None and (place.path or TOP) == to else {item: to}
        old, reader = checked_folder(request.folder or TOP), self._reader(db, TreeRequest(request.circle))
        paths = {path: checked_folder(f"{to}/{path.removeprefix(old)}") for path in reader.counts(old)}
        if not paths:
            raise no_folder(old)
        return {one.item: new for path, new in paths.items() if new != path for one in reader.entries(path)}

    def _branch(self, db: sqlite3.Connection, request: TreeRequest, skip: int = 0) -> Branch:
        reader, folder, limit = self._reader(db, request), checked_folder(request.folder), request.limit
        levels = []
        for path in trail(folder):
            entries = reader.entries(path, limit=limit + 1, skip=skip if path == folder else 0)
            levels.append(Level(path, reader.subfolders(path), entries[:limit], len(entries) > limit))
        view = self._publisher.people
        circle = None if request.circle is None else audience_label(view, find_audience(view, request.circle))
        return Branch(circle, request.author, levels)

    def _reader(self, db: sqlite3.Connection, request: TreeRequest) -> TreeReader:
        view = self._publisher.people
        audience = None if request.circle is None else find_audience(view, request.circle)
        owner = None if audience in view.circles else view.me
        if request.author is not None:
            owner = find_person(db, view, request.author)
        wanted = Filter(
            clean_tags(request.tags), None, request.kind, request.since, audience, self._env.now()
        )
        return TreeReader(db, replace(wanted, private=request.private), owner)


def no_folder(path: str) -> DomainError:
    return DomainError(
        ErrorCode.NO_SUCH_FOLDER,
        f'no items are in a folder "{path[1:]}" of this collection',
        "check its name and circle; it may have been renamed",
    )


def _path_order(path: str) -> list[tuple[str, str]]:
    return [(name_order(name), name) for name in names_in(path)]
