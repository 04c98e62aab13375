"""The table of kept words."""

from __future__ import annotations

from sqlite_utils import Database


def kept_words(db: Database) -> None:
    pass
