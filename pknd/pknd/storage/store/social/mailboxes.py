"""The places of this machine's mailboxes, and its notes on their files."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import astuple, replace

from pkn_protocol.values import value_class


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


def saved_mailboxes(db: sqlite3.Connection) -> list[SavedMailbox]:
    return [SavedMailbox(*row) for row in db.execute("SELECT * FROM mailbox ORDER BY number")]


def save_mailbox(db: sqlite3.Connection, saved: SavedMailbox) -> SavedMailbox:
    """Update a mailbox, or add one whose number is 0."""
    [(number,)] = db.execute(
        "INSERT INTO mailbox VALUES (nullif(?1, 0), ?2, ?3, ?4, ?5, ?6, ?7) ON CONFLICT (number)"
        " DO UPDATE SET circle = ?4, name = ?5, invitation = ?6, removal_vanished = ?7 RETURNING number",
        astuple(saved),
    )
    return replace(saved, number=number)


def remove_mailbox(db: sqlite3.Connection, number: int) -> None:
    db.execute("DELETE FROM mailbox WHERE number = ?", (number,))


def saved_entries(db: sqlite3.Connection, mailbox: int) -> Iterator[tuple[str, bytes]]:
    return db.execute("SELECT name, entry FROM mailbox_file WHERE mailbox = ? ORDER BY rowid", (mailbox,))


def save_entries(db: sqlite3.Connection, mailbox: int, entries: Mapping[str, bytes | None]) -> None:
    """Write the notes on some files. None deletes one."""
    db.executemany(
        "DELETE FROM mailbox_file WHERE mailbox = ? AND name = ?", [(mailbox, one) for one in entries]
    )
    rows = [(mailbox, name, entry) for name, entry in entries.items() if entry is not None]
    db.executemany("INSERT INTO mailbox_file VALUES (?, ?, ?)", rows)
