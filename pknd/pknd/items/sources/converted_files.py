"""Detection of files that are converted to Markdown pages on import."""

import filecmp
import sqlite3
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from pkn_protocol.file_formats import WORD_PROCESSOR_SUFFIXES, note_suffixes, suffix_of
from pkn_protocol.pages.history import body_of
from pkn_system import presence
from pknd.formats.capture.exports.conversion import make_import_key
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.media.pages.converter import MAX_FILE_BYTES
from pknd.items.sources.files import digest_of_content
from pknd.storage.store.records.items.links import linked_ids, linking_items
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.canonical_paths import EXPORTS_ROOT, is_export_entry
from pknd.storage.store.sources.source_files import (
    Source,
    has_sources_below,
    source_at,
    sources_of,
    sources_with_content,
)

_ATTACHMENTS_ROOT = EXPORTS_ROOT / "converted"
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


def source_path_of_attachment(document: Path, name: str) -> Path:
    """Make up the path by which a converted document's picture or original is known the next time."""
    return _ATTACHMENTS_ROOT / make_import_key(str(document.parent)) / name


def find_renamed_pages(db: sqlite3.Connection, files: Collection[Path]) -> Iterator[Path]:
    """Yield the new files that are the original of a page whose own path has lost that content. Blocking."""

    def has_left(page: Source, path: Path) -> bool:
        if page.gone or presence.is_surely_gone(page.path):
            return True
        return page.path in files and not filecmp.cmp(page.path, path, shallow=False)

    for path in filter(may_convert, files if has_sources_below(db, _ATTACHMENTS_ROOT) else ()):
        with suppress(OSError):  # Its import reports an error.
            if not source_at(db, path) and any(has_left(page, path) for page in _pages_made_from(db, path)):
                yield path


def _pages_made_from(db: sqlite3.Connection, path: Path) -> Iterator[Source]:
    with open_regular(path) as file:
        content = digest_of_content(file.read(MAX_FILE_BYTES))
    equals = sources_with_content(db, content)
    if any(equal.path.name == path.name and not is_export_entry(equal.path) for equal in equals):
        return  # It is a copy that has stayed a file.
    for equal in equals:
        pages = (page for item in linking_items(db, equal.item) for page in sources_of(db, item))
        yield from (page for page in pages if find_original(db, page) == equal)


def find_original(db: sqlite3.Connection, page: Source) -> Source | None:
    """Find the document that is attached to the page which was converted from it."""
    version = get_record(db, page.record) or current_version(db, page.item)
    linked = linked_ids(db, version.record) if version else ()
    parts = (file for item in linked for file in sources_of(db, item) if is_export_entry(file.path))
    return next((file for file in parts if file.path.name == page.path.name), None)
