"""History of an item's moves between folders, rebuilt from its records (SPEC, Search, Watching)."""

from __future__ import annotations

import sqlite3
from itertools import pairwise
from typing import NamedTuple

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.paths import TOP, names_in, path_problem
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.places import read_placement
from pknd.storage.store.records.lookup import decoded, get
from pknd.storage.store.records.version_list import distinct_versions


class FolderMove(NamedTuple):
    """One move of an item from folder `old` to folder `new`, made by `record`.

    `below` is None if the item moved alone. If a whole folder moved, it is the item's depth below that
    folder: 1 for an item in /a/b when /a moved.
    """

    record: Record
    old: str
    new: str
    below: int | None

    def carried(self, folder: str) -> str | None:
        """Return the new path of `folder` if it moved together with the item, or else None."""
        if self.below is None:
            return None
        old, new, names = names_in(self.old), names_in(self.new), names_in(folder)
        left, right = len(old) - self.below, len(new) - self.below
        if left < 1 or right < 0 or old[left:] != new[right:] or names[:left] != old[:left]:
            return None
        path = TOP + "/".join((*new[:right], *names[left:]))
        # A folder that was emptied into the top no longer exists.
        return None if path == TOP or path_problem(path) else path


def moves_since(db: sqlite3.Connection, state: ItemState, record: Record) -> list[FolderMove]:
    """List the move that `record` made and the item's later moves. Return [] if it made no move."""
    if not _may_move(db, record):
        return []
    settings: dict[int, tuple[Record, str, int | None]] = {}
    for one in (held.record for held in distinct_versions(db, state.item) if held.shown):
        if isinstance(body := one.body, Item) and (one.id == state.item or _may_move(db, one)):
            # Later versions repeat a setting with its time. The oldest comes last.
            settings[one.time if body.placed is None else body.placed] = one, body.path or TOP, None
    query = "SELECT block FROM record WHERE item = ? AND kind = ? AND understood ORDER BY time, id"
    for one in (decoded(block) for (block,) in db.execute(query, (state.item, PLACE))):
        said = read_placement(one)
        # A record that is newer than the item's position did not count.
        if said.path and one.audience == state.audience and one.time <= state.position.time:
            settings[one.time] = one, said.path, said.below
    moves = [
        FolderMove(by, old, new, below)
        for (_, old, _), (by, new, below) in pairwise(settings[time] for time in sorted(settings))
        if old != new
    ]
    return next((moves[at:] for at, one in enumerate(moves) if one.record.id == record.id), [])


def _may_move(db: sqlite3.Connection, record: Record) -> bool:
    if not isinstance(body := record.body, Item):
        return record.kind == PLACE
    parent = get(db, record.replaces[0]) if record.replaces else None
    old = parent and parent.record.body
    return body.path is not None and not (isinstance(old, Item) and old.path == body.path)
