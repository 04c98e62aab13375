"""Storage of shared drafts (SPEC, Live). A draft is stored as the messages that would send it to a peer."""

import sqlite3
from collections.abc import Collection, Sequence
from contextlib import suppress
from enum import IntEnum

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.codec import Stage, decode_message
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.chunks import split_bytes
from pkn_protocol.live.batches import MAX_DISCARDED_TABS, Clock, merge_clocks, read_clock, write_clock
from pkn_protocol.live.tree import StepTree
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.settings import DISCARDED_BATCHES

_ID_BYTES = 36


class DraftStatus(IntEnum):
    """Whether a draft of a page is still local, is shared with others, or was superseded."""

    ALONE = 0
    """No other person has the draft."""
    SHARED = 1
    EARLIER = 2
    """Another draft has replaced this draft. The replaced draft stays on this machine."""


@value_class
class DraftRow:
    """The stored metadata of a shared draft.

    Edits arrive in numbered batches from editor tabs. Each clock is a vector clock, which counts the batches
    of each tab.
    """

    number: int
    item: Cid
    versions: tuple[Cid, ...]
    """The published versions from which the draft started."""
    status: DraftStatus
    time: int
    clock: Clock
    published_clock: Clock
    """The batches that were published in a version, or that the user has discarded.

    A batch still counts as published if its version was erased later.
    """
    own_clock: Clock
    """The batches that the user wrote."""
    survived_drops: int | None = None
    """For a draft from release 0.4, how many of the page's drops (tombstones) the draft has survived."""


def draft_rows(db: sqlite3.Connection, item: Cid | None = None) -> list[DraftRow]:
    """List the drafts of one item or of all, oldest first."""
    query = (
        "SELECT number, item, versions, standing, time, clock, published, coalesce(own, clock), drops"
        " FROM live_draft WHERE coalesce(item = ?, 1) ORDER BY number"
    )
    return [
        DraftRow(
            number,
            Cid(item_id),
            tuple(map(Cid, split_bytes(versions, _ID_BYTES))),
            DraftStatus(status),
            time,
            read_clock(clock),
            read_clock(published),
            read_clock(own),
            drops,
        )
        for number, item_id, versions, status, time, clock, published, own, drops in db.execute(
            query, (item,)
        )
    ]


def read_step_tree(db: sqlite3.Connection, number: int) -> StepTree | None:
    """Rebuild a draft's tree of editing steps from its stored messages.

    Return None if the draft's first message is lost.
    """
    messages = []
    for (entry,) in db.execute("SELECT entry FROM live_entry WHERE draft = ? ORDER BY position", (number,)):
        # A repair copies entries unchecked.
        with suppress(ChannelError, TypeError):
            messages.append(decode_message(entry, Stage.OPEN).message)
    if not messages or not isinstance(messages[0], m.Begin):
        return None
    tree = StepTree(messages[0].start)
    for message in messages:
        if isinstance(message, m.Steps):
            tree.add(message.parent, message.batches)
    return tree


def save_draft(db: sqlite3.Connection, row: DraftRow, entries: Sequence[bytes]) -> int:
    """Save a draft's row, and append `entries` (encoded messages) to the draft. Return the draft's number.

    A row with the number 0 creates a new draft.
    """
    number = row.number
    values = (row.status, row.time, write_clock(row.clock), write_clock(row.own_clock))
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


def mark_batches_published(db: sqlite3.Connection, item: Cid, clock: Clock) -> None:
    for row in draft_rows(db, item):
        published = {
            tab: seq for tab, seq in merge_clocks((row.published_clock, clock)).items() if tab in row.clock
        }
        db.execute(
            "UPDATE live_draft SET published = ? WHERE number = ?", (write_clock(published), row.number)
        )


def discarded_batches(db: sqlite3.Connection, item: Cid) -> Clock:
    return read_clock(DISCARDED_BATCHES.of(item).get(db) or b"")


def mark_batches_discarded(db: sqlite3.Connection, item: Cid, clock: Clock) -> None:
    newest = list(merge_clocks((discarded_batches(db, item), clock)).items())[-MAX_DISCARDED_TABS:]
    DISCARDED_BATCHES.of(item).put(db, write_clock(dict(newest)))


def delete_drafts(db: sqlite3.Connection, numbers: Collection[int]) -> None:
    db.executemany("DELETE FROM live_draft WHERE number = ?", [(number,) for number in numbers])
