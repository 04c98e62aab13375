"""The user's state for recovery records, and its restoration from them."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from itertools import groupby

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.ids import AuthorId, Cid, cid_digest
from pkn_protocol.records.model import Record
from pkn_protocol.records.recovery import (
    KIND,
    DatedState,
    KnownEpoch,
    KnownPerson,
    SelfState,
    merged_people,
    open_recovery,
    unknown_to,
)
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import value_class
from pknd.storage.store.records.lookup import of_kind
from pknd.storage.store.settings import STATE_CAME_BACK, STATES_READ
from pknd.storage.store.social.circles import add_epoch, end_epoch, rostered_circles
from pknd.storage.store.social.other_devices import take_state
from pknd.storage.store.social.own_settings import shares_state
from pknd.storage.store.social.people import holder_of_petname, set_opinion

_CIRCLE = "trusted"
_MARK_BYTES = 8
_MAX_RECORDS_READ = 64
"""Only the newest recovery records are read, since they repeat older keys and opinions."""
_SERIES_RECORDS = 32
"""Records per series. With the growing wait between records, this limits a loop of trust changes to one an
hour."""
_SERIES_KEPT = 2
"""The previous series stays, since the current one's first record may not have spread yet."""


@value_class
class RecoveryProgress:
    """A recovery of the user's records from friends. Times are in ms since 1970.

    This device's recovery records count up to `began`. `applied` is the restored state's time, or 0 until one
    is complete. `came_back` is the time of the last restoration, or 0.
    """

    began: int
    applied: int
    came_back: int


def recovery_progress(db: sqlite3.Connection) -> RecoveryProgress | None:
    row = db.execute("SELECT began, applied FROM recovery").fetchone()
    return None if row is None else RecoveryProgress(row[0], row[1], STATE_CAME_BACK.get(db) or 0)


def begin_recovery(db: sqlite3.Connection, now: int) -> None:
    """Start a recovery, which accepts the user's states from before `now`."""
    db.execute("INSERT OR REPLACE INTO recovery (one, began) VALUES (1, ?)", (now,))
    STATE_CAME_BACK.remove(db)
    STATES_READ.remove(db)


def state_is_back(db: sqlite3.Connection, *, now: int, by_words: bool) -> None:
    """Note that another of the user's devices supplied the state, which ends the wait for friends.

    A recovery `by_words` stays on record, since the author's secret has yet to leave the disk.
    """
    if by_words:
        _note_applied(db, now)
    else:
        db.execute("DELETE FROM recovery")


def note_unknown_record(db: sqlite3.Connection, time: int) -> None:
    """Note an unknown recovery record that this device signed at `time` (ms), which proves a rollback."""
    db.execute(
        "INSERT INTO recovery (one, began) VALUES (1, ?1) ON CONFLICT DO UPDATE SET began = max(began, ?1)",
        (time,),
    )


def own_state(db: sqlite3.Connection, me: AuthorId) -> SelfState:
    """Return the user's opinions and keys in a stable order, newest first.

    It has all keys of the trusted circle and of circles of one. A named circle has only its last key, since
    its members return the rest.
    """
    people = db.execute("SELECT author, trust, petname, since FROM person ORDER BY since DESC, author")
    epochs = db.execute(
        "SELECT secret, circle, made FROM epoch WHERE author = ? AND (circle = ? OR circle LIKE 'did:key:%')"
        " ORDER BY made DESC, tag",
        (me, _CIRCLE),
    )
    named = [
        db.execute("SELECT secret, circle, made FROM epoch WHERE tag = ?", (one.last.tag,)).fetchone()
        for _, one in sorted(rostered_circles(db).items())
        if one.owner == me and one.members
    ]
    return SelfState(
        tuple(KnownPerson(AuthorId(author), *rest) for author, *rest in people),
        tuple(KnownEpoch(*row) for row in (*epochs, *named)),
    )


def own_recovery_records(db: sqlite3.Connection, me: AuthorId) -> list[Record]:
    """List the user's recovery records, newest first."""
    return [held.record for held in of_kind(db, KIND, me)][::-1]


def current_recovery_records(db: sqlite3.Connection, me: AuthorId) -> list[Cid]:
    """List the unreplaced ones, newest first."""
    records = own_recovery_records(db, me)
    replaced = _replaced(records)
    return [record.id for record in records if record.id not in replaced]


def own_series(db: sqlite3.Connection, me: AuthorId) -> tuple[Cid | None, list[Cid]]:
    """Return the next recovery record's series (None for a new one), and the series to retract.

    Series from before a recovery stay, since a friend may still bring a newer state.
    """
    back = recovery_progress(db)
    series = db.execute(
        "SELECT item, count(*) FROM record WHERE kind = ? AND author = ? AND item IS NOT NULL GROUP BY item"
        " HAVING min(time) > ? ORDER BY max(time) DESC, item",
        (KIND, me, 0 if back is None else back.began),
    ).fetchall()
    current = Cid(series[0][0]) if series and series[0][1] < _SERIES_RECORDS else None
    return current, [Cid(item) for item, _ in series[_SERIES_KEPT:]]


