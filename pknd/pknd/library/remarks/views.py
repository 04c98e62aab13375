"""Conversion of an item's remarks into the reply types of the control API."""

from __future__ import annotations

import sqlite3
from collections.abc import Container, Sequence
from dataclasses import replace

from pkn_protocol.control.items import (
    Comment,
    ItemDetail,
    RatingBy,
    Ratings,
    ShareBy,
    TagBy,
)
from pkn_protocol.control.verdicts import MARK_TEXTS
from pkn_protocol.records import model
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.quotes import is_resolved, text_without_quote
from pknd.library.contents.hidden_comments import as_written
from pknd.library.links.mention_names import mentions_in
from pknd.library.remarks.answer_notes import origin_of, speaker_of
from pknd.library.remarks.conversation import conversation_of, in_conversation
from pknd.library.remarks.erased_quotes import QuoteFilter
from pknd.library.remarks.quotes import in_reply
from pknd.library.remarks.resolving import thread_marks
from pknd.library.remarks.verdicts import verdicts_on
from pknd.library.versions.editors import governs
from pknd.library.versions.history import named, writer_of
from pknd.library.versions.item_text import held_versions
from pknd.library.versions.suggestion_views import with_suggestions
from pknd.library.versions.suggestions import waiting_suggestions
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import earlier_items
from pknd.storage.store.records.conversations import read_side
from pknd.storage.store.records.drops import dropped_versions
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.remarks import Remarks, name_of, times_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.supplied import copy_of


def comments_of(
    db: sqlite3.Connection,
    comments: Sequence[StoredRecord],
    view: PeopleView,
    *,
    versions: Container[Cid],
    files: BlockFiles | None = None,
) -> tuple[Comment, ...]:
    """Convert an item's comments to the API's format, oldest first. `files` is for `QuoteFilter`."""
    if not comments:
        return ()
    quotes = QuoteFilter(db, files, comments[0].record.item_id)
    newest: dict[tuple[AuthorId, Cid], model.Record] = {}
    names: dict[Cid, Cid] = {}
    for held in comments:
        name = name_of(held.record)
        # Two edits at once leave two versions: the later one counts.
        newest[held.record.author, name] = held.record
        names |= dict.fromkeys((held.record.id, *held.record.replaces), name)
    written = times_of(db, [name for (_, name), record in newest.items() if record.id != name])
    writers = {record.author: record for record in newest.values()}
    called = {author: writer_of(db, view, record) for author, record in writers.items()}
    # Most comments are about a few versions, or answer one another.
    subjects = {one.body.about for one in newest.values() if isinstance(one.body, model.Comment)}
    answered = {cid for cid in subjects if cid not in versions}
    if not answered <= names.keys():
        answered -= dropped_versions(db, comments[0].record.item_id)
    copy = copy_of(db, comments[0].record.item_id)
    through = view.called(copy.supplier) if copy and copy.supplier in view.neighbours else None
    shown = []
    for (author, name), record in newest.items():
        if not isinstance(record.body, model.Comment):
            continue
        about = record.body.about
        is_reply = about in answered and about != record.item
        voucher = view.introducers.get(author)
        text = as_written(db, record, record.body.text) if author == view.me else record.body.text
        comment = Comment(
            cid_text(name),
            *called[author],
            written.get(name, record.time),
            text_without_quote(record.body, text),
            own=author == view.me,
            reply_to=cid_text(names.get(about, about)) if is_reply else None,
            distance=view.distance(author, record.audience),
            voucher=None if voucher in (None, author) else did_key(voucher),
            edited=None if record.id == name else record.time,
            in_circle=record.audience in view.circles
            or (record.audience in view.left and author in view.met_in),
            mentions=mentions_in(view, record.body.text, record.body.mentions, record.audience),
            mark=record.body.mark if record.body.mark in MARK_TEXTS else None,
            quote=in_reply(quote) if (quote := quotes.quote_of(record.body)) else None,
            resolved=is_resolved(thread_marks(db, record, view)) if about not in names else False,
            onward=record.body.onward,
            through=through if copy and copy.covers(record) else None,
        )
        shown.append(comment)
    shown = in_conversation(db, view, newest.values(), shown)
    return tuple(sorted(with_suggestions(db, comments, shown), key=lambda one: (one.time, one.id)))


def with_marks(
    db: sqlite3.Connection, detail: ItemDetail, shown: Sequence[StoredRecord], view: PeopleView
) -> ItemDetail:
    """Return an item's `detail` with its `@Name` mentions, its verdicts and its conversation added.

    If the user may accept suggested edits, also add the undecided ones from before an audience change.
    """
    state = state_of(db, shown[0].record.item_id)
    if state.earlier_items and governs(state, view):
        # The newest arrival stands in for the clock.
        [now] = db.execute("SELECT received FROM record ORDER BY rowid DESC LIMIT 1").fetchone()
        for one in waiting_suggestions(db, earlier_items(db, state.item), now):
            added = comments_of(db, held_versions(db, [one.record.id]), view, versions=one.base)
            detail = replace(detail, comments=tuple(dict.fromkeys((*added, *detail.comments))))
    keys = {
        key for one in shown if isinstance(one.record.body, model.Item) for key in one.record.body.mentions
    }
    version = shown[0].record
    is_question = version.kind == "question"
    return replace(
        detail,
        conversation=conversation_of(db, view, read_side(db, state.item)) if is_question else None,
        speaker=speaker_of(db, version),
        origin=origin_of(db, view, version),
        mentions=mentions_in(view, detail.text, keys, shown[0].record.audience),
        verdicts=verdicts_on(db, shown[0], view, [one.record.id for one in shown]),
    )


def ratings_of(said: Remarks, view: PeopleView) -> Ratings:
    """Summarise an item's ratings: their mean, their count, and who gave the newest ones."""
    count, total = said.rated
    by = (RatingBy(*named(view, author), author == view.me, value) for author, value in said.ratings)
    return Ratings(total / count if count else None, count, tuple(by))


def tags_of(taggings: Sequence[StoredRecord], view: PeopleView) -> tuple[TagBy, ...]:
    return tuple(
        TagBy(tag, *named(view, held.record.author), held.record.author == view.me)
        for held in taggings
        if isinstance(held.record.body, model.Tagging)
        for tag in held.record.body.tags
    )


def shares_of(shares: Sequence[StoredRecord], view: PeopleView) -> tuple[ShareBy, ...]:
    return tuple(
        ShareBy(
            cid_text(name_of(held.record)),
            *named(view, held.record.author),
            held.record.author == view.me,
            held.record.time,
            held.record.body.note,
        )
        for held in shares
        if isinstance(held.record.body, model.Share)
    )
