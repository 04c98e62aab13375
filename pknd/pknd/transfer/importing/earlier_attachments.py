"""Pictures and attachments that notes of earlier imports show, and that were no items until now."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable, Iterator

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import Captured
from pknd.formats.capture.files.reading import capture_file
from pknd.library.links.file_names import Names
from pknd.library.links.targets import hrefs_of
from pknd.library.sources.carry_over import stored_text
from pknd.library.sources.files import digest_of
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import get
from pknd.storage.store.sources.source_files import Source, audience_of_source


def shown_before(
    db: sqlite3.Connection,
    files: BlockFiles,
    notes: Iterable[Source],
    names: Names,
    is_wanted: Callable[[int, Source], bool],
) -> Iterator[tuple[int, str]]:
    """Yield the numbers of wanted files that published notes show, with the note's audience. Blocking."""
    for note in notes:
        if not note.path.name.lower().endswith(NOTE_SUFFIXES):
            continue
        captured, audience = _as_published(db, files, note), audience_of_source(db, note)
        if captured is None or audience is None:
            continue
        for hrefs, readers in ((hrefs_of(captured), audience), (captured.hidden_links, PRIVATE)):
            found = {names.find(href, str(note.path)) for href in hrefs}
            yield from ((one, readers) for one in found if one is not None and is_wanted(one, note))


def _as_published(db: sqlite3.Connection, files: BlockFiles, note: Source) -> Captured | None:
    """Read a note as it was published: from its file, or from the store if the file has changed."""
    try:
        captured = capture_file(note.path)
        if digest_of(note.path, captured) == note.digest:
            return captured
    except (DomainError, OSError):
        pass
    held = get(db, note.record)
    return None if held is None else stored_text(db, files, held.record)
