"""The known keys of the circles that the user owns or has joined. An epoch is the period of one key."""

import sqlite3
from collections import deque
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.departures import KIND as DEPARTURE
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import NamedCircle, Roster, named_circles, open_roster
from pkn_protocol.values import value_class
from pknd.storage.store.records.lookup import CLOCK_CORRECTION_MS, decode_stored
from pknd.storage.store.settings import CIRCLE_CHOICE, SENDS_QUERIES_TO_TEAM


@value_class
class Epoch:
    """One key of a circle. `author` owns the circle, and `current` marks the key for new publications."""

    key: EpochKey
    author: AuthorId
    circle: str
    current: bool


class _RosterSnapshot(NamedTuple):
    """The decoded rosters (member lists) of a database.

    The snapshot is valid while table `roster_stamp` holds the same `stamp`.
    """

    stamp: bytes
    by_grant: Mapping[Cid, Roster | None]
    rosters: Sequence[Roster]
    circles: Mapping[str, NamedCircle]


_ROSTER_SNAPSHOT_CACHE = deque[_RosterSnapshot](maxlen=8)
"""Cache of the last few snapshots of the member lists.

Several are kept, since a reading thread may see an older state of the database than the writer.
"""
_cached_epoch_key = lru_cache(maxsize=4096)(EpochKey)
"""Constructor of `EpochKey` with a cache, so that each key's tag is hashed only once.

A circle gets a new key each time a member is removed, and most callers need the tags of all keys.
"""


def epoch_of(db: sqlite3.Connection, tag: bytes) -> Epoch | None:
    row = db.execute("SELECT secret, author, circle, current FROM epoch WHERE tag = ?", (tag,)).fetchone()
    return None if row is None else Epoch(_cached_epoch_key(row[0]), AuthorId(row[1]), row[2], bool(row[3]))


def epochs(db: sqlite3.Connection) -> list[Epoch]:
    """List all known epochs."""
    return [
        Epoch(_cached_epoch_key(secret), AuthorId(author), circle, bool(current))
        for secret, author, circle, current in db.execute("SELECT secret, author, circle, current FROM epoch")
    ]


def epochs_of(db: sqlite3.Connection, author: AuthorId, circle: str) -> list[Epoch]:
    """List a circle's epochs, newest first."""
    return [
        Epoch(_cached_epoch_key(secret), author, circle, bool(is_current))
        for secret, is_current in db.execute(
            "SELECT secret, current FROM epoch WHERE author = ? AND circle = ?"
            " ORDER BY current DESC, made DESC",
            (author, circle),
        )
    ]


def circles_of(db: sqlite3.Connection, author: AuthorId) -> list[str]:
    """List a person's circles with a known epoch."""
    rows = db.execute("SELECT DISTINCT circle FROM epoch WHERE author = ? ORDER BY circle", (author,))
    return [circle for (circle,) in rows]


def rosters(db: sqlite3.Connection) -> Sequence[Roster]:
    """List the rosters (member lists) of all circles, oldest first.

    A roster is sealed inside a grant, the record that gives members a circle's key. Only grants by the key's
    owner count, since anybody else who has the key could seal a roster too.
    """
    return _read_rosters(db).rosters


def rostered_circles(db: sqlite3.Connection) -> Mapping[str, NamedCircle]:
    """Read the circles as their rosters (member lists) define them, as a dict by the circle's audience."""
    return _read_rosters(db).circles


def _read_rosters(db: sqlite3.Connection) -> _RosterSnapshot:
    """Return the current snapshot of the rosters (member lists).

    Each roster is sealed inside a grant record. A grant is decrypted only if no recent snapshot has its
    roster.
    """
    [stamp], recent = db.execute("SELECT stamp FROM roster_stamp").fetchone(), tuple(_ROSTER_SNAPSHOT_CACHE)
    if result := next((snapshot for snapshot in recent if snapshot.stamp == stamp), None):
        return result
    rows = db.execute(
        "SELECT id, secret FROM epoch CROSS JOIN record INDEXED BY record_grant"
        " ON scope = tag AND record.author = epoch.author AND kind = 'grant'"
        # A copy with an earlier time corrects a roster that a fast clock dated.
        " WHERE NOT EXISTS (SELECT 1 FROM replaced CROSS JOIN record AS copy ON copy.rowid = replaced.record"
        "  WHERE old = record.id AND copy.author = record.author AND copy.kind = 'grant'"
        "  AND copy.time < record.time - ?)",
        (CLOCK_CORRECTION_MS,),
    ).fetchall()
    grant_ids = {cid for cid, _ in rows}
    cached = max(
        (snapshot.by_grant for snapshot in recent),
        key=lambda by_grant: len(by_grant.keys() & grant_ids),
        default={},
    )
    opened = {
        cid: cached[cid] if cid in cached else _open_grant_roster(db, cid, secret) for cid, secret in rows
    }
    sorted_rosters = sorted(filter(None, opened.values()), key=lambda roster: roster.order)
    _ROSTER_SNAPSHOT_CACHE.appendleft(
        result := _RosterSnapshot(stamp, opened, tuple(sorted_rosters), named_circles(sorted_rosters))
    )
    return result


