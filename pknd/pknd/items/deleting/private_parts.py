"""Erasure of words from the user's properties and hidden comments, which members never got.

Only the private records are replaced, so the versions and remarks that they belong to stay.
"""

import sqlite3
from collections.abc import Iterator

from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import in_drops
from pkn_protocol.records.hidden import about_of, read_insertions
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.properties import all_property_blocks, joined_text, part_text
from pknd.formats.capture.notes.properties import rewrite_properties
from pknd.items.deleting.words import WordMatcher
from pknd.items.publishing.write_checks import UnsignedRecord, hidden_comment_drafts, property_drafts
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.items.hidden_comments import hidden_records, subjects_with_hidden_records
from pknd.storage.store.records.items.properties import property_records
from pknd.storage.store.records.lookup import get_record


def read_private_parts(db: sqlite3.Connection, item: Cid) -> Iterator[tuple[str, str]]:
    """Yield an item's present and earlier properties and hidden comments, each with its label."""
    for _, hidden in _hidden_records_by_subject(db, item):
        for block in all_property_blocks(hidden):
            yield "your private property", block
        for _, comment in _read_comments(hidden):
            yield "your private hidden comment", comment


def plan_private_erasure(db: sqlite3.Connection, item: Cid, words: WordMatcher) -> list[UnsignedRecord]:
    """Draft the records that put "[erased]" in place of the words, and drop the records that had them."""
    drafts = list[UnsignedRecord]()
    dropped_ids = list[Cid]()
    present = property_records(db, item)
    for subject, hidden in _hidden_records_by_subject(db, item):
        comments = _read_comments(hidden)
        if words.matches_any(*(comment for _, comment in comments)):
            cleaned = [(offset, words.erase_from(comment).encode()) for offset, comment in comments]
            drafts += hidden_comment_drafts(subject, cleaned)
            dropped_ids += (record.id for record in hidden if "part" in record.extra)
        if words.matches_any(*all_property_blocks(hidden)):
            dropped_ids += (record.id for record in hidden if part_text(record) is not None)
            if present and about_of(present[0]) == subject.id:
                properties = rewrite_properties(joined_text(present), words.erase_from)
                drafts += property_drafts(subject, properties, present)
    drops = (UnsignedRecord(DROP, PRIVATE, item, ids, preconditions=()) for ids in in_drops(dropped_ids))
    return [*drafts, *drops]


def _hidden_records_by_subject(db: sqlite3.Connection, item: Cid) -> Iterator[tuple[Record, list[Record]]]:
    for cid in subjects_with_hidden_records(db, item):
        if subject := get_record(db, cid):
            hidden = hidden_records(db, item, cid, with_bytes=False)
            yield subject.record, [stored.record for stored in hidden]


def _read_comments(hidden: list[Record]) -> list[tuple[int, str]]:
    return [(offset, comment.decode(errors="replace")) for offset, comment in read_insertions(hidden)]
