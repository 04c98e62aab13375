"""Planning of a move, which gives an item or a folder a new parent folder, position or folder title."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import field

from pkn_protocol.control.collections import MoveRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.places import Placement
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.library.editing.filing import Filing, obstacle
from pknd.library.editing.ranks import Key, new_ranks
from pknd.library.publishing.typed_folders import checked_folder, given_folder
from pknd.library.references import find_item
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folder_settings import OWN_TREE, setting_of, split_path
from pknd.storage.store.records.lookup import Filter
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.trees import Child, Entry, TreeReader, in_order, whole_tree


@dataclass(slots=True)
class Move(Filing):
    """Planned move of an item or a folder. The `moving` items change folder, the others only their rank."""

    to: str = TOP
    moving: set[Cid] = field(default_factory=set)
    notes: list[str] = field(default_factory=list)


def plan_move(db: sqlite3.Connection, view: PeopleView, request: MoveRequest, now: int) -> Move:
    """Plan a move, or raise DomainError."""
    if (request.item is None) == (request.folder is None):
        raise _wrong("give either a page or a folder")
    positions = (request.before is not None) + (request.after is not None) + request.first
    if positions > 1:
        raise _wrong("give only one of before, after and first")
    if request.title is not None and request.folder is None:
        raise _wrong("a move sets only the title of a folder", "edit it to change its title")
    if not positions and request.to is None and request.title is None:
        raise _wrong("give a folder, a position or a title")
    planner = _Planner(db, view, request, now)
    if request.item is not None:
        planner.move_item(state_of(db, find_item(db, request.item).record.item_id))
    else:
        planner.move_folder(checked_folder(request.folder or TOP))
    return planner.move


def no_folder(path: str) -> DomainError:
    return DomainError(
        ErrorCode.NO_SUCH_FOLDER,
        f'nothing is in a folder "{path[1:]}" of this collection',
        "check its name and team; it may have been renamed or moved to the trash",
    )


class _Planner:
    def __init__(self, db: sqlite3.Connection, view: PeopleView, request: MoveRequest, now: int) -> None:
        self._db, self._view, self._request, self._now = db, view, request, now
        self._audience = None if request.circle is None else find_audience(view, request.circle)
        self._to = given_folder(request.to)
        self._neighbour: Key | None = None
        self._neighbours_folder: str | None = None
        if (named := request.before if request.after is None else request.after) is not None:
            if named.endswith("/"):
                self._neighbour = path = checked_folder(named)
                self._neighbours_folder = split_path(path)[0]
            else:
                self._neighbour = item = find_item(db, named).record.item_id
                self._neighbours_folder = state_of(db, item).path or TOP
        self._has_position = request.first or named is not None
        self.move = Move()

    def move_item(self, state: ItemState) -> None:
        move, old = self.move, state.path or TOP
        move.to = self._to or self._neighbours_folder or old
        # A bookmark or question enters the tree by a move, even by one to the top.
        if move.to != old or (state.path is None and state.kind in ("bookmark", "question")):
            move.moving.add(state.item)
            move.items[state.item] = Placement(path=move.to)
        if self._has_position and (reason := obstacle(state, self._view)):
            raise DomainError(ErrorCode.NOT_YOURS, f'"{state.text_merge.title}" stays: {reason}')
        if self._has_position:
            self._position(self._reader_for(state), move.to, state.item)

    def move_folder(self, old: str) -> None:
        move, reader = self.move, self._reader(self._audience)
        if not reader.has(old):
            raise no_folder(old)
        parent, name = split_path(old)
        move.to = new = self._to or checked_folder(f"{self._neighbours_folder or parent}/{name}")
        if new == TOP and (self._has_position or self._request.title):
            raise _wrong("the top of a tree has no title and no position", "name a folder, such as hr/")
        if self._to is None and new != old and _is_below(new, old):
            raise _wrong("a folder cannot stand beside its own contents")
        if new not in (old, TOP) and reader.has(new):
            if self._to is None:
                raise _wrong(f'a folder "{new[1:]}" exists already', "rename one of them first")
            move.notes.append(f'the folder "{new[1:]}" existed already, and now has the contents of both')
        if new != old:
            self._rename(reader, old, new)
        if self._has_position:
            self._position(reader, split_path(new)[0], new, old)
        if self._request.title is not None and new != TOP:
            move.set_folder(reader.tree or OWN_TREE, new, title=_checked_title(self._request.title))
        if new == old and reader.tree == OWN_TREE and not self._request.mine:
            self._note_circles(old)

    def _rename(self, reader: TreeReader, old: str, new: str) -> None:
        """Plan to rename the folder `old` to `new` by moving all its items, keeping their order.

        The folder keeps its title and position, in the user's folder tree and in each affected circle's.
        """
        move, carried, staying = self.move, set[tuple[str, str]](), set[str]()

        def renamed(path: str) -> str:
            return checked_folder(f"{new}/{path.removeprefix(old)}")

        for state in (state_of(self._db, item) for item in reader.items_below(old)):
            path = state.path or TOP
            folders = [one for one in trail(path) if one != TOP and _is_below(one, old)]
            is_stuck = obstacle(state, self._view) is not None
            below = len(trail(path)) - len(trail(old))
            if not (is_stuck and state.is_trashed):
                move.items[state.item] = Placement(path=renamed(path), rank=state.position.rank, below=below)
            if not state.is_trashed:
                move.moving.add(state.item)
            if is_stuck:
                staying.update(folders)
                continue
            trees = (state.circle, OWN_TREE if state.creator == self._view.me else None)
            carried.update((tree, one) for tree in trees if tree is not None for one in folders)
        vacated = {
            (tree, path)
            for tree, path in carried
            if path not in staying and move.items.keys() >= set(self._reader_of(tree).items_below(path))
        }
        for tree, path in vacated:
            # A later folder of this name is another one.
            move.set_folder(tree, path, title="")
        for tree, path in carried:
            if (target := renamed(path)) == TOP:
                continue
            setting, there = setting_of(self._db, tree, path), setting_of(self._db, tree, target)
            if (tree, target) not in vacated and self._reader_of(tree).has(target):
                move.set_folder(
                    tree, target, title=there.title or setting.title, rank=there.rank or setting.rank
                )
            else:
                move.set_folder(tree, target, title=setting.title, rank=setting.rank)

    def _position(self, reader: TreeReader, parent: str, moved: Key, former: Key | None = None) -> None:
        """Plan where `moved` sorts in the folder `parent`: first, or beside the entry that the user named.

        `moved` is an item id or a folder path. `former` is that folder's path before the move.
        """
        children, neighbour = reader.children(parent), self._neighbour
        front = next((one.key for one in children if isinstance(one, Entry) and one.is_front), None)
        if moved == front:
            raise _wrong("the front page always comes first in its folder")
        if neighbour is not None and neighbour in (moved, former):
            raise _wrong("it cannot stand beside itself", "name another page or folder")
        order: list[Key] = [one.key for one in children if one.key not in (front, moved, former)]
        at = 0
        if neighbour is not None and neighbour != front:
            if neighbour not in order:
                where = f'the folder "{parent[1:]}"' if parent != TOP else "the top folder"
                raise _wrong(f"the neighbour is not in {where} of this collection", "check its name and team")
            at = order.index(neighbour) + (self._request.after is not None)
        order.insert(at, moved)

        self._rank(reader, parent, children, order, moved)

    def _rank(
        self, reader: TreeReader, parent: str, children: Sequence[Child], order: Sequence[Key], moved: Key
    ) -> None:
        neighbour, view = self._neighbour, self._view

        def is_shared(key: Key) -> bool:
            """Tell whether `key` is a circle's item in the user's own tree. Both trees share its sort key."""
            if isinstance(key, str) or reader.tree != OWN_TREE:
                return False
            return state_of(self._db, key).circle is not None

        def may_rank(key: Key) -> bool:
            if isinstance(key, str):
                return reader.tree is not None
            is_meant = key in (moved, neighbour) or not is_shared(key)
            return is_meant and obstacle(state_of(self._db, key), view) is None

        ranks: dict[Key, str | None] = {one.key: one.rank for one in children}
        if (found := new_ranks(order, ranks | {moved: None}, {moved}, may_rank)) is None:
            raise DomainError(
                ErrorCode.NOT_YOURS,
                "this position needs a change to a neighbour that you cannot move",
                "choose another position, or ask the neighbour's author or an admin",
            )
        overtaken = [key for key in order[: order.index(moved)] if not (ranks[key] or key in found)]
        if self._request.after is not None and neighbour in overtaken:
            self._follow_by_name(parent, children, order, moved)
            return
        if overtaken:
            self.move.notes.append("other people's and teams' pages without a position now come after it")
        if any(map(is_shared, found)):
            self.move.notes.append("this changed the order in a team's tree too")
        self.move.set_ranks(reader.tree, parent, found)

    def _follow_by_name(
        self, parent: str, children: Sequence[Child], order: Sequence[Key], moved: Key
    ) -> None:
        """Clear the sort key of `moved`, so that the default order puts it after the entry the user named.

        This is for an entry that has no sort key and that the user may not move. Such entries sort last.
        Raises DomainError if the default order differs from the wanted `order`.
        """
        listed = set(order) - {moved}
        others = [one for one in children if one.key in listed]
        if not isinstance(moved, str):
            unranked = Entry(
                moved, state_of(self._db, moved).text_merge.title, "", None, 0, self._view.me, None, False
            )
            if [one.key for one in in_order([*others, unranked])] == order:
                self.move.items[moved] = Placement(path=parent)
                return
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "the neighbour has no position yet, so it is sorted last, and you cannot give it one",
            "choose an earlier position, or ask its author or an admin to move it once",
        )

    def _note_circles(self, path: str) -> None:
        """Warn that only the user's own folder changed, if a circle also has a folder at `path`."""
        circles = (one for one in self._view.circles if self._reader(one).has(path))
        if names := sorted(audience_label(self._view, one) for one in circles):
            self.move.notes.append(
                f"this changed your own tree, not the folder in the team {', '.join(names)}"
            )

    def _reader_for(self, state: ItemState) -> TreeReader:
        """Choose the folder tree in which to reorder an item: a circle's tree or a person's.

        A circle's item defaults to the circle's, unless the user puts their own item beside one outside it.
        """
        neighbour = self._neighbour
        if self._audience is not None:
            return self._reader(self._audience)
        if state.circle is not None and not self._request.mine:
            reader = self._reader(state.circle)
            if (
                neighbour is None
                or state.creator != self._view.me
                or (
                    reader.has(neighbour)
                    if isinstance(neighbour, str)
                    else state_of(self._db, neighbour).circle == state.circle
                )
            ):
                return reader
        return self._reader(None, state.creator)

    def _reader_of(self, tree: str) -> TreeReader:
        return whole_tree(self._db, tree, self._view.me, self._now)

    def _reader(self, audience: str | None, owner: AuthorId | None = None) -> TreeReader:
        owner = None if audience in self._view.circles else owner or self._view.me
        without = self._view.circles if self._request.mine and owner == self._view.me else ()
        return TreeReader(self._db, Filter(audience=audience, now=self._now), owner, without)


def _is_below(path: str, folder: str) -> bool:
    return folder in trail(path)


def _checked_title(typed: str) -> str:
    title = " ".join(typed.split())
    if len(title.encode(errors="replace")) > TITLE_BYTES:
        raise _wrong(f"a folder's title has at most {TITLE_BYTES} bytes", "shorten it")
    return title


def _wrong(problem: str, step: str = "") -> DomainError:
    return DomainError(ErrorCode.BAD_REQUEST, problem, step)
