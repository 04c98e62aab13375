"""Matching of local files to items that the user already published, so that imports make no duplicates."""

import sqlite3
from dataclasses import replace
from functools import cache, partial

from pkn_protocol.control.kinds import Kind
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.ancestry import Ancestry
from pknd.formats.capture.notes.titles import is_generic_title
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES, ParsedContent
from pknd.items.contents.hidden_comments import insertions_of, strip_hidden_comments
from pknd.items.contents.inline_photos import find_inline_originals
from pknd.items.contents.payloads import is_content_of, possible_sizes, removed_parts_in_file
from pknd.items.contents.removed_parts import removed_parts_of
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.files import LOCATION_LEAK_DIGEST, may_have_moved
from pknd.items.sources.renamed_tags import apply_renamings
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid, get_record, stored_versions
from pknd.storage.store.settings import LACKS_REMOVED_PARTS
from pknd.storage.store.social.own_settings import has_met_other_device
from pknd.storage.store.social.recovery import recovery_progress
from pknd.storage.store.sources.source_files import Source, SourceFile, sources_larger_than, sources_of


class ExistingItemMatcher:
    """Matcher of files to existing items, for files that this machine has no record of publishing.

    That happens after the database was lost, or if another of the user's machines published the file.
    """

    def __init__(self, db: sqlite3.Connection, me: AuthorId) -> None:
        self.matched_sources: list[Source] = []
        self._rows_by_size: dict[int, list[int]] = {}
        """Row ids of the candidate versions, by content size.

        The versions of one size are loaded only when a file of that size is matched.
        """
        self._records_by_size_name: dict[tuple[int, str | None], list[Record]] = {}
        self._large_sources: dict[str, list[Source]] | None = None
        """The sources of large contents by file name. They are loaded for the first new large file."""
        self._me = me
        self._matched_items: set[Cid] = set()
        self._has_other_devices = has_met_other_device(db)
        self._may_lack_sources = may_lack_sources(db)
        if not self._may_lack_sources:
            return
        is_left_out = cache(partial(_is_deleted_or_bound, db))
        # The local file may match an old version, if the item was edited since.
        for content_size, row, item, is_head in db.execute(
            "SELECT payload.size, record.rowid, record.item, record.head"
            " FROM payload JOIN record ON record.rowid = payload.record"
            " WHERE record.author = ? AND record.shown AND record.item NOT IN (SELECT item FROM source)"
            " ORDER BY NOT record.head, record.rowid",
            (me,),
        ):
            if is_head or not is_left_out(Cid(item)):
                self._rows_by_size.setdefault(content_size, []).append(row)

    def match_file(self, db: sqlite3.Connection, file: SourceFile, parsed: ParsedContent) -> Source | None:
        """Find a published item that has the same name and content as a file. This call blocks."""
        if (source := self._match_moved_large_file(db, file, parsed)) is not None:
            return source
        if not self._rows_by_size and not self._records_by_size_name:
            return None
        candidates = [
            record
            for size in possible_sizes(parsed)
            for record in self._find_candidates(db, size, parsed.name)
        ]
        # Prefer an item that also has the file's title. No item matches twice.
        for record in sorted(candidates, key=lambda candidate: not _has_same_metadata(candidate, parsed)):
            if record.item_id not in self._matched_items and has_content(record, parsed):
                self._matched_items.add(record.item_id)
                self._records_by_size_name[_size_and_name(record)].remove(record)
                # Without a digest the file counts as changed, so the next version gets the file's metadata.
                digest = file.digest if _may_come_from_file(db, record, parsed) else b""
                source = Source(replace(file, digest=digest), record.item_id, record.id)
                self.matched_sources.append(source)
                return source
        return None

    def advance_source(
        self, db: sqlite3.Connection, source: Source, file: SourceFile, parsed: ParsedContent
    ) -> Source:
        """Link a changed file to a later version of its item, if that version already has the new content.

        `source` is the file's current link to a version. It is returned unchanged if no such later version
        exists.

        The later version may come from another of the user's machines, or from a colleague's copy of the
        file. It may also have been published here before a backup was restored.
        """
        if source.digest == file.digest or source.path != file.path:
            return source
        if _is_only_touched(db, source, file, parsed):
            self.matched_sources.append(replace(source, file=file))
            return self.matched_sources[-1]
        state = state_of(db, source.item)
        if (not self._may_lack_sources and state.circle is None) or state.heads == (source.record,):
            return source
        shown_versions = [stored.record for stored in stored_versions(db, source.item) if stored.shown]
        ancestry = Ancestry({version.id: version.replaces for version in shown_versions})
        ancestor_ids = ancestry.upto([source.record])
        sizes = possible_sizes(parsed)
        matches_metadata = (
            _has_same_metadata if source.file.content == file.content else partial(_may_come_from_file, db)
        )
        for version in shown_versions:
            payload = body_of(version).payload
            is_head = version.id in state.heads
            if (
                version.id in ancestor_ids
                or payload is None
                or payload.size not in sizes
                or not matches_metadata(version, parsed)
            ):
                continue
            is_own = self._may_lack_sources and version.author == self._me
            is_eligible = (is_own and self._has_other_devices) or (
                (is_own or is_head or body_of(version).source is not None)
                and source.record in ancestry.upto([version.id])
            )
            if is_eligible and has_content(version, parsed):
                self.matched_sources.append(Source(file, source.item, version.id))
                return self.matched_sources[-1]
        return source

    def _match_moved_large_file(
        self, db: sqlite3.Connection, file: SourceFile, parsed: ParsedContent
    ) -> Source | None:
        """Find the item of a large file that has got a new time on its way to another disk or folder."""
        if parsed.path is None or parsed.is_temporary or is_uploaded(file.path):
            return None
        if self._large_sources is None:
            self._large_sources = {}
            for source in sources_larger_than(db, LARGE_FILE_BYTES):
                self._large_sources.setdefault(source.path.name, []).append(source)
        for source in self._large_sources.get(file.path.name, ()):
            is_free = source.item not in self._matched_items and may_have_moved(source, file.path, ())
            if is_free and _is_only_touched(db, source, file, parsed):
                self._matched_items.add(source.item)
                return replace(source, file=replace(source.file, digest=file.digest))
        return None

    def _find_candidates(self, db: sqlite3.Connection, size: int, name: str | None) -> list[Record]:
        """List the user's unmatched versions that have this content size and file name."""
        for row in self._rows_by_size.pop(size, ()):
            stored = get_by_rowid(db, row)
            if stored is not None and isinstance(stored.record.body, Item):
                self._records_by_size_name.setdefault(_size_and_name(stored.record), []).append(stored.record)
        return self._records_by_size_name.get((size, name), [])


