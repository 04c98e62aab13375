"""Starting, listing and stopping the watches of pages and folders (SPEC, Search, Watching)."""

import sqlite3
from contextlib import suppress
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import MAX_WATCHED, Watched, WatchedRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, cid_text, did_key, parse_cid, parse_did_key
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.inbox.watched_changes import folder_targets, has_items, page_targets
from pknd.items.editing.moves import no_such_folder_error
from pknd.items.publishing.typed_folders import find_folder, shown_tree
from pknd.items.references import find_item
from pknd.social.trust.audiences import audience_label, find_circle
from pknd.social.trust.references import find_person
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.news.watched import (
    WatchedRow,
    WatchTarget,
    is_watched,
    put_watched,
    remove_watched,
    watched_rows,
)
from pknd.storage.store.records.folders.folder_settings import split_path
from pknd.storage.store.records.folders.trees import TreeReader
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.hidden_trash import is_hidden_trash
from pknd.storage.store.records.items.places import path_of_folder_key
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import ItemFilter
from pknd.storage.store.social.circle_members import departure_times

_LIST_WATCHES_NEXT_STEP = NextStep(Step.LIST_WATCHES)
_DEBOUNCE_SECONDS = 0.5


class WatchList:
    """Service that manages the pages and folders that the user watches for changes."""

    def __init__(self, env: Environment, people: CurrentView) -> None:
        self._env = env
        self._people = people

    async def run(self) -> None:
        """Keep the watches up to date, for as long as the daemon runs.

        A watch ends when the user leaves its circle. If a watched folder moves to another circle, the watch
        moves with the folder.
        """
        store = self._env.store
        changed = store.changes.wakeup(Topic.PEOPLE, Topic.STATES, Topic.REMOVALS)

        def update_watches(db: sqlite3.Connection) -> None:
            for old, new in self._find_outdated_watches(db):
                remove_watched(db, old.target.key)
                if new is not None and not is_watched(db, new):
                    put_watched(db, replace(old, target=new, former_key=None))

        while True:
            await changed.wait(debounce=_DEBOUNCE_SECONDS)
            if await store.read(self._find_outdated_watches):
                with suppress(DiskFull):
                    await store.write(update_watches)

    async def list_watches(self) -> tuple[Watched, ...]:
        view = self._people.view
        now = self._env.now()
        return await self._env.store.read(lambda db: list_watched(db, view, now))

    async def start_watching(self, request: WatchedRequest) -> Watched:
        """Watch a page or folder from now on. A second call changes nothing. Raises DomainError."""
        view = self._people.view
        now = self._env.now()

        def add_watch(db: sqlite3.Connection) -> Watched:
            target = _resolve_target(db, view, request)
            if (existing := next(iter(_find_watch_rows(db, target)), None)) is None:
                _make_room_for_watch(db, view, now)
            row = existing or WatchedRow(target, now, is_local=True)
            if (watch := _describe_watch(db, view, row, now)) is None:
                if target.item is None:
                    raise no_such_folder_error(target.path)
                raise DomainError(ErrorCode.CONFLICT, "it is erased, or you have left its team")
            put_watched(db, row)
            return watch

        return await self._env.store.write(add_watch)

    async def stop_watching(self, request: WatchedRequest) -> Watched:
        """Stop watching a page or folder. Its unread news stay. Raises DomainError."""
        view = self._people.view
        now = self._env.now()

        def remove_watch(db: sqlite3.Connection) -> Watched:
            target = _resolve_target(db, view, request)
            if not (rows := _find_watch_rows(db, target)):
                watched_folder = target.item and _watched_folder_above(
                    db, view, state_of(db, target.item), now
                )
                problem = f"you do not watch this {'folder' if target.item is None else 'page'}"
                problem += f' itself, but its folder "{watched_folder.title}"' if watched_folder else ""
                raise DomainError(ErrorCode.NO_SUCH_WATCH, problem, _LIST_WATCHES_NEXT_STEP)
            for row in rows:
                remove_watched(db, row.target.key)
            item = None if target.item is None else cid_text(target.item)
            return _describe_watch(db, view, rows[0], now) or Watched(
                target.path[1:], rows[0].created_at, item, target.path
            )

        return await self._env.store.write(remove_watch)

    async def page_status(self, item: str) -> tuple[bool, Watched | None]:
        """Return (whether the user watches the item itself, a watched folder above it or None)."""
        view = self._people.view
        now = self._env.now()

        def load_status(db: sqlite3.Connection) -> tuple[bool, Watched | None]:
            state = state_of(db, parse_cid(item))
            is_direct = any(is_watched(db, target) for target in page_targets(db, state))
            return is_direct, _watched_folder_above(db, view, state, now)

        return await self._env.store.read(load_status)

    async def folder_status(self, request: WatchedRequest) -> tuple[bool, Watched | None]:
        """Return (whether the user watches the folder itself, the nearest watched ancestor or None)."""
        view = self._people.view
        now = self._env.now()

        def load_status(db: sqlite3.Connection) -> tuple[bool, Watched | None]:
            target = _resolve_target(db, view, request)
            ancestors = [WatchTarget(None, target.tree, path) for path in trail(target.path)[:-1]]
            return is_watched(db, target), _describe_nearest_watched_folder(db, view, ancestors, now)

        return await self._env.store.read(load_status)

    def _find_outdated_watches(self, db: sqlite3.Connection) -> list[tuple[WatchedRow, WatchTarget | None]]:
        """List the obsolete watches, as pairs of (watch, new location of its folder).

        The location is None if the watch ends without a replacement.
        """
        view = self._people.view
        outdated = list[tuple[WatchedRow, WatchTarget | None]]()
        rows = watched_rows(db)
        # A new or restored machine does not know all circles yet, so only a noted departure counts.
        left_at = departure_times(db, view.me) if rows else {}
        for row in rows:
            item = row.target.item
            tree = row.target.tree
            circle = state_of(db, current_item_id(db, item)).circle if left_at and item else tree
            # A later watch is from a machine that knows of the user's return.
            if circle in left_at and left_at[circle] >= row.created_at:
                outdated.append((row, None))
            elif tree in view.circles and (new_target := _find_moved_folder(db, view, row)) is not None:
                outdated.append((row, new_target))
        return outdated


