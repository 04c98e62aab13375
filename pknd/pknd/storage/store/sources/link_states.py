"""The notes of followed folders whose links lead nowhere, or have to be resolved again."""

import os
import sqlite3
from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from enum import StrEnum
from pathlib import Path

from pkn_protocol.chunks import split_bytes
from pknd.storage.store.sources.source_files import Source, path_range_below, select_sources

NAME_KEY_BYTES = 4
"""Size of one hashed name in `SourceFile.mentions`."""


class LinkState(StrEnum):
    """What is the matter with a note's links."""

    DEAD = "dead"  # One led to no file when they were last resolved.
    STALE = "stale"  # A name that they mention has come, gone or moved since.
    RESTORED = "restored"  # The note has left the trash, and has missed its file's changes meanwhile.


def with_link_state(db: sqlite3.Connection, folder: Path, state: LinkState, limit: int = -1) -> list[Source]:
    condition = "link_state = ? AND path >= ? AND path < ? AND NOT gone LIMIT ?"
    return select_sources(db, condition, state, *path_range_below(folder), limit, index="source_link_state")


def set_link_states(db: sqlite3.Connection, states: Mapping[Path, LinkState | None]) -> None:
    db.executemany(
        "UPDATE source SET link_state = ?1 WHERE path = ?2 AND gone = 0 AND link_state IS NOT ?1",
        [(state, os.fsencode(path)) for path, state in states.items()],
    )


def notes_mentioning(db: sqlite3.Connection, folder: Path, name_keys: AbstractSet[bytes]) -> list[Path]:
    query = "SELECT path, mentions FROM source WHERE path >= ? AND path < ? AND NOT gone AND mentions > x''"
    return [
        Path(os.fsdecode(path))
        for path, mentions in db.execute(query, path_range_below(folder))
        if any(key in name_keys for key in split_bytes(mentions, NAME_KEY_BYTES))
    ]
