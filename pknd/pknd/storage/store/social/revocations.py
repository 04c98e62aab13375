"""The user's last blocks, untrusts and removals, which the other own computers must hear of."""

import sqlite3
from typing import NamedTuple

from pknd.storage.store.records.sync.marks import last_serial
from pknd.storage.store.settings import LAST_REVOCATION


class Revocation(NamedTuple):
    """The last removal from `circle`. Without a circle, it is the last block, untrust or removed device."""

    circle: str
    serial: int
    """A peer whose mark has reached this serial has heard of the revocation."""
    time: int


def note_revocation(db: sqlite3.Connection, now: int, circle: str = "") -> None:
    """Note a revocation whose records are all written."""
    LAST_REVOCATION.of(circle).put(db, {"serial": last_serial(db), "time": now})


def last_revocations(db: sqlite3.Connection) -> list[Revocation]:
    return [Revocation(circle, **facts) for circle, facts in LAST_REVOCATION.members(db).items()]
