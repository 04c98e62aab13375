"""Imported folders as the tops of trees, with the user's word on sharing the names below each."""

from __future__ import annotations

import json
import os
import sqlite3
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pknd.storage.store.settings import get_setting, put_setting


class ImportTop(NamedTuple):
    """A folder that was imported for `audience`, into the folder `into` of the tree."""

    shares_names: bool
    audience: str
    into: str


def import_top(db: sqlite3.Connection, path: Path) -> ImportTop | None:
    value = get_setting(db, _key(path))
    return None if value is None else ImportTop(*json.loads(value))


def put_import_top(db: sqlite3.Connection, path: Path, top: ImportTop) -> None:
    put_setting(db, _key(path), json.dumps(top).encode())


def _key(path: Path) -> str:
    # A hash, since a retraction leaves no path behind.
    return "import-top:" + blake2b(os.fsencode(path), digest_size=16).hexdigest()
