"""News about files that were deleted from a followed folder."""

import sqlite3

from pkn_protocol.control.news import DeletedFile
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import format_path
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.sources.gone_files import gone_since
from pknd.storage.store.sources.source_files import Fate


def deleted_files(db: sqlite3.Connection, *, after: int) -> tuple[DeletedFile, ...]:
    """List the files whose items have gone into the trash, or wait for an answer. Notes come first."""
    states = [(source, state_of(db, source.item)) for source in gone_since(db, after)]
    return tuple(
        DeletedFile(
            format_path(source.path),
            cid_text(source.item),
            source.gone,
            bool(state.circle),
            state.is_trashed,
            source.cause.label if source.cause else "",
        )
        for source, state in sorted(states, key=lambda pair: pair[1].kind == "file")
        if (state.waits_for_file if state.is_trashed else source.fate is Fate.ASKED)
    )
