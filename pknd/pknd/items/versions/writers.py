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

_UNKNOWN = OtherWriters(has_unknown=True)
_MAX_SOURCES = 64
"""Number of texts that are followed from one item, through copies of copies."""


def find_other_writers(
    db: sqlite3.Connection, sources: Iterable[Cid], me: AuthorId, *, files_are_own: bool = False
) -> OtherWriters:
    """Find who else wrote in the `sources`: items, versions or suggestions. A version counts as its item.

    With `files_are_own`, a file that the user uploaded or imported into a team counts as her writing.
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
    writers = OtherWriters(has_unknown=has_gaps or bool(drops_of(db, item)))
    suggestions = _accepted_suggestions(db, item)
    sources = set(suggestions.values())
    examined_sources = set[Cid]()
    for version in versions:
        record = version.record
        body = body_of(record)
        people = frozenset(authors_of(record)) - {me}
        may_be_foreign = _has_foreign_origin(record) or (_is_from_file(record) and not files_are_own)
        writers |= OtherWriters(people, is_by_assistant(record), record.author == me and may_be_foreign)
        origins = {*body.was, *filter(None, [body.derived_from])}
        if record.id in suggestions:
            origins.add(suggestions[record.id])
        sources |= origins
        if record.author != me or OTHERS_FIELD not in record.extra:
            continue
        named_writers = stored_other_writers(db, version.rowid)
        if named_writers or record.extra[OTHERS_FIELD] is False:
            # A file that got new readers has an unknown writer only because it is a file.
            is_moved_file = files_are_own and record.kind == "file" and bool(body.was)
            writers |= OtherWriters(named_writers.people) if is_moved_file else named_writers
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


def _is_from_file(version: Record) -> bool:
    """Tell whether a version is a file or a team's import, of which pkn cannot know the writer."""
    is_team_import = BATCH_FIELD in version.extra and name_in(version.audience or "") is not None
    return version.kind == "file" or is_team_import


def _has_foreign_origin(version: Record) -> bool:
    """Tell whether a version's author only stored it, so that its words may be anybody's."""
    body = body_of(version)
    is_passed_on = body.speaker is not None or body.referral is not None
    is_from_web = has_page(version) or body.feed is not None
    is_rescued = RESCUED_FIELD in version.extra or body.annex is not None
    return is_passed_on or is_from_web or is_rescued
