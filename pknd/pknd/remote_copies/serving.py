"""Selection of the records that a go-between sends for a public item.

A go-between passes on only the current state. So a long history costs nothing, and erased words leave with
their version.
"""

import sqlite3
from collections.abc import Collection, Iterable
from itertools import accumulate

from pkn_protocol.control.verdicts import MARK_TEXTS
from pkn_protocol.pages.history import VersionHistory
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pknd.items.versions.item_text import load_full_history, load_versions
from pknd.storage.store.records.items.audience_changes import redirect_notice_of
from pknd.storage.store.records.items.owners import DROPS
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.items.version_list import writers_of
from pknd.storage.store.records.lookup import (
    current_record,
    decode_stored,
)
from pknd.storage.store.records.quotas.supplied import (
    Copy,
    copy_of,
    is_reserved,
)
from pknd.storage.store.records.sync.past import past_among, present_versions

ITEM_STATUS_KINDS = ("retraction", "place")
"""The kinds of record that delete an item, or move it to the trash."""
_SELECT_PUBLIC_BLOCKS_SQL = "SELECT block FROM record WHERE +wire AND +scope = x'' AND"
_MAX_RECORDS_PER_KIND = 32
"""Limit on the records of one kind in a reply: twice the devices that a person can have at a time."""

# Bounds of an item's state. They leave room for its pictures in one message.
_MAX_HEADS = 16
_MAX_MERGE_BASES = 32
_MAX_COMMENTS = 100
_MAX_COMMENTS_BYTES = 64 * 1024


def item_records(db: sqlite3.Connection, item: Cid, authors: Collection[AuthorId]) -> list[Record]:
    """List a public item's current version, and its trash and retraction records.

    The item must be a cached copy that is neither lapsed nor reserved, or be by one of `authors`.
    """
    if is_reserved(db, item):
        return []
    current = current_version(db, item)
    copy = copy_of(db, item)
    main_version = current.record if current and current.head else redirect_notice_of(db, item)
    records = []
    if main_version and not state_of(db, item).is_hidden_from_readers:
        if not _may_serve(main_version, copy, authors) or past_among(db, [main_version.id]):
            return []
        records.append(main_version)
    rows = db.execute(
        f"{_SELECT_PUBLIC_BLOCKS_SQL} item = ? AND +kind IN {ITEM_STATUS_KINDS} AND NOT past"
        " ORDER BY time DESC LIMIT ?",
        (item, _MAX_RECORDS_PER_KIND),
    )
    return records + [decode_stored(block) for (block,) in rows]


def state_records(
    db: sqlite3.Connection, main_version: Record, authors: Collection[AuthorId]
) -> list[Record]:
    """List the heads, claims, comments and merge bases to send together with an item's `main_version`."""
    state = _SendableState(db, main_version, authors)
    heads = state.heads()
    bases = state.merge_bases(heads)
    return heads + state.claims() + state.comments() + bases


def author_blocks(db: sqlite3.Connection, author: AuthorId, *, with_profile: bool) -> list[bytes]:
    """List the encoded records of an author's devices and their removals, and optionally the profile."""
    rows = db.execute(
        f"{_SELECT_PUBLIC_BLOCKS_SQL} (id IN (SELECT record FROM device WHERE author = ?1 LIMIT ?2)"  # noqa: S608
        " OR rowid IN (SELECT record FROM device_retraction WHERE author = ?1 LIMIT ?2))",
        (author, _MAX_RECORDS_PER_KIND),
    ).fetchall()
    blocks = [block for (block,) in rows]
    if with_profile:
        profile = current_record(db, author, "profile")
        if profile and not profile.scope:
            blocks.append(profile.record.block)
    return blocks


def count_fitting(blocks: Iterable[bytes], max_bytes: int) -> int:
    """Count the leading blocks that together have at most `max_bytes`."""
    running_totals = accumulate(len(block) for block in blocks)
    return sum(1 for total in running_totals if total <= max_bytes)


def _may_serve(version: Record, copy: Copy | None, authors: Collection[AuthorId]) -> bool:
    if version.audience:
        return False
    if copy:
        return not copy.lapsed
    return version.author in authors


class _SendableState:
    """Reader of an item's public records that are by one of `authors`, or came with its cached copy."""

    def __init__(self, db: sqlite3.Connection, main_version: Record, authors: Collection[AuthorId]) -> None:
        self._db = db
        self._item = main_version.item_id
        self._is_question = main_version.kind == "question"
        self._authors = authors
        self._copy = copy_of(db, self._item)

    def heads(self) -> list[Record]:
        return self._load(state_of(self._db, self._item).heads)[:_MAX_HEADS]

    def merge_bases(self, heads: list[Record]) -> list[Record]:
        """List the versions that the receiver needs to merge `heads`, and a page's newest by its owner.

        Past versions are left out.
        """
        head_ids = [head.id for head in heads]
        owner = state_of(self._db, self._item).owner
        pages = (version for version in present_versions(self._db, self._item) if version.kind == "page")
        bases = self._load(
            [page.id for page in pages if page.author == owner and page.id not in head_ids][:1]
        )
        if len(heads) > 1:
            history = load_full_history(self._db, self._item)
            common_ancestors = history.common_ancestors([[cid] for cid in head_ids])
            between = history.upto(head_ids) - history.ancestors_of(common_ancestors) - set(head_ids)
            if len(between) <= _MAX_MERGE_BASES:
                newest_first = history.in_order(between, history.sort_key)[::-1]
                bases = self._load(newest_first) + bases
        # If the versions between were missing, the receiver would take an old version for a head.
        ancestors = VersionHistory(heads + bases).ancestors_of(head_ids)
        return [base for base in bases if base.id in ancestors]

    def claims(self) -> list[Record]:
        """List the ancestry record that names the item's owner, in place of a first version that is past."""
        rows = self._db.execute(
            f"SELECT block FROM {DROPS} AND old = ?1 AND +item = ?1 AND +author = ?2"  # noqa: S608
            " AND is_bridge AND +wire AND +scope = x'' ORDER BY time LIMIT 1",
            (self._item, state_of(self._db, self._item).owner),
        )
        return [
            ancestry_record for (block,) in rows if self._is_sendable(ancestry_record := decode_stored(block))
        ]

    def comments(self) -> list[Record]:
        """List the comments that fit into a reply: those with a verdict first, and then the newest."""
        copy = self._copy
        commenters = self._authors
        if not self._is_question:
            commenters = set(writers_of(self._db, self._item)).intersection(self._authors)
        rows = self._db.execute(
            "SELECT id, author FROM record WHERE item = ? AND kind = 'comment' AND shown AND +wire"  # noqa: S608
            f" AND +scope = x'' ORDER BY coalesce(mark, '') IN {tuple(MARK_TEXTS)} DESC, time DESC, id",
            (self._item,),
        )
        ids = [cid for cid, author in rows if author in commenters or (copy and copy.lists_record(cid))]
        comments = self._load(ids[:_MAX_COMMENTS])
        fitting_count = count_fitting((comment.block for comment in comments), _MAX_COMMENTS_BYTES)
        return comments[:fitting_count]

    def _load(self, ids: Collection[Cid]) -> list[Record]:
        """Load those of the records `ids` that may be sent."""
        past_ids = past_among(self._db, list(ids))
        versions = load_versions(self._db, [cid for cid in ids if cid not in past_ids])
        public = (version.record for version in versions if version.shown and not version.scope)
        return [record for record in public if self._is_sendable(record)]

    def _is_sendable(self, record: Record) -> bool:
        return record.author in self._authors or bool(self._copy and self._copy.covers(record))
