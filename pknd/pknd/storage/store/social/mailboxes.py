"""The places of this machine's mailboxes, and its notes on their files."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import astuple, fields, replace

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.settings import MAILBOX_STATUS, UNREAD_WORK


@value_class
class SavedMailbox:
    """Until `circle` is known, the team is that of the `invitation`, or has the typed `name`."""

    number: int
    address: str
    since: int
    circle: str | None = None
    name: str = ""
    invitation: str | None = None
    removal_vanished: bool = False
    move: Cid | None = None
    """The last move after which this place was current."""
    left_at: int = 0
    is_replaced: bool = False
    """The team has left this place, and the user has named the new one."""
    failing_since: int = 0
    failure: str = ""
    """The kind of the `problem`, if it is the storage's."""
    problem: str = ""
    advice: str = ""
    refusals: int = 0
    """Failed logins in a row."""
    refused_at: int = 0
    confirmed: Cid | None = None
    """The last update after which this place was known to be the team's."""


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
    return db.execute("SELECT name, entry FROM mailbox_file WHERE mailbox = ? ORDER BY rowid", (mailbox,))


def save_file_entries(db: sqlite3.Connection, mailbox: int, entries: Mapping[str, bytes | None]) -> None:
    """Write the notes on some files. None deletes one."""
    db.executemany(
        "DELETE FROM mailbox_file WHERE mailbox = ? AND name = ?", [(mailbox, name) for name in entries]
    )
    rows = [(mailbox, name, entry) for name, entry in entries.items() if entry is not None]
    db.executemany("INSERT INTO mailbox_file VALUES (?, ?, ?)", rows)
