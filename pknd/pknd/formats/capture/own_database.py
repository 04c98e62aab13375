"""Refusal of a home's database as a file to read or write.

It holds private items and keys. Closing any descriptor of it also drops the locks of SQLite.
"""

from __future__ import annotations

import os
from pathlib import Path

from pknd.formats.capture.captured import CaptureError

_NAMES = frozenset({"pkn.db", "pkn.db-wal", "pkn.db-shm"})


def refuse_database(path: Path) -> None:
    """Raise CaptureError for a database of pkn or a symbolic link to one, without opening it."""
    real = Path(os.path.realpath(path)) if os.path.islink(path) else path  # noqa: PTH114 - this one never raises
    if real.name.lower() in _NAMES and real.with_name("keys").is_dir():
        raise CaptureError(
            "unreadable",
            f"{real.name} is the database of pkn",
            "make a backup or an export to get a copy of it",
        )
