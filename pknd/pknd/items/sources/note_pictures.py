"""The pictures of a note that is published or edited by itself, as an import would find them."""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

from pkn_protocol.media_types import media_type_for
from pkn_protocol.records.model import Record
from pknd.base.errors import DomainError
from pknd.formats.capture.files.folder import HiddenFiles
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.syntax.comments import without_comments
from pknd.items.links.file_copies import find_earlier_copy
from pknd.items.links.targets import local_hrefs
from pknd.items.publishing.uploads import linked_file_names
from pknd.items.sources.existing_items import has_content
from pknd.items.sources.file_versions import find_former_source
from pknd.items.sources.files import digest_of_file
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_record, time_of
from pknd.storage.store.sources.source_files import audience_of_source, source_at

_MAX_SEARCHED_FOLDERS = 200
"""Limit on the folders that are searched for `![[name.png]]`. A note may lie at the top of a whole disk."""


def find_pictures(folder: Path, text: str) -> dict[Path, int]:
    """Map the pictures that a note's readers would see to the times of their last changes. Blocking.

    Left out are web addresses, symbolic links, ignored files, and all that lies outside the note's folder.
    """
    importable_files = HiddenFiles(folder)
    pictures = {}
    for path in _candidate_paths(folder, without_comments(text)):
        # An unreadable picture stays in the warning about missing files.
        with suppress(OSError, ValueError):
            if importable_files.may_be_attached(path):
                pictures[path] = path.stat().st_mtime_ns // 1_000_000
    return pictures


def is_picture_due(
    db: sqlite3.Connection, view: PeopleView, audience: str, path: Path, changed_at: int
) -> bool:
    """Tell whether some of an audience lack a picture, or its last change."""
    source = source_at(db, path)
    published_for = audience_of_source(db, source) if source else None
    if source is None or published_for is None or widens_audience(published_for, audience, view):
        copy = find_earlier_copy(db, path, audience, view)
        return copy is None or changed_at > copy.record.time
    return published_for == audience and changed_at > (time_of(db, source.record) or 0)


def find_outdated_readers(db: sqlite3.Connection, note: Record, path: Path) -> str | None:
    """Return the audience of the item that a note shows for a picture, if the file has changed since."""
    shown_items = linked_ids(db, note)
    source = source_at(db, path)
    if source is not None and source.item not in shown_items:
        source = find_former_source(db, path, note.audience or PUBLIC)
    if source is None or source.item not in shown_items or state_of(db, source.item).is_trashed:
        return None
    # Publishing an unreadable file names the problem.
    with suppress(DomainError, OSError):
        parsed = capture_file(path)
        if digest_of_file(path, parsed) == source.digest:
            return None
        if (version := get_record(db, source.record)) and has_content(version.record, parsed):
            return None
    return audience_of_source(db, source)


def _candidate_paths(folder: Path, text: str) -> Iterator[Path]:
    unplaced_names = set()
    for name in local_hrefs(sorted(linked_file_names(text))):
        path = Path(os.path.normpath(folder / name))
        if (media_type_for(name) or "").startswith("image/") and path.is_relative_to(folder):
            if os.path.lexists(path):
                yield path
            elif f"[[{name}" in text:
                unplaced_names.add(name)
    for parent, subfolders, names in islice(os.walk(folder), _MAX_SEARCHED_FOLDERS):
        if not unplaced_names:
            return
        subfolders[:] = sorted(name for name in subfolders if not name.startswith("."))
        yield from (Path(parent, name) for name in sorted(unplaced_names.intersection(names)))
        unplaced_names.difference_update(names)
