"""Conversion of an item's remarks into the reply types of the control API."""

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
from pkn_protocol.records.authorship import has_other_writers
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.quotes import is_resolved, text_without_quote
from pknd.items.links.mention_names import mentions_in
from pknd.items.remarks.answer_notes import keeper_and_carrier, label_speaker, origin_of, speaker_of
from pknd.items.remarks.conversation import add_conversation_details, describe_conversation
from pknd.items.remarks.erased_quotes import QuoteFilter
from pknd.items.remarks.own_text import own_comment_text
from pknd.items.remarks.quotes import to_api_quote
from pknd.items.remarks.resolving import thread_marks
from pknd.items.remarks.sent_notes import describe_other_readers, list_sent_copies
from pknd.items.remarks.telling import go_between_of
from pknd.items.remarks.verdicts import verdicts_on
from pknd.items.versions.editors import controls_item
from pknd.items.versions.history import identify_commenter, identify_person
from pknd.items.versions.item_text import load_versions
from pknd.items.versions.suggestion_views import with_suggestions
from pknd.items.versions.suggestions import find_open_suggestions
from pknd.social.trust.ties import describe_blocked_readers
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.deleting.drops import absent_versions
from pknd.storage.store.records.discussion.conversations import read_side
from pknd.storage.store.records.discussion.remarks import Remarks, first_version_id, times_of
from pknd.storage.store.records.items.audience_changes import earlier_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.quotas.supplied import copy_of


def describe_comments(
    db: sqlite3.Connection,
    comments: Sequence[StoredRecord],
    view: PeopleView,
    *,
    versions: Container[Cid],
    files: BlockFiles | None = None,
) -> tuple[Comment, ...]:
    """Convert an item's comments to the API's format, oldest first.

    `versions` has the ids of the item's versions. `files` lets `QuoteFilter` read the item's text.
    """
    if not comments:
        return ()
    quote_filter = QuoteFilter(db, files, comments[0].record.item_id)
    newest: dict[tuple[AuthorId, Cid], model.Record] = {}
    first_ids: dict[Cid, Cid] = {}
    for stored in comments:
        comment_id = first_version_id(stored.record)
        # Two concurrent edits leave two versions of a comment. The later one counts.
        newest[stored.record.author, comment_id] = stored.record
        first_ids |= dict.fromkeys((stored.record.id, *stored.record.replaces), comment_id)
    first_times = times_of(
        db, [comment_id for (_, comment_id), record in newest.items() if record.id != comment_id]
    )
    record_by_author = {record.author: record for record in newest.values()}
    author_labels = {
        author: identify_commenter(db, view, record) for author, record in record_by_author.items()
    }
    # Most comments are about a few versions, or answer one another.
    target_ids = {record.body.about for record in newest.values() if isinstance(record.body, model.Comment)}
    parent_ids = {cid for cid in target_ids if cid not in versions}
    if not parent_ids <= first_ids.keys():
        parent_ids -= absent_versions(db, comments[0].record.item_id)
    copy = copy_of(db, comments[0].record.item_id)
    reader_set = view.reader_set(state_of(db, comments[0].record.item_id).audience)
    named_people = reader_set.readers | {reader_set.owner} if reader_set else frozenset()
    described = []
    for (author, comment_id), record in newest.items():
        if not isinstance(record.body, model.Comment):
            continue
        about = record.body.about
        is_reply = about in parent_ids and about != record.item
        voucher = view.introducers.get(author)
        comment = Comment(
            cid_text(comment_id),
            *author_labels[author],
            first_times.get(comment_id, record.time),
            own_comment_text(db, record) if author == view.me else text_without_quote(record.body),
            own=author == view.me,
            reply_to=cid_text(first_ids.get(about, about)) if is_reply else None,
            distance=view.distance(author, record.audience),
            voucher=None if voucher in (None, author) else did_key(voucher),
            edited=None if record.id == comment_id else record.time,
            in_circle=record.audience in view.circles
            or (record.audience in view.left_circles and author in view.past_shared_circles),
            mentions=mentions_in(view, record.body.text, record.body.mentions, record.audience),
            mark=record.body.mark if record.body.mark in MARK_TEXTS else None,
            quote=to_api_quote(quote) if (quote := quote_filter.visible_quote(record.body)) else None,
            resolved=is_resolved(thread_marks(db, record, view)) if about not in first_ids else False,
            onward=record.body.onward,
            through=_name_source(view, author, copy.supplier)
            if copy and copy.covers(record)
            else go_between_of(db, view, record),
            item=cid_text(record.item_id),
            tells=record.body.tells is not None,
            named_reader=author in named_people,
            other_writers=has_other_writers(record),
        )
        described.append(comment)
    described = add_conversation_details(db, view, newest.values(), described)
    return tuple(
        sorted(with_suggestions(db, comments, described), key=lambda comment: (comment.time, comment.id))
    )


