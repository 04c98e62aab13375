"""Finding duplicate items, and the reasons to keep both."""

import sqlite3
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file
from pknd.items.publishing.preconditions import Precondition, same_heads, same_remarks
from pknd.items.sources.existing_items import has_content
from pknd.items.versions.editors import controls_item
from pknd.items.versions.item_text import load_versions
from pknd.social.circles.membership import writing_key
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.items.audience_changes import (
    has_head,
)
from pknd.storage.store.records.items.links import LINKS_TO_ITEM
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import decode_stored, get_record
from pknd.storage.store.sources.source_files import Source, all_sources

INCOMPLETE = "the other copy has not arrived whole"


@value_class
class DuplicatePair:
    """Versions of two items that may be duplicates. `local` was published from a file on this machine."""

    source: Source
    local: Record
    other: Record
    preconditions: tuple[Precondition, ...]


def find_candidates(db: sqlite3.Connection, me: AuthorId) -> Iterator[DuplicatePair]:
    versions_by_key: dict[object, list[Record]] = defaultdict(list)
    for (block,) in db.execute(
        "SELECT block FROM record JOIN payload ON payload.record = record.rowid"
        " WHERE author = ? AND shown AND item NOT IN (SELECT item FROM source) ORDER BY head DESC, time",
        (me,),
    ):
        versions_by_key[_match_key(record := decode_stored(block))].append(record)
    for source in reversed(all_sources(db)):
        if (stored := get_record(db, source.record)) is not None:
            for other in versions_by_key[_match_key(stored.record)]:
                if not has_head(db, other.item_id):
                    continue
                head_checks = (same_heads(state_of(db, item)) for item in (source.item, other.item_id))
                yield DuplicatePair(
                    source, stored.record, other, (*head_checks, same_remarks(db, source.item))
                )


def are_certain_duplicates(db: sqlite3.Connection, pair: DuplicatePair) -> bool:
    """Tell whether two computers have put equal items into one folder, and both are still there."""
    local, other = (state_of(db, item) for item in (pair.source.item, pair.other.item_id))
    are_live = all(state.heads and not state.is_trashed for state in (local, other))
    return are_live and local.path == other.path and pair.local.by != pair.other.by


def _match_key(record: Record) -> object:
    """Return a key that is equal for versions that may have been imported from the same file."""
    item = record.body
    if not isinstance(item, Item) or item.payload is None:
        return record.id
    return record.kind, record.audience, record.expires, item.name, item.title, item.tags, item.payload.size


def both_items_match_file(pair: DuplicatePair) -> bool:
    try:
        parsed = capture_file(pair.source.path)
    except DomainError, OSError:
        return False
    return has_content(pair.local, parsed) and has_content(pair.other, parsed)


def reasons_to_keep(
    db: sqlite3.Connection, pairs: list[DuplicatePair], people: PeopleView
) -> list[str | None]:
    reasons = {pair.source.item: _reason_to_keep(db, pair, people) for pair in pairs}
    query = f"SELECT item FROM record WHERE {LINKS_TO_ITEM} AND head"  # noqa: S608
    backlinks = {item: [other for (other,) in db.execute(query, (item,))] for item in reasons}
    # A copy that stays keeps the copies that it links to.
    while linked_items := [
        item
        for item, reason in reasons.items()
        if not reason and any(reasons.get(linking_item, True) for linking_item in backlinks[item])
    ]:
        reasons |= dict.fromkeys(linked_items, "another text links to it")
    return [reasons[pair.source.item] for pair in pairs]


def _reason_to_keep(db: sqlite3.Connection, pair: DuplicatePair, people: PeopleView) -> str | None:
    local_first, other_first, other_version = (
        get_record(db, cid) for cid in (pair.source.item, pair.other.item_id, pair.other.id)
    )
    if (
        local_first is None
        or other_first is None
        or other_version is None
        or not is_complete(db, other_version.rowid)
    ):
        return INCOMPLETE
    # Both machines choose the same copy, even while they are not connected.
    if (local_first.record.time, local_first.record.id) < (other_first.record.time, other_first.record.id):
        return "the spare one is on the other computer"
    rows = db.execute(
        "SELECT block FROM record WHERE item = ? AND id <> ? AND kind <> 'hidden'",
        (local_first.record.id, pair.local.id),
    )
    # An import may write a second version that only adds links.
    for record in [decode_stored(block) for (block,) in rows]:
        if _match_key(record) != _match_key(pair.local) or not both_items_match_file(
            replace(pair, other=record)
        ):
            return "it has edits or remarks"
    return None if pair.local.audience == PRIVATE else _reason_not_to_redirect(db, pair, people)


def _reason_not_to_redirect(db: sqlite3.Connection, pair: DuplicatePair, people: PeopleView) -> str | None:
    """Say why the other item cannot get the version that claims a shared copy."""
    kept = state_of(db, pair.other.item_id)
    if kept.is_trashed:
        return "the other copy is in the trash"
    if not controls_item(kept, people):
        return "you may no longer change them"
    if any(may_gain_readers(db, item, people) for item in (kept.item, pair.source.item)):
        return "later members of the team may not read it"
    heads = load_versions(db, kept.heads)
    if len(heads) != 1:
        return "the other copy has several current versions"
    return None if is_complete(db, heads[0].rowid) else INCOMPLETE


def may_gain_readers(db: sqlite3.Connection, item: Cid, people: PeopleView) -> bool:
    """Tell whether a new version of an item could reach a member who joined without the history.

    Outside teams it cannot, since whoever gets an audience's current key gets the earlier ones too.
    """
    version = current_version(db, item)
    if version is None or not name_in(audience := version.record.audience or ""):
        return False
    key = writing_key(db, people, audience)
    query = "SELECT 1 FROM record WHERE inner = ? AND +scope = ?"
    return key is None or db.execute(query, (version.rowid, key.tag)).fetchone() is None