def _find_moved_folder(db: sqlite3.Connection, view: PeopleView, row: WatchedRow) -> WatchTarget | None:
    """Find the folder in another circle to which a watched folder has moved. Return None if none.

    The watched folder must be empty now. The new folder must have the same name. It must also contain an item
    whose audience has changed since the watch began.

    The name is the only clue, because a move to another circle deletes the old items together with their
    paths.
    """
    old = row.target
    if old.path == TOP or has_items(db, old):
        return None
    folders = db.execute(
        "SELECT circle, folder FROM moved CROSS JOIN record ON record.rowid = moved.record"
        " CROSS JOIN item_state USING (item) WHERE id = item AND time >= ? AND live AND circle <> ?"
        " AND instr(folder, ?) ORDER BY time DESC, id",
        (row.created_at, old.tree, name := f"/{split_path(old.path)[1]}/"),
    )
    for circle, folder in folders:
        if circle in view.circles:
            return WatchTarget(None, circle, path_of_folder_key(folder[: folder.index(name)] + name))
    return None


def list_watched(db: sqlite3.Connection, view: PeopleView, now: int) -> tuple[Watched, ...]:
    watches = (_describe_watch(db, view, row, now) for row in watched_rows(db))
    return tuple(
        {(watch.item, watch.circle, watch.author, watch.folder): watch for watch in watches if watch}.values()
    )


