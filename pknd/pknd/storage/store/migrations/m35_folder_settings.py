"""The table of folder settings."""

from __future__ import annotations

from sqlite_utils import Database


def folder_settings(db: Database) -> None:
    pass
