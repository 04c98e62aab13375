"""Moving of items between folders, and saving of folder titles and sort order.

Each change is published as a `place` record, which neither changes nor reveals an item's text.
"""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Mapping, Sequence
from dataclasses import field, replace
from functools import partial

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.places import KIND, Placement, placement_fields
from pkn_protocol.values import dataclass
from pknd.library.editing.placing import place_draft
from pknd.library.editing.ranks import Key
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.typed_folders import checked_folder
from pknd.library.versions.editors import may_edit
from pknd.social.circles.read_only import only_reads
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folder_settings import setting_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.rows import parts
from pknd.storage.store.store import Store

_AT_ONCE = 100
"""Number of records stored in one transaction."""
AHEAD = "its last change is dated ahead of this computer's clock; check the clocks, or try again later"


@dataclass(slots=True)
class Filing:
    """Unsaved changes to a folder tree: new folders for items, new sort order, and new folder titles.

    Each circle has a tree, and so has the user. `folders` is keyed by (tree id, folder path).
    """

    items: dict[Cid, Placement] = field(default_factory=dict)
    folders: dict[tuple[str, str], Placement] = field(default_factory=dict)

    def set_folder(self, tree: str, path: str, **settings: str | None) -> None:
        self.folders[tree, path] = replace(self.folders.get((tree, path), Placement(folder=path)), **settings)  # type: ignore[arg-type]

    def set_ranks(self, tree: str | None, parent: str, ranks: Mapping[Key, str]) -> None:
        for key, rank in ranks.items():
            if isinstance(key, bytes):
                self.items[key] = Placement(path=parent, rank=rank)
            elif tree is not None:
                self.set_folder(tree, key, rank=rank)


def obstacle(state: ItemState, view: PeopleView) -> str | None:
    """Say why the user cannot move an item; None if they can."""
    if state.circle is not None and state.circle not in view.circles:
        return "you are no longer in its team"
    if only_reads(view, state.circle):
        return "you are a reader in its team"
    if may_edit(state, view):
        return None
    return "only its author or an admin can move it" if state.circle else "only its author can move it"


def file_items(
    store: Store, publisher: Publisher, folders: Mapping[Cid, str], batch: bytes | None = None
) -> AsyncGenerator[Progress | UnmovedItem, None]:
    """Move items into folders, in the default sort order. `folders` maps each item's id to a folder path."""
    return place_items(
        store,
        publisher,
        {item: Placement(path=checked_folder(path), batch=batch) for item, path in folders.items()},
    )


async def place_items(
    store: Store, publisher: Publisher, places: Mapping[Cid, Placement]
) -> AsyncGenerator[Progress | UnmovedItem, None]:
    """Set each item's folder and rank (sort key). Yield progress, and each item that could not be moved."""

    def plan(db: sqlite3.Connection, items: Sequence[Cid]) -> list[UnsignedRecord]:
        states = (state_of(db, cid) for cid in items)
        return [
            place_draft(db, one, places[one.item]) for one in states if not obstacle(one, publisher.people)
        ]

    def unmoved(db: sqlite3.Connection, items: Sequence[Cid]) -> list[UnmovedItem]:
        return [
            UnmovedItem(cid_text(one.item), one.text_merge.title, obstacle(one, publisher.people) or AHEAD)
            for one in (state_of(db, cid) for cid in items)
            if (one.path, one.position.rank) != (places[one.item].path, places[one.item].rank)
        ]

    done = 0
    for some in parts(list(places), _AT_ONCE):
        await publisher.commit_plan(partial(plan, items=some))
        for one in await store.read(partial(unmoved, items=some)):
            yield one
        done += len(some)
        yield Progress(done, len(places), "folders")


async def set_folders(
    store: Store, publisher: Publisher, folders: Mapping[tuple[str, str], Placement]
) -> list[str]:
    """Save changed folder titles and ranks (sort keys). Return a warning for each folder that failed."""

    def plan(
        db: sqlite3.Connection, keys: Sequence[tuple[str, str]]
    ) -> dict[tuple[str, str], UnsignedRecord]:
        drafts = {}
        for tree, path in keys:
            now, new = setting_of(db, tree, path), folders[tree, path]
            title = None if new.title == now.title else new.title
            rank = None if new.rank == now.rank else new.rank
            if times := [time for one, time in ((title, now.titled), (rank, now.ranked)) if one is not None]:
                fields = placement_fields(Placement(folder=path, title=title, rank=rank))
                drafts[tree, path] = UnsignedRecord(
                    KIND, tree, extra=fields, after=max(times), preconditions=()
                )
        return drafts

    notes = []
    for some in parts(list(folders), _AT_ONCE):
        if drafts := await store.read(partial(plan, keys=some)):
            await publisher.commit(list(drafts.values()))
            for _, path in await store.read(partial(plan, keys=list(drafts))):
                notes.append(f'the folder "{path[1:]}" keeps its title or position: {AHEAD}')
    return notes
