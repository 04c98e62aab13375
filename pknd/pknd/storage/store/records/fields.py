"""Columns of table `record` that duplicate the fields which queries need.

So no query has to search a record's bytes. A new column needs a migration that requests the recomputation
named `fields`.
"""

import re
import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records import copies, hidden, places
from pkn_protocol.records.authorship import is_open_to_assistants
from pkn_protocol.records.deletions import is_deletion
from pkn_protocol.records.drops import is_ancestry_record
from pkn_protocol.records.feed_entries import read_feed_entry
from pkn_protocol.records.ids import BadId, Cid, parse_cid
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.properties import part_text
from pkn_protocol.records.referrals import SOLVED, forbidden_originals_of, is_enclosure, stated_speaker
from pkn_protocol.records.removed_parts import has_bytes_of_file
from pkn_protocol.sign_offs.marks import parse_sign_off
from pknd.storage.store.rows import insert_rows

NAMED_IDS = "(SELECT named FROM named_id WHERE named_id.record = record.rowid)"
"""SQL for the ids that a record refers to. What the ids mean depends on the record's kind.

A version names its co-writers. A sign-off names the requests that it answers. A `copies` record names
versions.

A comment names the items that it links to. A comment that marks a question as solved also names the solving
answer.

A retraction names the original comments that must not be copied again. A `hidden` record names the note from
which an enclosure was made.
"""
STATUS_MARK = "!status"
"""The value of the column `mark` for a progress report by a person who forwards a question."""
PROPERTIES_MARK = "!properties"
"""The value of the column `mark` for a `hidden` record with an item's properties."""
KEPT_BYTES_MARK = "!bytes"
"""The value of the column `mark` for a `hidden` record with bytes of a file, of which there may be many."""
_RECORD_ID_PATTERN = re.compile(r"bafyrei[a-z2-7]{52}")


class RecordFields(NamedTuple):
    """The columns of table `record` that are copied from a record's fields."""

    signer: bytes
    subject: bytes | None = None
    """The id of the record that a comment, or a record with hidden comments, is about."""
    mark: str | None = None
    url: str | None = None
    source_hash: bytes | None = None
    has_patch: bool = False
    has_quote: bool = False
    has_mentions: bool = False
    has_targets: bool = False
    has_draft: bool = False
    has_page_sketch: bool = False
    is_derived: bool = False
    is_join: bool = False
    """Whether the version only records the merge of the versions that it replaces."""
    is_notice: bool = False
    """Whether the version is the redirect notice that an audience change leaves in the old item."""
    sets_trash: bool = False
    is_deletion: bool = False
    dated: int | None = None
    has_feed: bool = False
    feed_url: str | None = None
    is_enclosure: bool = False
    """Whether the version is an enclosure: a note for one person that is attached to a comment."""
    brings: bytes | None = None
    """The id of the note that is attached to a comment, if the note is meant for its recipient to read.

    The value is None if the note is an invitation, or if the recipient is to forward the note.
    """
    speaker: str | None = None
    """The name of the person whose words the record only repeats, as a referral or a kept note does."""
    tells: bytes | None = None
    """The owner to whom the writer of a public comment may be named."""
    is_open_to_assistants: bool = False
    is_bridge: bool = False


FIELD_COLUMNS = ", ".join(RecordFields._fields)
FIELD_PLACEHOLDERS = ", ".join("?" * len(RecordFields._fields))


def fields_of(record: Record) -> RecordFields:
    body = record.body
    if isinstance(body, Item):
        return RecordFields(
            record.by,
            url=body.url,
            source_hash=body.source,
            has_mentions=bool(body.mentions),
            has_targets=body.targets is not None,
            has_draft=body.draft is not None,
            has_page_sketch=body.page_sketch is not None,
            is_derived=body.derived_from is not None,
            is_join=body.joined,
            dated=record.dated,
            has_feed=body.feed is not None and record.audience == "private",
            feed_url=mark.feed if (mark := read_feed_entry(record)) else None,
            is_notice=is_move_notice(record),
            is_enclosure=is_enclosure(record),
            speaker=stated_speaker(record),
            is_open_to_assistants=is_open_to_assistants(record),
        )
    if isinstance(body, Comment):
        return RecordFields(
            record.by,
            subject=body.about,
            mark=body.mark if body.status is None else STATUS_MARK,
            has_patch=body.patch is not None,
            has_quote=body.quote is not None,
            has_mentions=bool(body.mentions),
            brings=None if body.onward or body.introduces else body.encloses,
            tells=None if record.audience else body.tells,
            speaker=stated_speaker(record),
        )
    if record.kind == hidden.KIND:
        return RecordFields(record.by, subject=hidden.about_of(record), mark=_mark_of_hidden(record))
    sets_trash = False
    if record.kind == places.KIND:
        sets_trash = places.read_placement(record).trash is not None
    elif record.kind == "retraction":
        sets_trash = places.read_placement(record).is_restorable
    return RecordFields(
        record.by,
        sets_trash=sets_trash,
        is_deletion=is_deletion(record),
        is_bridge=is_ancestry_record(record),
    )


def index_named_ids(db: sqlite3.Connection, records: Iterable[tuple[int, Record]]) -> None:
    """Index the ids that each (row, record) refers to; see `NAMED_IDS`."""
    if rows := [(row, named) for row, record in records for named in _list_referenced_ids(record)]:
        insert_rows(db, "INSERT INTO named_id (record, named)", 2, rows, suffix="ON CONFLICT DO NOTHING")


def _list_referenced_ids(record: Record) -> Iterable[bytes]:
    if isinstance(record.body, Item):
        return record.body.writers
    if record.kind == copies.KIND:
        return copies.read_copies(record)
    if record.kind == hidden.KIND:
        source = hidden.sent_from(record)
        return (source,) if source else ()
    if sign_off := parse_sign_off(record):
        return sign_off.answers
    if record.kind == "retraction":
        return forbidden_originals_of(record)
    if not isinstance(comment := record.body, Comment):
        return ()
    solution = comment.base if comment.mark == SOLVED else ()
    return (*_linked_ids(comment.text), *solution)


def _linked_ids(text: str) -> Iterator[Cid]:
    for encoded_id in _RECORD_ID_PATTERN.findall(text):
        with suppress(BadId):
            yield parse_cid(encoded_id)


def _mark_of_hidden(record: Record) -> str | None:
    if has_bytes_of_file(record):
        return KEPT_BYTES_MARK
    return None if part_text(record) is None else PROPERTIES_MARK
