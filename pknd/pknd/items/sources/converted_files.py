"""Detection of files that are converted to Markdown pages on import."""

import sqlite3
from pathlib import Path

from pkn_protocol.file_formats import WORD_PROCESSOR_SUFFIXES, note_suffixes, suffix_of
from pkn_protocol.pages.history import body_of
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.canonical_paths import is_export_entry
from pknd.storage.store.sources.source_files import Source, source_at, sources_of

_CONVERTIBLE_SUFFIXES = frozenset(
    {*WORD_PROCESSOR_SUFFIXES, *note_suffixes("html", "rst", "asciidoc"), ".txt", ".mediawiki", ".wiki"}
)


def is_word_file(path: Path) -> bool:
    return suffix_of(path.name) in WORD_PROCESSOR_SUFFIXES


def may_convert(path: Path) -> bool:
    """Tell from a file's suffix whether the file can be converted to a page."""
    return suffix_of(path.name) in _CONVERTIBLE_SUFFIXES


def is_converted(db: sqlite3.Connection, path: Path) -> bool:
    """Tell whether a file was converted to a page before. If so, later imports convert it automatically."""
    if not may_convert(path) or (source := source_at(db, path)) is None:
        return False
    version = get_record(db, source.record) or current_version(db, source.item)
    payload = None if version is None else body_of(version.record).payload
    return payload is not None and payload.type == "text/markdown"


def find_original(db: sqlite3.Connection, page: Source) -> Source | None:
    """Find the document that is attached to the page which was converted from it."""
    version = get_record(db, page.record) or current_version(db, page.item)
    linked = linked_ids(db, version.record) if version else ()
    parts = (file for item in linked for file in sources_of(db, item) if is_export_entry(file.path))
    return next((file for file in parts if file.path.name == page.path.name), None)
