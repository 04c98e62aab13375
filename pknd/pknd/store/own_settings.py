"""The `setting` records that the user's devices share, and notice of changes in the tables behind them."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from typing import NamedTuple

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.settings import OwnSetting, own_setting

_CHANGES = (
    *(f"{change} ON {table}" for change in ("INSERT", "UPDATE", "DELETE") for table in ("person", "watch")),
    "INSERT ON epoch",
    "INSERT ON setting WHEN new.key GLOB 'circle:*' OR new.key GLOB 'device-name:*'",
    "INSERT ON peer WHEN new.author IN (SELECT author FROM near)",
    "UPDATE ON peer WHEN new.addresses <> old.addresses AND new.author IN (SELECT author FROM near)",
)


class HeldSetting(NamedTuple):
    """`seen` is the value that this machine had when it last looked. Another one now is a change."""

    setting: OwnSetting
    seen: bytes


def shares_state(db: sqlite3.Connection) -> bool:
    """Tell whether this device has ever admitted or met another one of the user."""
    return db.execute("SELECT 1 FROM own_setting LIMIT 1").fetchone() is not None


def held_settings(db: sqlite3.Connection) -> dict[str, HeldSetting]:
    found = {}
    for block, seen in db.execute("SELECT block, seen FROM own_setting"):
        record = decode_record(block)
        if (setting := own_setting(record, record.author)) is not None:
            found[setting.key] = HeldSetting(setting, seen)
    return found


def setting_blocks(db: sqlite3.Connection) -> list[bytes]:
    return [block for (block,) in db.execute("SELECT block FROM own_setting")]


def keep_setting(db: sqlite3.Connection, setting: OwnSetting, *, seen: bytes) -> None:
    db.execute(
        "INSERT OR REPLACE INTO own_setting (key, block, seen) VALUES (?, ?, ?)",
        (setting.key, setting.record.block, seen),
    )


def watch_own_state(db: sqlite3.Connection, changed: Callable[[], object]) -> None:
    """Call `changed` in the writer's thread, before the commit, whenever a part of the own state is written.

    A call beside each write could be forgotten, and the other devices would miss that change.
    """

    def tell() -> None:
        changed()

    db.create_function("own_state_changed", 0, tell)
    for number, change in enumerate(_CHANGES):
        db.execute(
            f"CREATE TEMP TRIGGER IF NOT EXISTS own_state_{number} AFTER {change}"
            " BEGIN SELECT own_state_changed(); END"
        )
