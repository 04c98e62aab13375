"""What has gone into the user's own trash with an item: its attachments, and its earlier ids."""

import sqlite3
from collections.abc import Iterator
from itertools import takewhile
from typing import NamedTuple

from pkn_protocol.pages.state import ItemState, Trash
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.places import read_placement
from pknd.items.publishing.attachments import trashed_attachments
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.records.items.audience_changes import earlier_items, retractions_of
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_record


class TrashedParts(NamedTuple):
    """The parts that return with an item."""

    same: list[ItemState]
    """Those that return as they were."""
    copied: list[ItemState]
    """The files whose former readers refuse them, or are not the item's. Its readers get copies."""


def trashed_parts(db: sqlite3.Connection, state: ItemState) -> list[ItemState]:
    """List the parts that are in the trash with an item. A team's trash takes none."""
    if not state.is_in_own_trash:
        return []
    files = trashed_attachments(db, [state.item])
    earlier = (state_of(db, old) for later in (state, *files) for old in earlier_items(db, later.item))
    return [*files, *(old for old in earlier if old.trash.kind is Trash.HIDDEN and not old.heads)]


def parts_to_restore(db: sqlite3.Connection, state: ItemState) -> TrashedParts:
    parts = TrashedParts([], [])
    for part in trashed_parts(db, state):
        needs_copy = part.is_withdrawn or (part.is_hidden_from_readers and part.audience != state.audience)
        (parts.copied if needs_copy and part.heads else parts.same).append(part)
    # The earlier ids of a copied file stay hidden.
    stays = {old for file in parts.copied for old in earlier_items(db, file.item)}
    return parts._replace(same=[part for part in parts.same if part.item not in stays])


def narrowed_by_trashing(db: sqlite3.Connection, state: ItemState) -> Iterator[tuple[ItemState, str]]:
    """Yield an item's files that lost readers when a note went into the trash, with their audience before."""
    heads = filter(None, (get_record(db, head) for head in state.heads))
    for cid in {cid for head in heads for cid in linked_ids(db, head.record)}:
        file = state_of(db, cid)
        # The latest come first. A change of readers that the user has asked for ends the search.
        narrowings = list(takewhile(bool, (_narrowing_of(db, old, file) for old in file.earlier_items)))
        if file.owner == state.owner and narrowings:
            yield file, narrowings[-1]


def _narrowing_of(db: sqlite3.Connection, old: Cid, file: ItemState) -> str:
    """Return the audience of a file's earlier id if a trashing has retracted it, or else an empty string."""
    for retraction in retractions_of(db, old):
        if retraction.author == file.owner and read_placement(retraction).is_along:
            return retraction.audience or PUBLIC
    return ""
