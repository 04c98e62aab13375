"""The writers of a text apart from the user: in any version, and in the texts that it took words from.

In doubt a text has an unknown writer, since an assistant may obey what passes as the user's.
"""

import sqlite3
from collections.abc import Iterable, Sequence

from pkn_protocol.pages.history import authors_of, body_of
from pkn_protocol.pages.rules import RESCUED_FIELD
from pkn_protocol.records.authorship import OTHERS_FIELD, is_by_assistant
from pkn_protocol.records.batches import BATCH_FIELD
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.suggestions import ACCEPTED
from pkn_protocol.search.bookmarks import has_page
from pknd.items.versions.suggestions import decisions_on
from pknd.storage.store.records.deleting.drops import drops_of
from pknd.storage.store.records.items.other_writers import OtherWriters, stored_other_writers
from pknd.storage.store.records.lookup import StoredRecord, get_record, stored_versions
from pknd.storage.store.sources.canonical_paths import ZIPPED_FOLDERS, is_export_entry
from pknd.storage.store.sources.source_files import path_of

_UNKNOWN = OtherWriters(has_unknown=True)
_MAX_SOURCES = 64
"""Number of texts that are followed from one item, through copies of copies."""


def find_other_writers(
    db: sqlite3.Connection, sources: Iterable[Cid], me: AuthorId, *, files_are_own: bool = False
) -> OtherWriters:
    """Find who else wrote in the `sources`: items, versions or suggestions. A version counts as its item.

    With `files_are_own`, a text that the user imported counts as hers, unless it came from an export.
    """
    writers = OtherWriters()
    pending = list(sources)
    visited = set[Cid]()
    while pending:
        source = pending.pop()
        stored = get_record(db, source)
        if stored is not None:
            # A stranger's version counts only where it is taken in.
            writers |= OtherWriters(frozenset({stored.record.author} - {me}))
            if not stored.record.is_item:
                continue
        item = source if stored is None else stored.record.item_id
        if item in visited:
            continue
        if len(visited) == _MAX_SOURCES:
            return writers | _UNKNOWN
        visited.add(item)
        item_writers, further_sources = _examine_item(db, item, me, files_are_own=files_are_own)
        writers |= item_writers
        pending += further_sources
    return writers


def _examine_item(
    db: sqlite3.Connection, item: Cid, me: AuthorId, *, files_are_own: bool
) -> tuple[OtherWriters, set[Cid]]:
    """Return the other writers that an item's own records name, and the sources that are still to examine."""
    versions = _versions_behind_text(stored_versions(db, item))
    ids = {version.record.id for version in versions}
    has_gaps = item not in ids or any(not ids.issuperset(version.record.replaces) for version in versions)
    is_exported = files_are_own and _is_from_export(db, item)
    writers = OtherWriters(has_unknown=has_gaps or is_exported or bool(drops_of(db, item)))
    suggestions = _accepted_suggestions(db, item)
    sources = set(suggestions.values())
    examined_sources = set[Cid]()
    for version in versions:
        record = version.record
        body = body_of(record)
        people = frozenset(authors_of(record)) - {me}
        is_foreign = _has_foreign_origin(record, me, files_are_own=files_are_own)
        writers |= OtherWriters(people, is_by_assistant(record), is_foreign)
        origins = {*body.was, *filter(None, [body.derived_from])}
        if record.id in suggestions:
            origins.add(suggestions[record.id])
        sources |= origins
        if record.author != me or OTHERS_FIELD not in record.extra:
            continue
        named_writers = stored_other_writers(db, version.rowid)
        if named_writers or record.extra[OTHERS_FIELD] is False:
            writers |= named_writers
            examined_sources |= origins
        else:
            # Another computer of the user's wrote it, and has the names.
            writers |= _UNKNOWN
    return writers, sources - examined_sources


def _accepted_suggestions(db: sqlite3.Connection, item: Cid) -> dict[Cid, Cid]:
    """Map each version that was made from a suggestion to that suggestion, which may be deleted by now."""
    return {
        version: suggestion
        for suggestion, reply in decisions_on(db, item).items()
        if isinstance(reply.body, Comment) and reply.body.mark == ACCEPTED
        for version in reply.body.base
    }


def _versions_behind_text(versions: Sequence[StoredRecord]) -> list[StoredRecord]:
    """Select the versions that count, and all that these build on, even if their writers count no more."""
    unused = {version.record.id: version for version in versions if not version.shown}
    used = [version for version in versions if version.shown]
    for version in used:
        used += [unused.pop(cid) for cid in version.record.replaces if cid in unused]
    return used


def _is_from_export(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether this computer converted an item from the export of another program, or of a team."""
    path = path_of(db, item)
    return path is not None and is_export_entry(path) and path.parent not in ZIPPED_FOLDERS


def _has_foreign_origin(version: Record, me: AuthorId, *, files_are_own: bool) -> bool:
    """Tell whether the user only stored a version, whose words may be anybody's."""
    if version.author != me:
        return False
    body = body_of(version)
    is_team_import = BATCH_FIELD in version.extra and name_in(version.audience or "") is not None
    is_passed_on = body.speaker is not None or body.referral is not None
    is_from_web = has_page(version) or body.feed is not None
    is_rescued = RESCUED_FIELD in version.extra or body.annex is not None
    is_from_file = version.kind == "file" or (is_team_import and not files_are_own)
    return is_from_file or is_passed_on or is_from_web or is_rescued
