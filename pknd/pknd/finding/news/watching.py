"""Beginning, listing and ending the watches of pages and folders (SPEC, Search, Watching)."""

from __future__ import annotations

import sqlite3
from contextlib import suppress
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import MAX_WATCHED, Watched, WatchedRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import cid_text, did_key, parse_cid, parse_did_key
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.finding.news.watched_changes import folder_targets, has_items, page_targets
from pknd.library.editing.moves import no_folder
from pknd.library.publishing.typed_folders import checked_folder
from pknd.library.references import find_item
from pknd.social.trust.audiences import audience_label, find_circle
from pknd.social.trust.references import find_person
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.news.watched import (
    Target,
    WatchedRow,
    is_watched,
    put_watched,
    remove_watched,
    watched_rows,
)
from pknd.storage.store.records.audience_changes import present_id
from pknd.storage.store.records.folder_settings import split_path
from pknd.storage.store.records.lookup import Filter
from pknd.storage.store.records.places import key_path
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.trees import TreeReader
from pknd.storage.store.social.circle_members import departures

_LIST = NextStep(Step.LIST_WATCHES)
_GATHER_SECONDS = 0.5


class Watching:
    def __init__(self, env: Environment, people: CurrentView) -> None:
        self._env = env
        self._people = people

    async def run(self) -> None:
        """Background loop: end watches in circles the user left, and follow folders to other circles."""
        store = self._env.store
        changed = store.changes.wakeup(Topic.PEOPLE, Topic.STATES, Topic.REMOVALS)

        def mend(db: sqlite3.Connection) -> None:
            for old, new in self._outdated(db):
                remove_watched(db, old.target.key)
                if new is not None and not is_watched(db, new):
                    put_watched(db, replace(old, target=new, was=None))

        while True:
            await changed.wait(gather=_GATHER_SECONDS)
            if await store.read(self._outdated):
                with suppress(DiskFull):
                    await store.write(mend)

    async def listed(self) -> tuple[Watched, ...]:
        view, now = self._people.view, self._env.now()
        return await self._env.store.read(lambda db: list_watched(db, view, now))

    async def begin(self, request: WatchedRequest) -> Watched:
        """Watch a page or folder from now on. A second call changes nothing. Raises DomainError."""
        view, now = self._people.view, self._env.now()

        def work(db: sqlite3.Connection) -> Watched:
            target = _target(db, view, request)
            if (held := next(iter(_rows_for(db, target)), None)) is None:
                _make_room(db, view, now)
            row = held or WatchedRow(target, now, is_local=True)
            if (shown := _shown(db, view, row, now)) is None:
                if target.item is None:
                    raise no_folder(target.path)
                raise DomainError(ErrorCode.CONFLICT, "it is erased, or you have left its team")
            put_watched(db, row)
            return shown

        return await self._env.store.write(work)

    async def end(self, request: WatchedRequest) -> Watched:
        """Stop watching a page or folder. Its unread news stay. Raises DomainError."""
        view, now = self._people.view, self._env.now()

        def work(db: sqlite3.Connection) -> Watched:
            target = _target(db, view, request)
            if not (rows := _rows_for(db, target)):
                above = target.item and _folder_above(db, view, state_of(db, target.item), now)
                problem = f"you do not watch this {'folder' if target.item is None else 'page'}"
                problem += f' itself, but its folder "{above.title}"' if above else ""
                raise DomainError(ErrorCode.NO_SUCH_WATCH, problem, _LIST)
            for one in rows:
                remove_watched(db, one.target.key)
            item = None if target.item is None else cid_text(target.item)
            return _shown(db, view, rows[0], now) or Watched(target.path[1:], rows[0].made, item, target.path)

        return await self._env.store.write(work)

    async def of_page(self, item: str) -> tuple[bool, Watched | None]:
        """Return whether the user watches an item directly, and a watched folder that contains it, if any."""
        view, now = self._people.view, self._env.now()

        def work(db: sqlite3.Connection) -> tuple[bool, Watched | None]:
            state = state_of(db, parse_cid(item))
            is_own = any(is_watched(db, one) for one in page_targets(db, state))
            return is_own, _folder_above(db, view, state, now)

        return await self._env.store.read(work)

    async def of_folder(self, request: WatchedRequest) -> tuple[bool, Watched | None]:
        """Return whether the user watches a folder directly, and the nearest watched folder above it."""
        view, now = self._people.view, self._env.now()

        def work(db: sqlite3.Connection) -> tuple[bool, Watched | None]:
            target = _target(db, view, request)
            above = [Target(None, target.tree, path) for path in trail(target.path)[:-1]]
            return is_watched(db, target), _nearest(db, view, above, now)

        return await self._env.store.read(work)

    def _outdated(self, db: sqlite3.Connection) -> list[tuple[WatchedRow, Target | None]]:
        """List the obsolete watches, each with its folder's new location, or None if the watch just ends."""
        view, found = self._people.view, list[tuple[WatchedRow, Target | None]]()
        rows = watched_rows(db)
        # A new or restored machine does not know all circles yet, so only a noted departure counts.
        left = departures(db, view.me) if rows else {}
        for row in rows:
            item, tree = row.target.item, row.target.tree
            circle = state_of(db, present_id(db, item)).circle if left and item else tree
            # A later watch is from a machine that knows of the user's return.
            if circle in left and left[circle] >= row.made:
                found.append((row, None))
            elif tree in view.circles and (new := _in_other_circle(db, view, row)) is not None:
                found.append((row, new))
        return found


