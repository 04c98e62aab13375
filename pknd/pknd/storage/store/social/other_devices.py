"""Adoption of opinions and keys from the user's other devices."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.recovery import BLOCKED, NEITHER, TRUSTED, KnownEpoch, SelfState
from pknd.storage.store.records.forgetting import forget_blocked
from pknd.storage.store.settings import GRANTED
from pknd.storage.store.social.acquaintances import acquaintances, note_acquaintances
from pknd.storage.store.social.circles import add_epoch, end_epoch, epoch_of


def take_opinion(db: sqlite3.Connection, me: AuthorId, person: AuthorId, trust: str, since: int) -> None:
    """Adopt another device's opinion of a person, keeping the petname."""
    if person == me:
        return
    if trust == BLOCKED:
        note_acquaintances(db, acquaintances(db, me))
    changed = db.execute(
        "INSERT INTO person (author, trust, since) VALUES (?1, ?2, ?3)"
        " ON CONFLICT (author) DO UPDATE SET trust = ?2, since = ?3 WHERE (trust, since) <> (?2, ?3)",
        (person, trust, since),
    ).rowcount
    if changed and trust != TRUSTED:
        # Also if they were never trusted here: the other device may have given them this device's key.
        end_epoch(db, me, TRUSTED)
    if changed and trust == BLOCKED:
        forget_blocked(db, person)


def take_epoch(db: sqlite3.Connection, owner: AuthorId, epoch: KnownEpoch) -> bool:
    """Keep a key for reading, and return whether it was new.

    This device never writes under it, since it does not know who else has it.
    """
    key = EpochKey(epoch.secret)
    if epoch_of(db, key.tag) is not None:
        return False
    add_epoch(db, key, owner, epoch.circle, now=epoch.made, current=False)
    # The grants are written again when a member asks, with this key among the earlier ones.
    db.execute(
        f"DELETE FROM setting WHERE key IN (SELECT '{GRANTED.key}' || lower(hex(tag)) FROM epoch"  # noqa: S608
        " WHERE author = ? AND circle = ? AND current AND circle NOT LIKE '%/%')",
        (owner, epoch.circle),
    )
    return True


def take_state(db: sqlite3.Connection, me: AuthorId, state: SelfState, *, is_own: bool) -> bool:
    """Take keys and losses of trust from a recovery record, and tell whether anything was new.

    Only this device's own state grants trust. Another may be a thief's, and that trust would persist.
    """
    held = {author: rest for author, *rest in db.execute("SELECT author, trust, since FROM person")}
    changed = False
    for one in state.people:
        trust, since = held.get(one.author, (None, -1))
        is_narrower = one.trust == BLOCKED or (one.trust == NEITHER and trust != BLOCKED)
        if one.since > since and one.author != me and (is_narrower or is_own):
            take_opinion(db, me, one.author, one.trust, one.since)
            if is_own:
                db.execute(
                    "UPDATE OR IGNORE person SET petname = ? WHERE author = ?", (one.petname, one.author)
                )
            changed = True
    return sum(take_epoch(db, me, one) for one in state.epochs) > 0 or changed
