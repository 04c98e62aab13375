"""The results of a mailbox's last rounds. They are stored, since the storage may be away after a start."""

from __future__ import annotations

import sqlite3
from dataclasses import asdict, dataclass, field

from pkn_protocol.control.mailboxes import LateGuest
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.storage.store.settings import MAILBOX_STATUS


@dataclass(slots=True)
class MailboxStatus:
    """The results of a mailbox's last rounds, for its alerts and its state.

    Fields are replaced and never changed in place, so a shallow copy is a snapshot.
    """

    halted_by: set[AuthorId] = field(default_factory=set)
    """The members whose letters leave this device out, which stops it from posting."""
    last_receipt: int | None = None
    held_back: dict[str, dict[Cid, str]] = field(default_factory=dict)
    """For each circle, the user's records that are too large for the mailbox, each with the reason."""
    guests: dict[AuthorId, LateGuest] = field(default_factory=dict)
    locked_by: set[AuthorId] = field(default_factory=set)
    """The former members whose packs this admin cannot open."""
    erased_with: set[AuthorId] = field(default_factory=set)
    """The former members whose unread packs keep an erased record in the storage."""
    dropped: dict[AuthorId, int] = field(default_factory=dict)
    """The people whose removed devices left unread packs, each with the time when that was noticed."""
    vanished: dict[Cid, tuple[AuthorId, int]] = field(default_factory=dict)
    """The records that left the storage while waiting for a decision, with author and time of noticing."""
    is_read_since_move: bool = False
    is_login_good: bool = False
    """Whether the server refuses this place, but has since accepted the same password for another."""


def read_status(db: sqlite3.Connection, mailbox: int) -> MailboxStatus:
    stored = MAILBOX_STATUS.of(mailbox).get(db) or {}
    guests = {person: LateGuest(**fields) for person, fields in stored.pop("guests", {}).items()}
    return MailboxStatus(**stored, guests=guests)


def save_status(db: sqlite3.Connection, mailbox: int, status: MailboxStatus) -> None:
    MAILBOX_STATUS.of(mailbox).put(db, asdict(status))