def put_back_state(
    db: sqlite3.Connection, me: AuthorId, keys: Sequence[Ed25519Key], *, now: int, repairing: bool = False
) -> bool:
    """Restore state from new recovery records, and tell whether keys or opinions changed.

    `keys` open the records, and start with this device's. `now` is in ms since 1970. When `repairing`, local
    opinions are a backup's, so those that the records lack were given up.
    """
    if shares_state(db):
        return _take_states_of_devices(db, me, keys, now=now)
    back = recovery_progress(db)
    if back is None:
        return False
    records = [
        record
        for record in own_recovery_records(db, me)
        if record.by != keys[0].public or record.time <= back.began
    ][:_MAX_RECORDS_READ]
    marks = {cid_digest(record.id)[:_MARK_BYTES] for record in records}
    read = STATES_READ.get(db) or b""
    if marks <= {read[at : at + _MARK_BYTES] for at in range(0, len(read), _MARK_BYTES)}:
        return False
    STATES_READ.put(db, b"".join(sorted(marks)))
    opened = [(record, state) for record in records if (state := _opened(record, keys)) is not None]
    if not opened:
        return False
    changed = sum(
        add_epoch(db, EpochKey(one.secret), me, one.circle, now=one.made, current=False)
        for _, state in opened
        for one in state.epochs
    )
    states = _current_states(opened)
    is_copy = not repairing and max(opened, key=lambda one: one[0].time)[0].by == keys[0].public
    if _put_back_people(db, me, states, began=back.began, is_copy=is_copy) or not back.applied:
        # The current key may be known to a person who lost the user's trust meanwhile.
        end_epoch(db, me, _CIRCLE)
        changed += 1
    newest = max(states, key=lambda one: one.time)
    # No state is written until this one is complete, since it would lack people.
    db.execute("UPDATE recovery SET applied = ?", (newest.time if newest.whole else 0,))
    STATE_CAME_BACK.put(db, now)
    return changed > 0


def forget_states(
    db: sqlite3.Connection, me: AuthorId, keys: Sequence[Ed25519Key], void: Collection[Cid]
) -> None:
    """Drop opinions restored only from `void` recovery records, which a thief may have written.

    `put_back_state` then reads the other records again.
    """
    records = own_recovery_records(db, me)
    if recovery_progress(db) is None or not any(record.id in void for record in records):
        return
    said: dict[bool, set[tuple[AuthorId, str, int]]] = {True: set(), False: set()}
    for record in records:
        # This device's states repeat the restored opinions.
        if record.by != keys[0].public and (state := _opened(record, keys)) is not None:
            said[record.id in void] |= {(one.author, one.trust, one.since) for one in state.people}
    db.executemany(
        "DELETE FROM person WHERE author = ? AND trust = ? AND since = ?", said[True] - said[False]
    )
    STATES_READ.remove(db)


def _take_states_of_devices(
    db: sqlite3.Connection, me: AuthorId, keys: Sequence[Ed25519Key], *, now: int
) -> bool:
    """Take the newest whole state of each other device, and the one that this device has lost."""
    back, changed = recovery_progress(db), False
    lost = -1 if back is None else back.began
    records = [one for one in own_recovery_records(db, me) if one.by != keys[0].public or one.time <= lost]
    read: set[bytes] = set()
    # After a recovery by words there is no better source of trust than the lost devices.
    has_nothing = back is not None and not back.applied and len(keys) > 1
    for (_, by), group in groupby(records[:_MAX_RECORDS_READ], key=lambda one: (one.time, one.by)):
        parts = [state for one in group if by not in read and (state := _opened(one, keys)) is not None]
        if parts and len({one.part for one in parts}) == parts[0].parts:
            read.add(by)
            for part in parts:
                changed |= take_state(db, me, part, is_own=has_nothing or by == keys[0].public)
    if keys[0].public in read or (read and has_nothing):
        _note_applied(db, now)
    return changed


def _note_applied(db: sqlite3.Connection, now: int) -> None:
    if db.execute("UPDATE recovery SET applied = ? WHERE NOT applied", (now,)).rowcount:
        STATE_CAME_BACK.put(db, now)


def _opened(record: Record, keys: Sequence[Ed25519Key]) -> SelfState | None:
    return next((state for key in keys if (state := open_recovery(record, key)) is not None), None)


def _replaced(records: Sequence[Record]) -> set[Cid]:
    return {old for record in records for old in record.replaces}


def _current_states(opened: Sequence[tuple[Record, SelfState]]) -> list[DatedState]:
    """Return the unreplaced states, with their parts joined."""
    replaced = _replaced([record for record, _ in opened])
    found: list[DatedState] = []
    for (time, _), group in groupby(opened, key=lambda one: (one[0].time, one[0].by)):
        parts = [state for record, state in group if record.id not in replaced]
        if parts:
            people = tuple(person for state in parts for person in state.people)
            found.append(DatedState(time, people, len({one.part for one in parts}) == parts[0].parts))
    return found


def _put_back_people(
    db: sqlite3.Connection, me: AuthorId, states: Sequence[DatedState], *, began: int, is_copy: bool
) -> bool:
    """Restore the states' opinions except where the user formed newer ones, and tell whether any changed.

    `is_copy` means that this device's key signed the newest state, perhaps in a copied home.
    """
    question = "SELECT author, trust, petname FROM person ORDER BY author"
    before = db.execute(question).fetchall()
    older = db.execute(
        "SELECT author, trust, petname, since FROM person WHERE since <= ?",
        (min(began, max(one.time for one in states)),),
    ).fetchall()
    kept = unknown_to([KnownPerson(*row) for row in older], states) if is_copy else set()
    db.executemany("DELETE FROM person WHERE author = ?", [row[:1] for row in older if row[0] not in kept])
    for one in merged_people(states):
        if one.author == me or db.execute("SELECT 1 FROM person WHERE author = ?", (one.author,)).fetchone():
            continue
        taken = one.petname is not None and holder_of_petname(db, one.petname) is not None
        set_opinion(db, one.author, one.trust, None if taken else one.petname, one.since)
    return bool(db.execute(question).fetchall() != before)