def _resolve_target(db: sqlite3.Connection, view: PeopleView, request: WatchedRequest) -> WatchTarget:
    """Find the page or folder that a request names. Raises DomainError if it is invalid or ambiguous."""
    item = request.item
    folder = request.folder
    circle = request.circle
    author = request.author
    if item is not None and folder is None and circle is None and author is None:
        return WatchTarget(find_item(db, item).record.item_id)
    if item is not None or (circle is not None and author is not None) or request == WatchedRequest():
        raise DomainError(ErrorCode.BAD_REQUEST, "name a page, or a folder of one team or person")

    def target_in(team: str | None, owner: AuthorId = view.me) -> WatchTarget:
        path = find_folder(shown_tree(db, view, team, owner=owner), folder or TOP)
        return WatchTarget(None, team or did_key(owner), path)

    if circle is not None:
        return target_in(find_circle(view, circle).id)
    if author is not None:
        return target_in(None, find_person(db, view, author))
    candidates = [target_in(circle_id) for circle_id in view.circles]
    candidates = [
        target for target in candidates if is_watched(db, target) or has_items(db, target, also_trashed=True)
    ]
    if len(candidates) > 1:
        names = " or ".join(sorted(audience_label(view, target.tree) for target in candidates))
        raise DomainError(ErrorCode.AMBIGUOUS, f"{len(candidates)} teams have this folder", f"name {names}")
    return candidates[0] if candidates else target_in(None)


def _find_watch_rows(db: sqlite3.Connection, target: WatchTarget) -> list[WatchedRow]:
    targets = {target} if target.item is None else set(page_targets(db, state_of(db, target.item)))
    return [row for row in watched_rows(db) if row.target in targets]


def _make_room_for_watch(db: sqlite3.Connection, view: PeopleView, now: int) -> None:
    """Make room for one more watch, if the user already has the maximum number.

    Room is made by removing the watches whose page or folder is missing. These watches are not removed
    sooner, because a missing page may still arrive. Raises DomainError if there is still no room.
    """
    if len(rows := watched_rows(db)) < MAX_WATCHED:
        return
    rows_with_missing_target = [row for row in rows if _describe_watch(db, view, row, now) is None]
    if len(rows) - len(rows_with_missing_target) >= MAX_WATCHED:
        problem = f"you already watch {MAX_WATCHED} pages and folders, the maximum"
        raise DomainError(ErrorCode.TOO_MANY, problem, "stop watching one, or watch their folder instead")
    for row in rows_with_missing_target:
        remove_watched(db, row.target.key)


def _watched_folder_above(
    db: sqlite3.Connection, view: PeopleView, state: ItemState, now: int
) -> Watched | None:
    return _describe_nearest_watched_folder(db, view, folder_targets(state, state.path or TOP, view.me), now)


def _describe_nearest_watched_folder(
    db: sqlite3.Connection, view: PeopleView, folders: list[WatchTarget], now: int
) -> Watched | None:
    """Describe the last of `folders` that the user watches, or return None."""
    nearest = next((folder for folder in reversed(folders) if is_watched(db, folder)), None)
    return None if nearest is None else _describe_watch(db, view, WatchedRow(nearest, 0), now)


def _describe_watch(db: sqlite3.Connection, view: PeopleView, row: WatchedRow, now: int) -> Watched | None:
    """Describe a watch; None if its page or folder is gone."""
    target = row.target
    if target.item is not None:
        state = state_of(db, current_item_id(db, target.item))
        is_gone = not state.heads or state.ended or is_hidden_trash(db, state.item)
        if is_gone or (state.circle is not None and state.circle not in view.circles):
            return None
        circle = state.circle and audience_label(view, state.circle)
        title = state.text_merge.title
        item = cid_text(state.item)
        return Watched(title, row.created_at, item, state.path or TOP, circle, trashed=state.is_trashed)
    is_circle = name_in(target.tree) is not None
    if is_circle and target.tree not in view.circles:
        return None
    if target.path != TOP and not has_items(db, target, also_trashed=True):
        return None
    is_trashed = target.path != TOP and not has_items(db, target)
    if is_circle:
        circle = audience_label(view, target.tree)
        folder = TreeReader(db, ItemFilter(audience=target.tree, now=now), None).folder(target.path)
        return Watched(
            folder.title or folder.name or circle,
            row.created_at,
            None,
            target.path,
            circle,
            trashed=is_trashed,
        )
    owner = parse_did_key(target.tree)
    folder = TreeReader(db, ItemFilter(now=now), owner).folder(target.path)
    name, is_claimed = view.name(owner)
    return Watched(
        folder.title or folder.name or view.label(owner),
        row.created_at,
        None,
        target.path,
        None,
        target.tree,
        name,
        is_trashed,
        is_claimed,
    )
