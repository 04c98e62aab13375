"""Imported files that are missing now: their items stay until their author retracts them."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterable, Sequence
from collections.abc import Set as AbstractSet
from functools import partial
from pathlib import Path

from pkn_protocol.control.work import FileNote, GoneFile
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import shown
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import time_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import Source, paths_of, source_paths_below, sources_below


def gone_from(
    env: Environment, roots: Iterable[Path], found: Iterable[Path], known: AbstractSet[Path]
) -> tuple[list[GoneFile], list[FileNote]]:
    """Find items of missing files below `roots`, and word a notice for folders; blocking.

    `found` are the files that are there, `known` those that were recognised under another name. Nothing is
    said of a root that is no folder now. Where one has no files at all, they may be on a volume that is away.
    """
    lost: list[Source] = []
    notes: list[FileNote] = []
    here = set(map(os.fsencode, found))
    for root in dict.fromkeys(roots):
        if not root.is_dir():
            continue
        # Mostly none is missing, and then it is enough to compare the paths.
        places = env.store.read_blocking(partial(source_paths_below, folder=root))
        if places <= here:
            continue
        below = env.store.read_blocking(partial(sources_below, folder=root))
        missing = [one for one in below if os.fsencode(one.path) not in here and one.path not in known]
        missing = [one for one in missing if _is_gone(one.path)]
        if missing and not any(Path(os.fsdecode(path)).is_relative_to(root) for path in here):
            notes.append(FileNote(shown(root), _EMPTY.format(len(missing))))
        else:
            lost += missing
    return (env.store.read_blocking(lambda db: _without_a_file(db, lost)) if lost else []), notes


_EMPTY = (
    "no files are there, and {} were published from it before; they stay in pkn, because the volume of the"
    " files may be away"
)


def _is_gone(path: Path) -> bool:
    """Tell whether a file is certainly missing; an unreadable folder may still have it."""
    try:
        os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return True
    except OSError:
        return False
    return False


def _without_a_file(db: sqlite3.Connection, lost: Sequence[Source]) -> list[GoneFile]:
    """Select the items of `lost` that have no other file and are not trashed, each once, by the last file."""
    others = paths_of(db, {one.item for one in lost})
    last: dict[bytes, tuple[int, Source]] = {}
    for one in lost:
        written = time_of(db, one.record)
        if written is None or not all(_is_gone(path) for path in others[one.item]):
            continue
        if one.item not in last or last[one.item][0] < written:
            last[one.item] = written, one
    ordered = sorted((one for _, one in last.values()), key=lambda one: os.fsencode(one.path))
    states = ((one, state_of(db, one.item)) for one in ordered)
    return [
        GoneFile(shown(one.path), cid_text(one.item), in_circle=state.circle is not None)
        for one, state in states
        if not state.is_trashed
    ]
