"""Shared drafts on disk (SPEC, Live). Their entries are the messages that would bring them to a peer."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from contextlib import suppress
from enum import IntEnum

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.codec import Stage, decode_message
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.live.batches import MAX_DISCARDED_TABS, Clock, merge_clocks, read_clock, write_clock
from pkn_protocol.live.tree import StepTree
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.settings import DISCARDED

_ID_BYTES = 36


class Standing(IntEnum):
    ALONE = 0
    """No other person has it."""
    SHARED = 1
    EARLIER = 2
    """Another draft has taken its place. It stays on this machine."""


@value_class
class DraftRow:
    number: int
    item: Cid
    versions: tuple[Cid, ...]
    standing: Standing
    time: int
    clock: Clock
    published: Clock
    """The batches that a version has had, even one that is erased by now, or that the user has discarded."""
    own: Clock
    """The user's batches."""
    drops: int | None = None
    """For a tree of release 0.4, the number of its page's drops that it has outlasted."""


def draft_rows(db: sqlite3.Connection, item: Cid | None = None) -> list[DraftRow]:
    """List the drafts of one item or of all, oldest first."""
    query = (
        "SELECT number, item, versions, standing, time, clock, published, coalesce(own, clock), drops"
        " FROM live_draft WHERE coalesce(item = ?, 1) ORDER BY number"
    )
    return [
        DraftRow(
            number,
            Cid(of),
            _ids(versions),
            Standing(standing),
            time,
            read_clock(clock),
            read_clock(published),
            read_clock(own),
            drops,
        )
        for number, of, versions, standing, time, clock, published, own, drops in db.execute(query, (item,))
    ]


def _ids(data: bytes) -> tuple[Cid, ...]:
    return tuple(Cid(data[at : at + _ID_BYTES]) for at in range(0, len(data), _ID_BYTES))


def read_tree(db: sqlite3.Connection, number: int) -> StepTree | None:
    messages = []
    for (entry,) in db.execute("SELECT entry FROM live_entry WHERE draft = ? ORDER BY position", (number,)):
        # A repair copies entries unchecked.
        with suppress(ChannelError, TypeError):
            messages.append(decode_message(entry, Stage.OPEN).message)
    if not messages or not isinstance(messages[0], m.Begin):
        return None
    tree = StepTree(messages[0].start)
    for run in messages:
        if isinstance(run, m.Steps):
            tree.add(run.parent, run.batches)
    return tree


def save_draft(db: sqlite3.Connection, row: DraftRow, entries: Sequence[bytes]) -> int:
    """Add entries to a draft, and return its number. The number 0 makes a new draft."""
    number, values = row.number, (row.standing, row.time, write_clock(row.clock), write_clock(row.own))
    if not number:
        [number] = db.execute(
            "INSERT INTO live_draft (standing, time, clock, own, item, versions, published)"
            " VALUES (?, ?, ?, ?, ?, ?, x'') RETURNING number",
            (*values, row.item, b"".join(row.versions)),
        ).fetchone()
    else:
        query = "UPDATE live_draft SET (standing, time, clock, own) = (?, ?, ?, ?) WHERE number = ?"
        if not db.execute(query, (*values, number)).rowcount:
            # It was erased meanwhile.
            return number
    db.executemany(
        "INSERT INTO live_entry"
        " SELECT ?1, coalesce(max(position) + 1, 0), ?2 FROM live_entry WHERE draft = ?1",
        [(number, entry) for entry in entries],
    )
    return int(number)


def note_published(db: sqlite3.Connection, item: Cid, clock: Clock) -> None:
    for row in draft_rows(db, item):
        both = {tab: seq for tab, seq in merge_clocks((row.published, clock)).items() if tab in row.clock}
        db.execute("UPDATE live_draft SET published = ? WHERE number = ?", (write_clock(both), row.number))


def discarded_batches(db: sqlite3.Connection, item: Cid) -> Clock:
    return read_clock(DISCARDED.of(item).get(db) or b"")


def note_discarded(db: sqlite3.Connection, item: Cid, clock: Clock) -> None:
    newest = list(merge_clocks((discarded_batches(db, item), clock)).items())[-MAX_DISCARDED_TABS:]
    DISCARDED.of(item).put(db, write_clock(dict(newest)))


def delete_drafts(db: sqlite3.Connection, numbers: Collection[int]) -> None:
    db.executemany("DELETE FROM live_draft WHERE number = ?", [(one,) for one in numbers])
