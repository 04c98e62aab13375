"""Shared files that a newer pkn keeps private, although the user has changed nothing.

The user may have meant to share such a file, so imports name it only once.
"""

import sqlite3
from collections.abc import Mapping, Sequence

from pkn_protocol.control.work import LeftItem
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.folder import FoundFile
from pknd.importing.scan import ImportScan
from pknd.importing.structure.outside_notes import links_in_left_out_notes
from pknd.items.publishing.attachments import is_note_name
from pknd.storage.store.settings import IGNORED_ITEM, NAMED_ONCE


def find_unnamed_items(db: sqlite3.Connection, scan: ImportScan) -> dict[int, str]:
    """Find the shared files with a notice that the user has not seen. Return their item ids by number."""
    items = {
        number: cid_text(file.source.item)
        for number, file in scan.files.items()
        if file.source is not None and scan.verdict(number).notice is not None
    }
    return {number: item for number, item in items.items() if not IGNORED_ITEM.of(item).exists(db)}


def find_earlier_drawings(
    scan: ImportScan, left_items: Mapping[int, LeftItem], left_out: Sequence[FoundFile]
) -> list[str]:
    """List the ids of the old items that unchanged drawings and their pictures leave behind. Blocking."""
    # If the user has changed a file or its readers, the drawings are reported as long as that file is.
    if not left_items or not all(_is_unchanged_attachment(scan, number) for number in left_items):
        return []
    drawn_files: set[object] = set()
    for file in scan.files.values():
        if file.is_drawing:
            drawn_files.update((file.number, *file.links, *file.shown))
    for path, href in links_in_left_out_notes(left_out, (), []):
        if not is_note_name(path.name):
            drawn_files.add(scan.name_index.find(href, str(path)))
    return [left_item.id for number, left_item in left_items.items() if number in drawn_files]


def _is_unchanged_attachment(scan: ImportScan, number: int) -> bool:
    return not scan.files[number].is_changed and bool(scan.verdict(number).shown_by)


def mark_newly_private(db: sqlite3.Connection, named_items: Sequence[str], drawings: Sequence[str]) -> None:
    """Record that the user knows of these items, and is to be told only once of these drawings."""
    for item in named_items:
        IGNORED_ITEM.of(item).put(db, b"")
    for item in drawings:
        NAMED_ONCE.of(item).put(db, b"")