def _name_source(view: PeopleView, author: AuthorId, supplier: AuthorId) -> str | None:
    """Name a friend who knows a comment's far author, or else the known person who supplied the comment."""
    source = next(iter(view.leads.get(author, ())), supplier)
    return view.peer_label(source) if source in view.neighbours else None


def with_remark_details(
    db: sqlite3.Connection, detail: ItemDetail, shown_versions: Sequence[StoredRecord], view: PeopleView
) -> ItemDetail:
    """Return an item's `detail` with its `@Name` mentions and verdicts (such as "out of date") added.

    For a question, also add its status and forwarding details.

    If the user may accept suggested edits, also add the undecided suggestions that were made before the
    item's audience changed.
    """
    state = state_of(db, shown_versions[0].record.item_id)
    if state.earlier_items and controls_item(state, view):
        # No clock is available here, so use the time at which the newest record arrived.
        [now] = db.execute("SELECT received FROM record ORDER BY rowid DESC LIMIT 1").fetchone()
        for suggestion in find_open_suggestions(db, earlier_items(db, state.item), now):
            suggestion_comments = describe_comments(
                db, load_versions(db, [suggestion.record.id]), view, versions=suggestion.base
            )
            detail = replace(detail, comments=tuple(dict.fromkeys((*suggestion_comments, *detail.comments))))
        shown_ids = {comment.id for comment in detail.comments}
        earlier = tuple(comment for comment in detail.comments_before_trash if comment.id not in shown_ids)
        detail = replace(detail, comments_before_trash=earlier)
    mentioned_people = {
        person
        for stored in shown_versions
        if isinstance(stored.record.body, model.Item)
        for person in stored.record.body.mentions
    }
    version = shown_versions[0].record
    is_question = version.kind == "question"
    sent_copies = list_sent_copies(db, view, state.item) if state.owner == view.me else ()
    speaker = speaker_of(db, version)
    kept_by, carrier = keeper_and_carrier(db, view, version)
    blocked_readers = describe_blocked_readers(view, version.audience, state.owner or version.author)
    other_readers: Sequence[str] = (describe_other_readers(db, view, version, sent_copies), *blocked_readers)
    if detail.in_own_trash:
        other_readers = blocked_readers = ()
    return replace(
        detail,
        conversation=describe_conversation(db, view, read_side(db, state.item)) if is_question else None,
        speaker=speaker,
        speaker_label=label_speaker(view, version, speaker),
        origin=origin_of(db, view, version),
        kept_by=kept_by,
        carrier=carrier,
        sent_copies=sent_copies,
        other_readers="; ".join(filter(None, other_readers)),
        has_blocked_readers=bool(blocked_readers),
        mentions=mentions_in(
            view,
            detail.text and f"{detail.title}\n{detail.text}",
            mentioned_people,
            shown_versions[0].record.audience,
        ),
        verdicts=verdicts_on(db, shown_versions[0], view, [stored.record.id for stored in shown_versions]),
    )


def summarise_ratings(remarks: Remarks, view: PeopleView) -> Ratings:
    """Summarise an item's ratings: their mean, their count, and who gave the newest ones."""
    count, total = remarks.rating_totals
    raters = (
        RatingBy(*identify_person(view, author), author == view.me, value)
        for author, value in remarks.ratings
    )
    return Ratings(total / count if count else None, count, tuple(raters))


def describe_tags(taggings: Sequence[StoredRecord], view: PeopleView) -> tuple[TagBy, ...]:
    return tuple(
        TagBy(tag, *identify_person(view, tagging.record.author), tagging.record.author == view.me)
        for tagging in taggings
        if isinstance(tagging.record.body, model.Tagging)
        for tag in tagging.record.body.tags
    )


def describe_shares(shares: Sequence[StoredRecord], view: PeopleView) -> tuple[ShareBy, ...]:
    return tuple(
        ShareBy(
            cid_text(first_version_id(share.record)),
            *identify_person(view, share.record.author),
            share.record.author == view.me,
            share.record.time,
            share.record.body.note,
            has_other_writers(share.record),
        )
        for share in shares
        if isinstance(share.record.body, model.Share)
    )
