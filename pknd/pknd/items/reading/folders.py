"""Operations on whole folders: creating a folder, moving it to the trash, and restoring it.

A folder exists only while it holds an item. So creating a folder publishes an empty front page (the folder's
index page) in it. A trashed folder is a set of items that were trashed together, and so share a batch id
(SPEC, Pages, Batches).
"""

import os
import sqlite3
from collections.abc import AsyncGenerator, Container, Mapping, Sequence
from functools import partial
from itertools import batched
from typing import NamedTuple

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.batches import BATCH_BYTES
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.paths import TOP, UNFIT, names_in
from pkn_protocol.records.places import Placement
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.deleting.plans import has_own_trash
from pknd.items.editing.filing import CLOCK_AHEAD_REASON, reason_not_movable, save_folder_settings
from pknd.items.editing.moves import no_such_folder_error
from pknd.items.editing.placing import draft_placement
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.section_names import check_folder_label
from pknd.items.publishing.typed_folders import checked_folder, find_folder
from pknd.items.publishing.version_drafts import UnsignedVersion, usual_kind
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.reading.shelf import PINS_FOLDER, TEMPLATES_FOLDER
from pknd.items.reading.trash import find_trash, trash_condition, trashed_folder_of, who_trashed
from pknd.items.reading.trash_days import expiry_of
from pknd.items.remarks.note_warnings import warn_of_sent_copies
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import audience_label, find_circle
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.records.discussion.sign_offs import sign_offs_on
from pknd.storage.store.records.folders.folder_settings import OWN_TREE, folder_setting_of
from pknd.storage.store.records.folders.trees import TreeReader
from pknd.storage.store.records.items.links import LINKS_TO_ITEM
from pknd.storage.store.records.items.places import BLANK_FRONT_NAME, is_blank_front_page
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import ItemFilter
from pknd.storage.store.records.visibility import visible_sql
from pknd.storage.store.sources.source_files import sources_of

MAX_FOLDER_NAME_CHARS = 100
"""Maximum length of a new folder's name.

The name becomes an item's title, so it must fit a title's byte limit in any writing system.
"""
_RECORDS_PER_COMMIT = 100
"""Number of records stored in one transaction."""
_MAX_LISTED_ITEMS = 100


class TrashPlan(NamedTuple):
    """Plan for moving a folder to the trash: the items that are trashed with it, and those that stay.

    All counts refer to the items in `to_trash`.
    """

    path: str
    to_trash: list[ItemState]
    staying: list[UnmovedItem]
    linking_titles: list[str]
    """The titles of the remaining pages that link to an item in `to_trash`."""
    pages: int
    files: int
    with_sign_offs: int
    """The number of items with sign-offs, such as "I have read this" signatures."""
    pins_and_templates: int
    from_disk: int
    """The number of items whose source file still exists on disk."""
    shared: int
    """The number of shared items that go into the user's own trash. Their readers lose them."""
    sent_copies: list[str]
    """A warning for each copy of these items that went with an answer."""


class TrashedFolder(NamedTuple):
    """Summary of a folder in the trash."""

    key: str
    """The id by which `Folders.find_trashed` finds this folder."""
    circle: str | None
    path: str
    label: str
    pages: int
    files: int
    first_items: list[tuple[str, str]]
    """The id and title of each of the folder's first pages and files."""
    trashed: int
    """The time at which the folder was moved to the trash."""
    trashed_by: Contributor | None
    is_in_own_trash: bool
    """What the user trashed with 0.14.0 is not. It stays, and keeps its readers."""
    erased_after: int | None


