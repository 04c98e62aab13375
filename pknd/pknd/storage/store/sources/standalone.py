"""Files that the user has published by name. They are no attachments, whichever note shows them."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import Cid
from pknd.storage.store.settings import get_setting, put_setting, remove_setting

_STANDALONE = "standalone-item:"


def note_standalone(db: sqlite3.Connection, item: Cid) -> None:
    put_setting(db, _STANDALONE + item.hex(), b"1")


def is_standalone(db: sqlite3.Connection, item: Cid) -> bool:
    return get_setting(db, _STANDALONE + item.hex()) == b"1"


def forget_standalone(db: sqlite3.Connection, item: Cid) -> None:
    remove_setting(db, _STANDALONE + item.hex())
