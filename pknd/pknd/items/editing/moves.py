"""Planning of a move, which puts an item or a folder into another folder or at another position.

A move can also set the title of a folder.
"""

import sqlite3
from collections.abc import Sequence
from dataclasses import field

from pkn_protocol.control.collections import MoveRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.places import Placement
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.items.editing.filing import FolderChanges, reason_not_movable
from pknd.items.editing.ranks import EntryKey, compute_ranks
from pknd.items.publishing.section_names import check_new_folder
from pknd.items.publishing.typed_folders import (
    checked_folder,
    checked_optional_folder,
    find_folder,
    is_new_folder,
    shown_tree,
)
from pknd.items.references import find_item
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folders.folder_settings import OWN_TREE, folder_setting_of, split_path
from pknd.storage.store.records.folders.renamings import path_after, renamings_in
from pknd.storage.store.records.folders.trees import (
    Child,
    FolderEntry,
    TreeReader,
    sort_children,
    whole_tree_reader,
)
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import ItemFilter


@dataclass(slots=True)
class Move(FolderChanges):
    """Planned move of an item or a folder."""

    destination: str = TOP
    moved_items: set[Cid] = field(default_factory=set)
    """The items that change folder. A neighbour that only gets a new sort key is not among them."""
    notes: list[str] = field(default_factory=list)
    """Messages for the user about side effects of the move."""
    renamings: dict[str, Placement] = field(default_factory=dict)
    """The record that states the renaming, for each tree that the folder leaves with all its items."""


def plan_move(db: sqlite3.Connection, view: PeopleView, request: MoveRequest, now: int) -> Move:
    """Plan a move, or raise DomainError."""
    if (request.item is None) == (request.folder is None):
        raise _bad_request("give either a page or a folder")
    position_option_count = (request.before is not None) + (request.after is not None) + request.first
    if position_option_count > 1:
        raise _bad_request("give only one of before, after and first")
    if request.title is not None and request.folder is None:
        raise _bad_request("a move sets only the title of a folder", "edit it to change its title")
    if not position_option_count and request.to is None and request.title is None:
        raise _bad_request("give a folder, a position or a title")
    planner = _MovePlanner(db, view, request, now)
    if request.item is not None:
        planner.move_item(state_of(db, find_item(db, request.item).record.item_id))
    else:
        planner.move_folder(request.folder or TOP)
    return planner.move


def find_renamed_folder(db: sqlite3.Connection, reader: TreeReader, path: str) -> str | None:
    """Return the present path of a folder that was renamed, or None."""
    renamings = renamings_in(db, reader.tree, reader.has_items_in)
    # The path may have been used several times, and the last use counts.
    for start in reversed(range(len(renamings))):
        is_about_path = renamings[start].applied_to(path) != path
        if is_about_path and reader.has_items_in(new := path_after(renamings[start:], path)):
            return new
    return None


def no_such_folder_error(path: str, renamed: str | None = None) -> DomainError:
    if renamed is not None:
        problem = f'the folder "{path[1:]}" was renamed'
        return DomainError(ErrorCode.NO_SUCH_FOLDER, problem, f'its items are in "{renamed[1:] or TOP}" now')
    return DomainError(
        ErrorCode.NO_SUCH_FOLDER,
        f'there is no folder "{path[1:]}"',
        "check its name and team; it may have been renamed or moved to the trash",
    )