def _in_other_circle(db: sqlite3.Connection, view: PeopleView, row: WatchedRow) -> Target | None:
    """If a watched folder is now empty, find the folder in another circle that its items moved to, or None.

    It must have the same name, and an item whose audience changed since the watch began. The name is the only
    clue, because such a move deletes the old items together with their paths.
    """
    old = row.target
    if old.path == TOP or has_items(db, old):
        return None
    folders = db.execute(
        "SELECT circle, folder FROM moved CROSS JOIN record ON record.rowid = moved.record"
        " CROSS JOIN item_state USING (item) WHERE id = item AND time >= ? AND live AND circle <> ?"
        " AND instr(folder, ?) ORDER BY time DESC, id",
        (row.made, old.tree, name := f"/{split_path(old.path)[1]}/"),
    )
    for circle, folder in folders:
        if circle in view.circles:
            return Target(None, circle, key_path(folder[: folder.index(name)] + name))
    return None


def list_watched(db: sqlite3.Connection, view: PeopleView, now: int) -> tuple[Watched, ...]:
    found = (_shown(db, view, row, now) for row in watched_rows(db))
    return tuple({(one.item, one.circle, one.author, one.folder): one for one in found if one}.values())


def _target(db: sqlite3.Connection, view: PeopleView, request: WatchedRequest) -> Target:
    item, folder, circle, author = request.item, request.folder, request.circle, request.author
    if item is not None and folder is None and circle is None and author is None:
        return Target(find_item(db, item).record.item_id)
    if item is not None or (circle is not None and author is not None) or request == WatchedRequest():
        raise DomainError(ErrorCode.BAD_REQUEST, "name a page, or a folder of one team or person")
    path = checked_folder(folder or TOP)
    if circle is not None:
        return Target(None, find_circle(view, circle).id, path)
    if author is not None:
        return Target(None, did_key(find_person(db, view, author)), path)
    found = [Target(None, one, path) for one in view.circles]
    found = [one for one in found if is_watched(db, one) or has_items(db, one, also_trashed=True)]
    if len(found) > 1:
        names = " or ".join(sorted(audience_label(view, one.tree) for one in found))
        raise DomainError(ErrorCode.AMBIGUOUS, f"{len(found)} teams have this folder", f"name {names}")
    return found[0] if found else Target(None, did_key(view.me), path)


def _rows_for(db: sqlite3.Connection, target: Target) -> list[WatchedRow]:
    targets = {target} if target.item is None else set(page_targets(db, state_of(db, target.item)))
    return [one for one in watched_rows(db) if one.target in targets]


def _make_room(db: sqlite3.Connection, view: PeopleView, now: int) -> None:
    """If the user has the maximum number of watches, remove those of missing pages and folders.

    They are not removed sooner, because a missing page may still arrive. Raises DomainError if still full.
    """
    if len(rows := watched_rows(db)) < MAX_WATCHED:
        return
    gone = [one for one in rows if _shown(db, view, one, now) is None]
    if len(rows) - len(gone) >= MAX_WATCHED:
        problem = f"you already watch {MAX_WATCHED} pages and folders, the maximum"
        raise DomainError(ErrorCode.TOO_MANY, problem, "stop watching one, or watch their folder instead")
    for one in gone:
        remove_watched(db, one.target.key)


def _folder_above(db: sqlite3.Connection, view: PeopleView, state: ItemState, now: int) -> Watched | None:
    return _nearest(db, view, folder_targets(state, state.path or TOP, view.me), now)


def _nearest(db: sqlite3.Connection, view: PeopleView, folders: list[Target], now: int) -> Watched | None:
    found = next((one for one in reversed(folders) if is_watched(db, one)), None)
    return None if found is None else _shown(db, view, WatchedRow(found, 0), now)


def _shown(db: sqlite3.Connection, view: PeopleView, row: WatchedRow, now: int) -> Watched | None:
    """Describe a watch; None if its page or folder is gone."""
    target = row.target
    if target.item is not None:
        state = state_of(db, present_id(db, target.item))
        if not state.heads or state.ended or (state.circle is not None and state.circle not in view.circles):
            return None
        circle = state.circle and audience_label(view, state.circle)
        title, item = state.wording.title, cid_text(state.item)
        return Watched(title, row.made, item, state.path or TOP, circle, trashed=state.is_trashed)
    is_circle = name_in(target.tree) is not None
    if is_circle and target.tree not in view.circles:
        return None
    if target.path != TOP and not has_items(db, target, also_trashed=True):
        return None
    is_trashed = target.path != TOP and not has_items(db, target)
    if is_circle:
        circle = audience_label(view, target.tree)
        folder = TreeReader(db, Filter(audience=target.tree, now=now), None).folder(target.path)
        return Watched(
            folder.title or folder.name or circle, row.made, None, target.path, circle, trashed=is_trashed
        )
    owner = parse_did_key(target.tree)
    folder, name = TreeReader(db, Filter(now=now), owner).folder(target.path), view.name(owner)[0]
    return Watched(
        folder.title or folder.name or name, row.made, None, target.path, None, target.tree, name, is_trashed
    )
