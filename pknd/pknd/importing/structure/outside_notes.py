"""Links from notes that are not part of an import: notes of earlier imports, and notes that are left out.

These links decide who may read the pictures and attachments that are imported now.

If a read fails and so leaves a note's links unknown, each function appends the error to its argument
`errors`.
"""

import os
import re
import sqlite3
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice
from pathlib import Path

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.text.encodings import decode_text
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.files.clutter import NEVER_IMPORTED_NAMES, PLACEHOLDER_REASON, file_clutter_reason
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import (
    find_read_error,
    is_other_users_file,
    read_error,
    suppress_missing,
)
from pknd.formats.capture.notes.drawings import CANVAS_SUFFIXES, is_canvas, is_markdown_drawing, shown_files
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.links import possible_links
from pknd.items.links.file_names import FileNameIndex
from pknd.items.links.targets import hrefs_of, private_hrefs
from pknd.items.publishing.attachments import MARKUP_SUFFIXES
from pknd.items.sources.carry_over import parse_stored_text
from pknd.items.sources.files import digest_of_file
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.sources.source_files import Source, audience_of_source

_MAX_FILES_PER_FOLDER = 20_000
"""Limit on the files to scan in one ignored folder. A cache may have millions."""
_MAX_NOTE_READ_BYTES = 1024 * 1024
_EMBEDDING_SUFFIXES = (*MARKUP_SUFFIXES, *CANVAS_SUFFIXES)
_PROGRAM_FOLDERS = frozenset({*NEVER_IMPORTED_NAMES, "node_modules", "site-packages"})
_SYSTEM_FOLDERS = re.compile(
    r"(?i)lost\+found|System Volume Information|\$RECYCLE\.BIN|My (?:Music|Pictures|Videos)|.*\.photoslibrary"
    r"|(?-i:\.Trash.*)|\.(?:\w+-V100|fseventsd|TemporaryItems)"
)
"""Matches the folders that the operating system keeps unreadable.

Read errors in them are ignored, or attachments would be postponed for ever.
"""


def find_published_embeds(
    db: sqlite3.Connection,
    files: BlockFiles,
    notes: Iterable[Source],
    name_index: FileNameIndex,
    is_wanted: Callable[[int, Source], bool],
    errors: list[OSError],
) -> Iterator[tuple[int, str, bool]]:
    """Find the files of this import that already published notes link to. Blocking.

    Yield (file number, the note's audience, whether it is a link) for each file that `is_wanted` accepts. A
    canvas counts as a note, but shows its files without a link.
    """
    for note in notes:
        if not note.path.name.lower().endswith((*NOTE_SUFFIXES, *CANVAS_SUFFIXES)):
            continue
        parsed = _read_as_published(db, files, note, errors)
        audience = audience_of_source(db, note)
        if parsed is None or audience is None:
            continue
        for hrefs, link_audience, is_link in (
            (hrefs_of(parsed), audience, True),
            (private_hrefs(parsed, audience), PRIVATE, True),
            (shown_files(note.path, parsed.text or "", is_drawing=parsed.is_drawing), audience, False),
        ):
            numbers = {name_index.find(href, str(note.path)) for href in hrefs}
            yield from (
                (number, link_audience, is_link)
                for number in numbers
                if number is not None and is_wanted(number, note)
            )


def _read_as_published(
    db: sqlite3.Connection, files: BlockFiles, note: Source, errors: list[OSError]
) -> ParsedContent | None:
    """Read a note as it was published: from its file, or from the store if the file has changed."""
    cause = None
    try:
        parsed = capture_file(note.path)
        if digest_of_file(note.path, parsed) == note.digest:
            return parsed
    except (DomainError, OSError) as error:
        cause = find_read_error(error, note.path)
    version = get_record(db, note.record)
    stored = None if version is None else parse_stored_text(db, files, version.record)
    if stored is None and cause:
        errors.append(cause)
    return stored


def links_in_left_out_notes(
    left_out: Iterable[FoundFile], failed: Iterable[Path], errors: list[OSError]
) -> Iterator[tuple[Path, str]]:
    """Yield (note's path, link) for each link in the ignored and the failed notes and canvases. Blocking."""
    ignored_file_walks = (
        islice(_walk_files(file.path, errors), _MAX_FILES_PER_FOLDER) for file in left_out if file.skip_reason
    )
    for path in chain(failed, chain.from_iterable(ignored_file_walks)):
        if path.name.lower().endswith(_EMBEDDING_SUFFIXES):
            try:
                yield from ((path, href) for href in _read_links(path))
            except OSError as error:
                errors.append(error)
        elif (
            path.stem.lower().endswith(_EMBEDDING_SUFFIXES)
            and file_clutter_reason(path.name) == PLACEHOLDER_REASON
        ):
            errors.append(read_error(path, "it is only in the cloud"))


def _walk_files(top: Path, errors: list[OSError]) -> Iterator[Path]:
    def on_error(error: OSError) -> None:
        names = Path(error.filename).relative_to(top.parent).parts
        is_off_limits = is_other_users_file(error) or any(map(_SYSTEM_FOLDERS.fullmatch, names))
        if not (is_off_limits or isinstance(error, FileNotFoundError | NotADirectoryError)):
            errors.append(error)

    yield top
    if top.name not in _PROGRAM_FOLDERS and not os.path.isfile(top):  # noqa: PTH113
        for folder, folders, names in os.walk(top, onerror=on_error):
            folders[:] = [name for name in folders if name not in _PROGRAM_FOLDERS]
            yield from (Path(folder, name) for name in names)


def _read_links(path: Path) -> tuple[str, ...]:
    text = _read_text(path)
    shown = shown_files(path, text, is_drawing=is_markdown_drawing(path.name, read_front_matter(text)))
    return shown if is_canvas(path.name) else (*possible_links(text), *shown)


def _read_text(path: Path) -> str:
    with suppress_missing(path):
        if path.is_file():
            with open_regular(path) as file:
                return decode_text(file.read(_MAX_NOTE_READ_BYTES), "utf-8")
    return ""
