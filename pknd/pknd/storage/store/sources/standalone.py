"""Origin of own files: published on their own, or attached to a note."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import Cid
from pknd.storage.store.settings import get_setting, put_setting, remove_setting

_STANDALONE = "standalone-item:"


def note_standalone(db: sqlite3.Connection, item: Cid, *, standalone: bool = True) -> None:
    put_setting(db, _STANDALONE + item.hex(), b"1" if standalone else b"0")


def is_standalone(db: sqlite3.Connection, item: Cid) -> bool | None:
    """Tell whether a file was published on its own; None if it came with a folder, or that is not known."""
    noted = get_setting(db, _STANDALONE + item.hex())
    return None if noted is None else noted == b"1"


def forget_standalone(db: sqlite3.Connection, item: Cid) -> None:
    remove_setting(db, _STANDALONE + item.hex())
