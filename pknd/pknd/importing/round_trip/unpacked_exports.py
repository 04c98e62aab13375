"""Files of an unpacked export within a larger or followed folder, which an earlier import has met already."""

import filecmp
import sqlite3
from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_system import presence
from pknd.formats.capture.exports.conversion import make_import_key
from pknd.formats.capture.exports.notion_folders import NOTION_FILE_NAME
from pknd.importing.other_programs.converted_exports import ConvertedExports
from pknd.importing.round_trip.own_exports import DELETED_REASON, ListedFile, ReadFile
from pknd.importing.round_trip.returning_files import ExportMatch
from pknd.items.sources.files import snapshot_file
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.sources.canonical_paths import EXPORTS_ROOT
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    all_sources,
    audience_of_source,
    source_at,
    sources_below,
    sources_with_content,
    was_retracted,
)
from pknd.storage.store.sources.standalone import is_standalone

SHARED_EARLY_NOTICE = Notice(
    "it was shared before pkn could tell that it belongs to an export with private content",
    code=NoticeCode.UNREAD_ARCHIVE,
)
_NOTION_ROOT = EXPORTS_ROOT / "notion"
_CONVERTED_REASON = "you have this page from Notion's export, and only an import of that export updates it"
_UNCONVERTED_REASON = "you have this page from Notion's unpacked folder, and only its file there updates it"


def find_parts_shared_early(
    db: sqlite3.Connection, converted: ConvertedExports, followed_folder: Path, left_out: Collection[Path]
) -> list[Path]:
    """List the shared files that belong to the private parts of the exports in an import. Blocking.

    While an export is unpacked, its first files look like the user's own. A file is not listed if the user
    has chosen its readers.
    """
    paths = []
    for part in converted.list_private_parts(followed_folder):
        file_source = source_at(db, part)
        for source in sources_below(db, part) if file_source is None else [file_source]:
            if audience_of_source(db, source) in (None, PRIVATE):
                continue
            is_chosen = is_standalone(db, source.item) or state_of(db, source.item).earlier_items
            is_left_out = any(path in left_out for path in (source.path, *source.path.parents))
            if source.path.is_relative_to(followed_folder) and not (is_chosen or is_left_out):
                paths.append(source.path)
    return [path for path in dict.fromkeys(paths) if presence.is_file(path)]


def match_converted_notion_file(
    db: sqlite3.Connection, converted: ConvertedExports, read: ReadFile
) -> ListedFile | None:
    """Find the item that the conversion of a Notion export has made of a file. Blocking.

    The unconverted file must not replace that item, since it may name private rows.
    """
    if read.stored_source is not None or read.file.path != read.path:
        return None
    if page := NOTION_FILE_NAME.fullmatch(read.path.name):
        path = _converted_path(page["id"], page["suffix"])
        if (source := source_at(db, path)) is not None:
            return _as_listed(db, read, source, _CONVERTED_REASON)
        if was_retracted(db, SourceFile(path, b"")):
            return ListedFile(ExportMatch(skip_reason=DELETED_REASON))
    elif converted.needs_link(read.path):
        # The conversion has copied each attachment, and hashed the whole of a large one.
        content = snapshot_file(read.path, replace(read.parsed, is_temporary=True)).content
        for source in sources_with_content(db, content) if content else ():
            if source.path.is_relative_to(_NOTION_ROOT):
                return _as_listed(db, read, source, "")
    return None


class UnconvertedNotionFiles:
    """The items that earlier imports made of the unconverted files of the Notion exports in an import.

    All methods block.
    """

    def __init__(self, db: sqlite3.Connection, converted: ConvertedExports) -> None:
        self._pages: dict[Path, Source] = {}
        """The pages and databases, by the stable paths that the conversion gives them."""
        self._attachments_by_content: dict[bytes, Source] = {}
        self._attachments_by_size: dict[int, list[Source]] = defaultdict(list)
        keys = {
            key
            for export in converted.exports
            if export.stable_root == _NOTION_ROOT
            for key in export.output.keys.values()
        }
        other_sources = []
        for source in all_sources(db) if keys else ():
            if (page := NOTION_FILE_NAME.fullmatch(source.path.name)) is None:
                other_sources.append(source)
            elif page["id"] in keys:
                self._pages[_converted_path(page["id"], page["suffix"])] = source
                if page["suffix"] == "csv":
                    # The conversion adds a page that shows the table.
                    self._pages[_converted_path(make_import_key(page["id"], "page"), "md")] = source
        folders = {source.path.parent for source in self._pages.values()}
        for source in other_sources if folders else ():
            if not folders.isdisjoint(source.path.parents):
                self._add_attachment(source)

    def match(self, db: sqlite3.Connection, read: ReadFile) -> ListedFile | None:
        """Find the item that a converted file would double."""
        if not self._pages or read.stored_source is not None or read.file.path.parent != _NOTION_ROOT:
            return None
        if (page := self._pages.get(read.file.path)) is not None:
            return _as_listed(db, read, page, _UNCONVERTED_REASON)
        attachment = None if read.file.path.suffix == ".md" else self._find_attachment(read)
        return None if attachment is None else _as_listed(db, read, attachment, "")

    def _add_attachment(self, source: Source) -> None:
        if source.file.content:
            self._attachments_by_content[source.file.content] = source
        with suppress(OSError):  # The file may be gone.
            self._attachments_by_size[source.path.stat().st_size].append(source)

    def _find_attachment(self, read: ReadFile) -> Source | None:
        if (source := self._attachments_by_content.get(read.file.content or b"")) is not None:
            return source
        # A large file that was not copied has no digest of its content.
        for source in self._attachments_by_size.get(read.path.stat().st_size, ()):
            with suppress(OSError):
                if filecmp.cmp(source.path, read.path, shallow=False):
                    return source
        return None


def _converted_path(key: str, suffix: str) -> Path:
    """Return the stable path that the conversion gives a page or a database."""
    return _NOTION_ROOT / f"{key}.{'csv' if suffix == 'csv' else 'md'}"


def _as_listed(db: sqlite3.Connection, read: ReadFile, source: Source, skip_reason: str) -> ListedFile:
    match = ExportMatch(replace(source, file=read.file), skip_reason)
    return ListedFile(match, audience_of_source(db, source) or PRIVATE)