def may_lack_sources(db: sqlite3.Connection) -> bool:
    """Tell whether the user may have published files that this database has no record of."""
    return recovery_progress(db) is not None or last_rollback(db) is not None or has_met_other_device(db)


def _may_come_from_file(db: sqlite3.Connection, record: Record, parsed: ParsedContent) -> bool:
    """Tell whether a version could have been imported from a file, judging by metadata such as the tags.

    The content is not compared. The version may have more tags than the file.
    """
    item = body_of(record)
    return any(
        _has_same_metadata(record, replace(parsed, tags=tags))
        or (item.source is not None and set(tags) <= set(item.tags))
        for tags in {parsed.tags, apply_renamings(db, parsed.tags)}
    )


def _size_and_name(record: Record) -> tuple[int, str | None]:
    item = record.body
    if not isinstance(item, Item) or item.payload is None:
        raise TypeError(f"a {record.kind} without a content")
    return item.payload.size, item.name


def _has_same_metadata(record: Record, parsed: ParsedContent) -> bool:
    """Tell whether a version has the same title, tags, kind and date as a file.

    The answer is always True for a version that is not a text.
    """
    item = record.body
    if isinstance(item, Item) and item.payload is not None and not is_text(item.payload):
        # Its title and text come from the content, which is the same.
        return True
    return isinstance(item, Item) and (item.title, item.tags, record.kind, record.dated) == (
        # An import may have given it its folder's name.
        item.title if is_generic_title(parsed.title) else " ".join(parsed.title.split()),
        parsed.tags,
        Kind.PAGE if (record.kind, parsed.kind) == (Kind.PAGE, Kind.NOTE) else parsed.kind,
        parsed.dated,
    )


def has_content(record: Record, parsed: ParsedContent) -> bool:
    """Tell whether a version has exactly the content of a file. This reads and hashes the file."""
    item = record.body
    if not isinstance(item, Item) or (payload := item.payload) is None:
        return False
    return any(is_content_of(parsed, payload, verbatim=keeps_metadata) for keeps_metadata in (False, True))


def _is_only_touched(db: sqlite3.Connection, source: Source, file: SourceFile, parsed: ParsedContent) -> bool:
    """Tell whether a large file has a new time, but the bytes that were published from it. Blocking."""
    has_new_time = parsed.path is not None and source.file.content != file.content
    if not has_new_time or source.digest in (b"", LOCATION_LEAK_DIGEST):
        return False
    version = get_record(db, source.record)
    return version is not None and is_file_of(db, version.record, parsed)


def is_file_of(db: sqlite3.Connection, version: Record, parsed: ParsedContent) -> bool:
    """Tell whether a version has every byte of a large file, counting what readers do not get. Blocking."""
    payload = body_of(version).payload
    if payload is None or parsed.path is None:
        return False
    if payload.size == parsed.size and is_content_of(parsed, payload, verbatim=True):
        return True
    if parsed.media_type.startswith(("image/", "video/")) and parsed.text is None:
        parts = removed_parts_in_file(parsed.path, payload)
        is_copied_later = LACKS_REMOVED_PARTS.of(version.id).exists(db)
        return parts is not None and (is_copied_later or parts == removed_parts_of(db, version))
    kept_comments = insertions_of(db, version)
    kept_photos = removed_parts_of(db, version)
    if not (kept_comments or kept_photos) or not is_content_of(parsed, payload, verbatim=False):
        return False
    shared, comments = strip_hidden_comments(parsed)
    return comments == kept_comments and find_inline_originals(shared) == kept_photos


def is_another_mail(version: StoredRecord | None, mail: ParsedContent) -> bool:
    """Tell whether a file has changed since it was stored as this mail. Blocking."""
    if version is None or (payload := body_of(version.record).payload) is None:
        return False
    # An earlier release may have stored it as a note, in another encoding.
    return payload.type == mail.media_type and not has_content(version.record, mail)


def _is_deleted_or_bound(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item is in the user's trash, or is the earlier one of an item that has a file."""
    state = state_of(db, item)
    is_bound = not state.heads and bool(sources_of(db, current_item_id(db, item)))
    return is_bound or state.is_hidden_from_readers or state.is_in_own_trash