def failed_removals(db: sqlite3.Connection, circle: NamedCircle) -> frozenset[AuthorId]:
    """Find the members whom pkn 0.6 or earlier failed to remove, because the last roster lay in the future.

    Its store refused the new roster, but kept the member's departure, under a key that no roster names.
    """
    rows = db.execute(
        "SELECT scope, block FROM record WHERE kind = ? AND author = ? AND audience = ?"
        " AND rowid > (SELECT rowid FROM record WHERE id = ?) ORDER BY rowid",
        (DEPARTURE, circle.owner, circle.id, circle.last.id),
    )
    last_tag_by_person = {decode_stored(block).extra.get("person"): tag for tag, block in rows}
    return circle.members & {person for person, tag in last_tag_by_person.items() if tag not in circle.epochs}


def circle_choices(db: sqlite3.Connection) -> dict[str, bool]:
    """Map other people's circles to True if the user chose to join, or to False if the user left."""
    return CIRCLE_CHOICE.members(db)


def opt_into_circle(db: sqlite3.Connection, circle: str) -> None:
    """Record that the user has started or joined a team.

    The user's searches are then sent to the team, unless the user has turned that off before.
    """
    set_circle_choice(db, circle, is_in=True)
    if not SENDS_QUERIES_TO_TEAM.of(circle).exists(db):
        SENDS_QUERIES_TO_TEAM.of(circle).put(db, True)


def set_circle_choice(db: sqlite3.Connection, circle: str, *, is_in: bool) -> None:
    """Record whether the user wants to be in another person's circle."""
    CIRCLE_CHOICE.of(circle).put(db, is_in)


def _open_grant_roster(db: sqlite3.Connection, grant: Cid, secret: bytes) -> Roster | None:
    [block] = db.execute("SELECT block FROM record WHERE id = ?", (grant,)).fetchone()
    return open_roster(decode_stored(block), EpochKey(secret))


def latest_grants(db: sqlite3.Connection, author: AuthorId, tag: bytes) -> list[Record]:
    """List the grant records that give members the key with this `tag`, oldest first.

    Grants that a later record replaces are left out.
    """
    rows = db.execute(
        "SELECT block FROM record INDEXED BY record_grant"
        " WHERE wire AND scope = ? AND author = ? AND kind = 'grant'"
        " AND NOT EXISTS (SELECT 1 FROM replaced CROSS JOIN record AS later ON later.rowid = replaced.record"
        "  WHERE old = record.id AND later.author = record.author) ORDER BY time, id",
        (tag, author),
    )
    return [decode_stored(block) for (block,) in rows]


def add_epoch(
    db: sqlite3.Connection, key: EpochKey, author: AuthorId, circle: str, *, now: int, current: bool
) -> bool:
    """Store a key of a circle, and tell whether the key was new.

    With `current`, this key takes the previous key's place for new publications.
    """
    cursor = db.execute(
        "INSERT OR IGNORE INTO epoch (tag, secret, author, circle, made, current) VALUES (?, ?, ?, ?, ?, 0)",
        (key.tag, key.secret, author, circle, now),
    )
    # Earlier programs filed the keys of all circles under `trusted`. Those of a team stay as they are.
    db.execute(
        "UPDATE epoch SET circle = ?1 WHERE tag = ?2 AND author = ?3 AND circle <> ?1"
        " AND NOT EXISTS (SELECT 1 FROM circle_change WHERE circle = epoch.circle)",
        (circle, key.tag, author),
    )
    if current:
        db.execute(
            "UPDATE epoch SET current = (tag = ?1) WHERE current <> (tag = ?1)"
            " AND author = ?2 AND circle = ?3",
            (key.tag, author, circle),
        )
    return cursor.rowcount > 0


def end_epoch(db: sqlite3.Connection, author: AuthorId, circle: str) -> None:
    """End the current epoch, so that the next publication gets a new key."""
    db.execute("UPDATE epoch SET current = 0 WHERE author = ? AND circle = ?", (author, circle))
