"""The news as they would be if the user had no private items."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection
from dataclasses import replace

from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.records.model import Record
from pkn_protocol.records.reader_sets import is_for_named_people
from pkn_protocol.search.news import Reason
from pknd.social.trust.view import PeopleView
from pknd.storage.store.news.unread import NewsEntry
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid
from pknd.storage.store.records.private_items import visible_rows

MayKnow = Callable[[sqlite3.Connection, StoredRecord, PrivateItems], bool]
"""Function that tells whether a question is personal news, judged with only some private items."""


def without_private(
    db: sqlite3.Connection,
    entries: Collection[NewsEntry],
    private_items: PrivateItems,
    view: PeopleView,
    may_know: MayKnow,
) -> list[NewsEntry]:
    """Leave out the news of the private items that a request may not see, and their effect on questions."""
    if private_items is PrivateItems.ALL:
        return list(entries)
    visible = visible_rows(db, [entry.rowid for entry in entries], private_items)
    kept_entries = []
    for entry in entries:
        if entry.rowid not in visible:
            continue
        # A question's place in the news would tell that a private note matches it.
        question = get_by_rowid(db, entry.rowid) if entry.piece.reason is Reason.QUESTION else None
        if (
            question is None
            or is_for_named_people(question.record.audience)
            or may_know(db, question, PrivateItems.NONE)
        ):
            kept_entries.append(entry)
        elif reason := _ordinary_reason(entry, question.record, view):
            kept_entries.append(replace(entry, piece=replace(entry.piece, reason=reason)))
    return kept_entries


def _ordinary_reason(entry: NewsEntry, question: Record, view: PeopleView) -> Reason | None:
    """Return the reason why a question is news for a user who does not know its subject, if it is."""
    if entry.piece.watches:
        return Reason.MATCH
    return Reason.PUBLISHED if view.distance(question.author, question.audience) == 1 else None