class Folders:
    """Service that creates, trashes and restores folders.

    `create` and `plan_trash` work on the folder tree of `circle`, or on the user's own tree if `circle` is
    None.
    """

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    async def create(self, circle: str | None, parent: str, name: str) -> str:
        """Make a folder, and return its path."""
        tree = self._writable_tree(circle)
        name = " ".join(name.split())
        parent = checked_folder(parent)
        if not name.strip(".") or len(name) > MAX_FOLDER_NAME_CHARS:
            raise DomainError(
                ErrorCode.BAD_REQUEST, f"a folder needs a name of up to {MAX_FOLDER_NAME_CHARS} letters"
            )
        path = checked_folder(f"{parent}/{UNFIT.sub('-', name).replace('/', '-')}")
        for sibling in await self._env.store.read(lambda db: self._tree_reader(db, tree).folders(parent)):
            if sibling.path.casefold() == path.casefold() or sibling.label.casefold() == name.casefold():
                message = f"the folder “{sibling.label}” has this name already"
                raise DomainError(ErrorCode.CONFLICT, message, "choose another one")
        if parent == TOP:
            check_folder_label(self._publisher.people, tree, name)
        kind = usual_kind(Kind.NOTE, tree)
        front_page = ParsedContent(
            kind, name, "text/markdown", text="\n", data=b"\n", size=1, name=BLANK_FRONT_NAME
        )
        await self._publisher.publish([UnsignedVersion(front_page, tree).with_fields(path=path)])
        # An earlier folder at this path may have left its title.
        await save_folder_settings(
            self._env.store, self._publisher, {(tree, path): Placement(folder=path, title="")}
        )
        return path

    async def plan_trash(self, circle: str | None, folder: str) -> TrashPlan:
        tree = self._writable_tree(circle)
        path = await self._env.store.read(
            lambda db: find_folder(self._tree_reader(db, tree), folder, by_title=False)
        )
        if path == TOP:
            raise DomainError(ErrorCode.BAD_REQUEST, "only a folder can go into the trash", "open one first")
        return await self._env.store.read(partial(self._read_trash_plan, tree=tree, path=path))

    def draft_trashing(self, plan: TrashPlan) -> dict[Cid, Placement]:
        """Make the placements that move the items of a plan to the trash, as one batch."""
        batch = self._env.random_bytes(BATCH_BYTES)
        depth = len(names_in(plan.path))
        return {
            state.item: Placement(state.heads, below=len(names_in(state.path or TOP)) - depth, batch=batch)
            for state in plan.to_trash
        }

    async def list_trashed(self, circle: str | None) -> list[TrashedFolder]:
        """List the trashed folders of a circle, or of all trees if `circle` is None, the latest first."""
        circles = find_trash(self._publisher.people, circle)
        return await self._env.store.read(
            lambda db: [
                self._describe_trashed_folder(db, key, items)
                for key, items in self._trashed_batches(db, circles).items()
            ]
        )

    async def find_trashed(self, key: str) -> tuple[TrashedFolder, list[Cid]]:
        """Find a trashed folder that the user may restore. Return its summary and its items' ids."""

        def read_trashed_folder(db: sqlite3.Connection) -> tuple[TrashedFolder, list[Cid]]:
            if (items := self._trashed_batches(db, ()).get(key)) is None:
                raise DomainError(ErrorCode.NO_SUCH_FOLDER, "this folder is no longer in the trash")
            check_writer(self._publisher.people, state_of(db, items[0]).circle)
            return self._describe_trashed_folder(db, key, items), items

        return await self._env.store.read(read_trashed_folder)

    async def write_placements(
        self, placements: Mapping[Cid, Placement]
    ) -> AsyncGenerator[Progress | UnmovedItem]:
        """Trash or restore items. Yield progress, and each item that could not be moved."""

        def draft_placements(db: sqlite3.Connection, items: Sequence[Cid]) -> list[UnsignedRecord]:
            states = (state_of(db, item) for item in items)
            placeable = (state for state in states if state.heads or state.is_hidden_from_readers)
            return [draft_placement(db, state, placements[state.item]) for state in placeable]

        def find_unmoved(db: sqlite3.Connection, items: Sequence[Cid]) -> list[UnmovedItem]:
            return [
                _to_unmoved_item(
                    state,
                    "it has just changed"
                    if state.trash.heads == placements[state.item].trash
                    else CLOCK_AHEAD_REASON,
                )
                for state in (state_of(db, item) for item in items)
                if state.heads and state.is_trashed != bool(placements[state.item].trash)
            ]

        store = self._env.store
        publisher = self._publisher
        for number, items in enumerate(batched(placements, _RECORDS_PER_COMMIT)):
            yield Progress(number * _RECORDS_PER_COMMIT, len(placements))
            await publisher.commit_plan(partial(draft_placements, items=items))
            for unmoved_item in await store.read(partial(find_unmoved, items=items)):
                yield unmoved_item

    def _read_trash_plan(self, db: sqlite3.Connection, tree: str, path: str) -> TrashPlan:
        to_trash = dict[Cid, ItemState]()
        staying = list[UnmovedItem]()
        for state in (state_of(db, item) for item in self._tree_reader(db, tree).items_below(path)):
            if state.is_trashed:
                continue
            if reason := reason_not_movable(state, self._publisher.people):
                staying.append(_to_unmoved_item(state, reason))
            else:
                to_trash[state.item] = state
        if not (to_trash or staying):
            raise no_such_folder_error(path)
        linking_titles: dict[Cid, str] = {}
        for state in list(to_trash.values()):
            pages = _linking_page_titles(db, state.item, to_trash)
            # Attached pictures are no part of the tree. One that was added by itself may be shown as well.
            if (
                pages
                and db.execute(
                    "SELECT 1 FROM item_state WHERE item = ? AND picture", (state.item,)
                ).fetchone()
            ):
                staying.append(
                    _to_unmoved_item(to_trash.pop(state.item), f"“{min(pages.values())}” shows it")
                )
            else:
                linking_titles |= pages
        return TrashPlan(
            path,
            list(to_trash.values()),
            staying,
            sorted(linking_titles.values()),
            pages=sum(
                state.kind != "file" and not is_blank_front_page(db, state.item)
                for state in to_trash.values()
            ),
            files=sum(state.kind == "file" for state in to_trash.values()),
            with_sign_offs=sum(bool(sign_offs_on(db, item)) for item in to_trash),
            pins_and_templates=sum(
                any(
                    folder_setting_of(db, tree, f"{marker_folder}/{cid_text(item)}").title
                    for marker_folder in (PINS_FOLDER, TEMPLATES_FOLDER)
                )
                for item in to_trash
            ),
            from_disk=sum(
                any(os.path.lexists(source.path) for source in sources_of(db, item)) for item in to_trash
            ),
            shared=sum(
                has_own_trash(db, version)
                for item, state in to_trash.items()
                if state.audience != PRIVATE and (version := current_version(db, item))
            ),
            sent_copies=[
                warning
                for item in to_trash
                for warning in warn_of_sent_copies(db, self._publisher.people, item)
            ],
        )

    def _trashed_batches(self, db: sqlite3.Connection, circles: Sequence[str]) -> dict[str, list[Cid]]:
        condition, values = trash_condition(db, self._publisher.people, circles)
        query = f"SELECT circle, batch, item FROM item_state WHERE {condition} AND batch NOT NULL"  # noqa: S608
        batches: dict[str, list[Cid]] = {}
        for tree, batch, item in db.execute(f"{query} ORDER BY trashed DESC", values):
            batches.setdefault(f"{batch[:BATCH_BYTES].hex()}{tree or ''}", []).append(item)
        return batches

    def _describe_trashed_folder(
        self, db: sqlite3.Connection, key: str, items: Sequence[Cid]
    ) -> TrashedFolder:
        view = self._publisher.people
        first = state_of(db, items[-1])
        contents = [item for item in reversed(items) if not is_blank_front_page(db, item)]
        is_file_query = (
            "SELECT kind = 'file' FROM record WHERE rowid = (SELECT record FROM item_state WHERE item = ?)"
        )
        files = sum(db.execute(is_file_query, (item,)).fetchone()[0] for item in contents)
        folder = trashed_folder_of(db, first)
        return TrashedFolder(
            key,
            first.circle and audience_label(view, first.circle),
            folder.path,
            folder.label,
            len(contents) - files,
            files,
            [(cid_text(item), state_of(db, item).text_merge.title) for item in contents[:_MAX_LISTED_ITEMS]],
            first.trash.time,
            who_trashed(first, view),
            first.is_in_own_trash,
            expiry_of(db, first),
        )

    def _writable_tree(self, circle: str | None) -> str:
        tree = OWN_TREE if circle is None else find_circle(self._publisher.people, circle).id
        check_writer(self._publisher.people, tree)
        return tree

    def _tree_reader(self, db: sqlite3.Connection, tree: str) -> TreeReader:
        view = self._publisher.people
        now = self._env.now()
        if tree == OWN_TREE:
            return TreeReader(db, ItemFilter(now=now), view.me, view.circles)
        return TreeReader(db, ItemFilter(audience=tree, now=now), None)


def _to_unmoved_item(state: ItemState, reason: str) -> UnmovedItem:
    return UnmovedItem(cid_text(state.item), state.text_merge.title, reason)


def _linking_page_titles(db: sqlite3.Connection, item: Cid, to_trash: Container[Cid]) -> dict[Cid, str]:
    """Find the pages outside `to_trash` that link to an item. Return their titles by page id."""
    query = f"SELECT item FROM record NOT INDEXED WHERE {LINKS_TO_ITEM} AND {visible_sql()}"  # noqa: S608
    pages = (state_of(db, page) for (page,) in db.execute(query, (item,)).fetchall() if page not in to_trash)
    return {state.item: state.text_merge.title for state in pages if state.heads and not state.is_attached}