class _MovePlanner:
    """Builder of the `Move` for one request."""

    def __init__(self, db: sqlite3.Connection, view: PeopleView, request: MoveRequest, now: int) -> None:
        self._db = db
        self._view = view
        self._request = request
        self._now = now
        self._audience = None if request.circle is None else find_audience(view, request.circle)
        self._destination = checked_optional_folder(request.to)
        self._neighbour_entry_key: EntryKey | None = None
        self._neighbour_folder: str | None = None
        if (neighbour_ref := request.before if request.after is None else request.after) is not None:
            if neighbour_ref.endswith("/"):
                self._neighbour_entry_key = neighbour_ref
            else:
                self._neighbour_entry_key = item = find_item(db, neighbour_ref).record.item_id
                self._neighbour_folder = state_of(db, item).path or TOP
        self._is_position_requested = request.first or neighbour_ref is not None
        self.move = Move()

    def _find_typed_folders(self, tree: TreeReader) -> None:
        if self._destination is not None:
            self._destination = find_folder(tree, self._destination)
        if isinstance(self._neighbour_entry_key, str):
            self._neighbour_entry_key = find_folder(tree, self._neighbour_entry_key)
            self._neighbour_folder = split_path(self._neighbour_entry_key)[0]

    def move_item(self, state: ItemState) -> None:
        move = self.move
        old_folder = state.path or TOP
        tree = shown_tree(self._db, self._view, state.audience, self._now, state.owner)
        self._find_typed_folders(tree)
        move.destination = self._destination or self._neighbour_folder or old_folder
        if self._request.dry_run and is_new_folder(tree, move.destination):
            move.notes.append(f'the folder "{move.destination[1:]}" is new')
        # A bookmark or question enters the tree by a move, even by one to the top.
        if move.destination != old_folder or (state.path is None and state.kind in ("bookmark", "question")):
            check_new_folder(self._db, self._view, state.circle, move.destination, self._now)
            move.moved_items.add(state.item)
            move.items[state.item] = Placement(path=move.destination)
        if self._is_position_requested and (reason := reason_not_movable(state, self._view)):
            raise DomainError(ErrorCode.NOT_YOURS, f'"{state.text_merge.title}" stays: {reason}')
        if self._is_position_requested:
            self._plan_position(self._tree_reader_for_item(state), move.destination, state.item)

    def move_folder(self, typed: str) -> None:
        move = self.move
        tree_reader = self._tree_reader_for_audience(self._audience)
        old = find_folder(tree_reader, typed, by_title=False)
        if not tree_reader.has_items_in(old):
            raise no_such_folder_error(old, find_renamed_folder(self._db, tree_reader, old))
        parent, name = split_path(old)
        typed_destination = self._destination
        self._find_typed_folders(tree_reader)
        if typed_destination and self._destination == old != TOP:
            # The folder's own name is a new spelling of it.
            self._destination = checked_folder(f"{parent}/{split_path(typed_destination)[1]}")
        move.destination = new = self._destination or checked_folder(
            f"{self._neighbour_folder or parent}/{name}"
        )
        if new == TOP and (self._is_position_requested or self._request.title):
            raise _bad_request("the top of a tree has no title and no position", "name a folder, such as hr/")
        if self._destination is None and new != old and _is_below(new, old):
            raise _bad_request("a folder cannot stand beside its own contents")
        if new not in (old, TOP) and tree_reader.has_items_in(new):
            if self._destination is None:
                raise _bad_request(f'a folder "{new[1:]}" exists already', "rename one of them first")
            self._check_merge(new)
        if new == TOP != old:
            for subfolder in tree_reader.folders(old):
                if tree_reader.has_items_in(target := subfolder.path.removeprefix(old)) and target != old:
                    self._check_merge(target)
        if new != old:
            self._rename_folder(tree_reader, old, new)
        if self._is_position_requested:
            self._plan_position(tree_reader, split_path(new)[0], new, old)
        if self._request.title is not None and new != TOP:
            tree = tree_reader.tree or OWN_TREE
            move.set_folder(tree, new, title=_checked_title(self._request.title))
        if new == old and tree_reader.tree == OWN_TREE and not self._request.mine:
            self._warn_of_team_folders(old)

    def _check_merge(self, path: str) -> None:
        problem = f'the folder "{path[1:]}" exists already, and would get the contents of both for good'
        if self._request.dry_run:
            self.move.notes.append(problem)
        elif not self._request.merge:
            raise DomainError(ErrorCode.UNCONFIRMED, problem, NextStep(Step.CONFIRM))

    def _rename_folder(self, reader: TreeReader, old: str, new: str) -> None:
        """Plan to rename the folder `old` to `new` by moving all its items, keeping their order.

        The folder keeps its title and position. That applies to the user's own folder tree, and to the tree
        of each circle that has items in the folder.
        """
        move = self.move
        moved_folders = set[tuple[str, str]]()
        staying_folders = set[str]()

        def renamed(path: str) -> str:
            return checked_folder(f"{new}/{path.removeprefix(old)}")

        for state in (state_of(self._db, item) for item in reader.items_below(old)):
            path = state.path or TOP
            folders = [folder for folder in trail(path) if folder != TOP and _is_below(folder, old)]
            is_item_unmovable = reason_not_movable(state, self._view) is not None
            depth = len(trail(path)) - len(trail(old))
            if not (is_item_unmovable and state.is_trashed):
                move.items[state.item] = Placement(path=renamed(path), rank=state.position.rank, below=depth)
            if not state.is_trashed:
                move.moved_items.add(state.item)
            if is_item_unmovable:
                staying_folders.update(folders)
                continue
            trees = (state.circle, OWN_TREE if state.creator == self._view.me else None)
            moved_folders.update((tree, folder) for tree in trees if tree is not None for folder in folders)
        for tree, path in moved_folders:
            check_new_folder(self._db, self._view, tree, renamed(path), self._now)
        emptied_folders = {
            (tree, path)
            for tree, path in moved_folders
            if path not in staying_folders
            and move.items.keys() >= set(self._make_whole_tree_reader(tree).items_below(path))
        }
        for tree in {tree for tree, path in moved_folders if path == old}:
            if self._leaves_tree(tree, old):
                move.renamings[tree] = Placement(folder=old, renamed=new)
        for tree, path in emptied_folders:
            # A later folder of this name is another one.
            move.set_folder(tree, path, title="")
        for tree, path in moved_folders:
            if (target := renamed(path)) == TOP:
                continue
            setting = folder_setting_of(self._db, tree, path)
            target_setting = folder_setting_of(self._db, tree, target)
            if (tree, target) not in emptied_folders and self._make_whole_tree_reader(tree).has_items_in(
                target
            ):
                move.set_folder(
                    tree,
                    target,
                    title=target_setting.title or setting.title,
                    rank=target_setting.rank or setting.rank,
                )
            else:
                move.set_folder(tree, target, title=setting.title, rank=setting.rank)

    def _leaves_tree(self, tree: str, folder: str) -> bool:
        """Tell whether all items of a folder move. In the user's own tree, those of teams do not count."""
        states = (state_of(self._db, item) for item in self._make_whole_tree_reader(tree).items_below(folder))
        listed = [state for state in states if (state.circle or OWN_TREE) == tree and not state.is_trashed]
        return bool(listed) and all(
            state.item in self.move.items and not reason_not_movable(state, self._view) for state in listed
        )

    def _plan_position(
        self, reader: TreeReader, parent: str, moved: EntryKey, former: EntryKey | None = None
    ) -> None:
        """Plan where `moved` sorts in the folder `parent`: first, or beside the entry that the user named.

        `moved` is an item id or a folder path. If `moved` is a folder, `former` is its path before the move.
        """
        children = reader.children(parent)
        neighbour = self._neighbour_entry_key
        front_page = next(
            (child.key for child in children if isinstance(child, FolderEntry) and child.is_front), None
        )
        if moved == front_page:
            raise _bad_request("the front page always comes first in its folder")
        if neighbour is not None and neighbour in (moved, former):
            raise _bad_request("it cannot stand beside itself", "name another page or folder")
        order: list[EntryKey] = [
            child.key for child in children if child.key not in (front_page, moved, former)
        ]
        index = 0
        if neighbour is not None and neighbour != front_page:
            if neighbour not in order:
                folder_label = f'the folder "{parent[1:]}"' if parent != TOP else "the top folder"
                raise _bad_request(f"the neighbour is not in {folder_label}", "check its name and team")
            index = order.index(neighbour) + (self._request.after is not None)
        order.insert(index, moved)

        self._assign_ranks(reader, parent, children, order, moved)

    def _assign_ranks(
        self,
        reader: TreeReader,
        parent: str,
        children: Sequence[Child],
        order: Sequence[EntryKey],
        moved: EntryKey,
    ) -> None:
        neighbour = self._neighbour_entry_key
        view = self._view

        def is_shared(key: EntryKey) -> bool:
            """Tell whether `key` is a circle's item that is being sorted in the user's own folder tree.

            Such an item has only one sort key, so a change also reorders the circle's tree.
            """
            if isinstance(key, str) or reader.tree != OWN_TREE:
                return False
            return state_of(self._db, key).circle is not None

        def may_rank(key: EntryKey) -> bool:
            if isinstance(key, str):
                return reader.tree is not None
            is_in_scope = key in (moved, neighbour) or not is_shared(key)
            return is_in_scope and reason_not_movable(state_of(self._db, key), view) is None

        ranks: dict[EntryKey, str | None] = {child.key: child.rank for child in children}
        if (changed_ranks := compute_ranks(order, ranks | {moved: None}, {moved}, may_rank)) is None:
            raise DomainError(
                ErrorCode.NOT_YOURS,
                "this position needs a change to a neighbour that you cannot move",
                "choose another position, or ask the neighbour's author or an admin",
            )
        earlier_unranked_keys = [
            key for key in order[: order.index(moved)] if not (ranks[key] or key in changed_ranks)
        ]
        if self._request.after is not None and neighbour in earlier_unranked_keys:
            self._use_default_order(parent, children, order, moved)
            return
        if earlier_unranked_keys:
            self.move.notes.append("other people's and teams' pages without a position now come after it")
        if any(map(is_shared, changed_ranks)):
            self.move.notes.append("this changed the order in a team's tree too")
        self.move.set_ranks(reader.tree, parent, changed_ranks)

    def _use_default_order(
        self, parent: str, children: Sequence[Child], order: Sequence[EntryKey], moved: EntryKey
    ) -> None:
        """Clear the sort key of `moved`, so that the default order puts it after the chosen neighbour.

        This is needed if the neighbour has no sort key, and the user may not give the neighbour one. Entries
        without a sort key come last, in the default order.

        Raises DomainError if the default order differs from the wanted `order`.
        """
        other_keys = set(order) - {moved}
        other_children = [child for child in children if child.key in other_keys]
        if not isinstance(moved, str):
            entry_without_rank = FolderEntry(
                moved, state_of(self._db, moved).text_merge.title, "", None, 0, self._view.me, None, False
            )
            if [child.key for child in sort_children([*other_children, entry_without_rank])] == order:
                self.move.items[moved] = Placement(path=parent)
                return
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "the neighbour has no position yet, so it is sorted last, and you cannot give it one",
            "choose an earlier position, or ask its author or an admin to move it once",
        )

    def _warn_of_team_folders(self, path: str) -> None:
        """If a circle also has a folder at `path`, warn that the move changed only the user's own folder."""
        circles = (
            circle
            for circle in self._view.circles
            if self._tree_reader_for_audience(circle).has_items_in(path)
        )
        if names := sorted(audience_label(self._view, circle) for circle in circles):
            self.move.notes.append(
                f"this changed your own tree, not the folder in the team {', '.join(names)}"
            )

    def _tree_reader_for_item(self, state: ItemState) -> TreeReader:
        """Choose the folder tree in which to reorder an item, and return a `TreeReader` for that tree.

        By default, a circle's item is reordered in the circle's tree. The exception is an item that the user
        created and now puts beside an entry from outside the circle. That item is reordered in the user's own
        tree.
        """
        neighbour = self._neighbour_entry_key
        if self._audience is not None:
            return self._tree_reader_for_audience(self._audience)
        if state.circle is not None and not self._request.mine:
            reader = self._tree_reader_for_audience(state.circle)
            if (
                neighbour is None
                or state.creator != self._view.me
                or (
                    reader.has_items_in(neighbour)
                    if isinstance(neighbour, str)
                    else state_of(self._db, neighbour).circle == state.circle
                )
            ):
                return reader
        return self._tree_reader_for_audience(None, state.creator)

    def _make_whole_tree_reader(self, tree: str) -> TreeReader:
        return whole_tree_reader(self._db, tree, self._view.me, self._now)

    def _tree_reader_for_audience(self, audience: str | None, owner: AuthorId | None = None) -> TreeReader:
        owner = None if audience in self._view.circles else owner or self._view.me
        excluded_circles = self._view.circles if self._request.mine and owner == self._view.me else ()
        return TreeReader(self._db, ItemFilter(audience=audience, now=self._now), owner, excluded_circles)


def _is_below(path: str, folder: str) -> bool:
    return folder in trail(path)


def _checked_title(raw_title: str) -> str:
    title = " ".join(raw_title.split())
    if len(title.encode(errors="replace")) > TITLE_BYTES:
        raise _bad_request("the folder's title is too long", "shorten it")
    return title


def _bad_request(problem: str, step: str = "") -> DomainError:
    return DomainError(ErrorCode.BAD_REQUEST, problem, step)
