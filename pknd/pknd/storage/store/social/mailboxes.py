"""Storage of the addresses of this machine's mailboxes, and of what it knows about their files."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import astuple, fields, replace

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.settings import MAILBOX_STATUS, UNREAD_WORK


@value_class
class SavedMailbox:
    """A mailbox's address and health, as a row of table `mailbox`. Its fields are named like the columns.

    Until `circle` is known, the team is that of the `invitation`, or has the `name` that the user typed.
    `removal_vanished` means that the letter with a pending removal of a member has disappeared from the
    mailbox.
    """

    number: int
    address: str
    since: int
    circle: str | None = None
    name: str = ""
    invitation: str | None = None
    removal_vanished: bool = False
    move: Cid | None = None
    """The team's last change of mailbox address after which this address was current."""
    left_at: int = 0
    is_replaced: bool = False
    """The team has left this address, and the user has entered the new one."""
    failing_since: int = 0
    failure: str = ""
    """The kind of the `problem`, if the mailbox's storage caused it."""
    problem: str = ""
    advice: str = ""
    refusals: int = 0
    """Failed logins in a row."""
    refused_at: int = 0
    confirmed: Cid | None = None
    """The last update after which this address was known to be the team's."""


def saved_mailboxes(db: sqlite3.Connection) -> list[SavedMailbox]:
    return [SavedMailbox(*row) for row in db.execute("SELECT * FROM mailbox ORDER BY number")]


def save_mailbox(db: sqlite3.Connection, saved: SavedMailbox) -> SavedMailbox:
    """Update a mailbox, or add one whose number is 0."""
    columns = [field.name for field in fields(saved)][1:]
    [(number,)] = db.execute(
        f"INSERT INTO mailbox VALUES (nullif(?, 0){', ?' * len(columns)}) ON CONFLICT (number)"  # noqa: S608
        f" DO UPDATE SET {', '.join(f'{column} = excluded.{column}' for column in columns)} RETURNING number",
        astuple(saved),
    )
    return replace(saved, number=number)


def remove_mailbox(db: sqlite3.Connection, number: int) -> None:
    db.execute("DELETE FROM mailbox WHERE number = ?", (number,))
    UNREAD_WORK.of(number).remove(db)
    MAILBOX_STATUS.of(number).remove(db)


def saved_file_entries(db: sqlite3.Connection, mailbox: int) -> Iterator[tuple[str, bytes]]:
    """Return the name and the encoded entry of each known file of a mailbox."""
    return db.execute("SELECT name, entry FROM mailbox_file WHERE mailbox = ? ORDER BY rowid", (mailbox,))


def save_file_entries(db: sqlite3.Connection, mailbox: int, entries: Mapping[str, bytes | None]) -> None:
    """Store the encoded entries of a mailbox's files, by file name. None deletes an entry."""
    db.executemany(
        "DELETE FROM mailbox_file WHERE mailbox = ? AND name = ?", [(mailbox, name) for name in entries]
    )
    rows = [(mailbox, name, entry) for name, entry in entries.items() if entry is not None]
    db.executemany("INSERT INTO mailbox_file VALUES (?, ?, ?)", rows)
