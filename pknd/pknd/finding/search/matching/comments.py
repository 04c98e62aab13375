"""Search in comments and answers (SPEC, Search).

An item is found if one of its comments matches, and the comment is shown below it in the results.
Only comments on this machine are searched. A peer's query never searches them, since the peer may not be
allowed to read them.
"""

from __future__ import annotations

import sqlite3
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields, replace
from itertools import islice
from typing import TypeAlias, cast

from pkn_protocol.control.query import MAX_FOUND_COMMENTS, FoundComment, Mark
from pkn_protocol.control.verdicts import mark_note
from pkn_protocol.pages.history import body_of
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Item
from pkn_protocol.records.quotes import text_without_quote
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.comments import language_of_comments, may_bring_up
from pkn_protocol.search.passages import best_passage
from pkn_protocol.search.phrases import has_any_phrase, has_phrases
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import DEFAULT_WEIGHTS, Rank, Weights, comment_share
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.values import value_class
from pknd.finding.search.matching.exact_matches import check_phrases
from pknd.finding.search.matching.hash_collisions import CollisionCheck
from pknd.finding.search.matching.local import LocalHit, rank_hit
from pknd.finding.search.matching.outsiders import OutsiderRanker
from pknd.finding.search.matching.ratings import Ratings
from pknd.finding.search.matching.texts import TextLoader
from pknd.formats.capture.syntax.markdown_stripping import plain_markdown
from pknd.library.remarks.views import describe_comments
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.comments import CommentScore, matching_comments
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.items.version_list import VersionIds
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, filter_clauses, get_by_rowid
from pknd.storage.store.rows import select_in

_MAX_COMMENT_LOOKUPS = 1000
"""Maximum number of matching comments to look up one by one.

Strangers can write more matching comments than that. It is then quicker to scan all comments by the people
within the horizon (the user's network of trust).
"""
_MAX_QUERY_TERMS = 64
"""Maximum number of terms in a query for which comments are searched.

No comment has all the terms of a longer query, and each term costs a lookup.
"""
_MAX_COMMENT_MATCHED_ITEMS = 100
"""Maximum number of items that are added to the results, or ranked higher, because of a comment.

The items with the best comments are taken.
"""
_SELECT_VISIBLE_COMMENTS = (
    "SELECT rowid, author, item, time, expires, audience FROM record WHERE kind = 'comment' AND shown AND"
)
_CommentRow: TypeAlias = tuple[int, bytes, bytes, int, int | None, str | None]


@value_class
class ScoredComment:
    """Comment that matches a query, with its score."""

    rowid: int
    score: float
    """The score that the commented item gets from this comment."""
    trust_factor: float
    """Factor for the user's trust in the comment's author. It is already included in `score`."""
    has_all_words: bool
    introducer: AuthorId | None
    """The trusted person through whom the user knows the comment's author.

    If the user trusts the author directly, this is the author. It is None for the user's own comments, and
    for comments written in the user's circles.
    """


CommentsByItem: TypeAlias = Mapping[Cid, Sequence[ScoredComment]]
"""Matching comments by item id, the best first."""


def merge_comment_matches(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    statistics: Statistics,
    item_filter: ItemFilter,
    view: PeopleView,
    *,
    index: IndexReader,
    text_of: TextLoader,
    rank_weights: Weights = DEFAULT_WEIGHTS,
) -> tuple[list[LocalHit], CommentsByItem]:
    """Search the comments, and merge the items that they are on into `hits`.

    An item that is not yet a hit is added. An item that is already a hit gets its comment's score, if that is
    higher.

    Return the merged hits, and for each item the comments that have a query word. These comments are not
    checked for quoted phrases.
    """
    scores = matching_comments(index, query, statistics) if len(query.terms) <= _MAX_QUERY_TERMS else None
    if not scores:
        return list(hits), {}
    by_item = _group_by_item(db, scores, item_filter.now, view, rank_weights)
    by_id = {hit.stored.record.id: hit for hit in hits}
    colleagues = view.colleagues
    collision_check = CollisionCheck(query)
    ratings = Ratings(db, view.distances, view.weights, item_filter.now, colleagues)
    for item, best in islice(_best_comment_per_item(by_item, hits), _MAX_COMMENT_MATCHED_ITEMS):
        version = _newest_visible_version(db, item, item_filter)
        if version is None or (comment := _load_if_matching(db, best, query)) is None:
            continue
        body = cast(Comment, comment.record.body)
        lang = analysed_as(body_of(version.record))
        if not collision_check.text_has_word(mark_note(text_without_quote(body), body.mark), lang):
            continue
        existing_hit = by_id.get(version.record.id)
        if existing_hit is not None:
            if existing_hit.rank.text < best.score:
                by_id[version.record.id] = replace(existing_hit, rank=existing_hit.rank.with_text(best.score))
        elif not _is_excluded(db, index, version, query, text_of):
            hit = LocalHit(version, best.score, True, Rank(best.score, 1.0, 1.0, 1.0))
            rank = rank_hit(
                db,
                hit,
                item_filter.now,
                view.search_distances,
                view.weights,
                colleagues,
                ratings,
                rank_weights,
                text_withheld=False,
            )
            by_id[version.record.id] = replace(
                hit, rank=OutsiderRanker(db, view, rank_weights).adjust_rank(rank, version)
            )
    return list(by_id.values()), by_item


def _group_by_item(
    db: sqlite3.Connection,
    scores: Mapping[int, CommentScore],
    now: int,
    view: PeopleView,
    rank_weights: Weights,
) -> CommentsByItem:
    """Group matching comments by item. Drop strangers' comments, unless written in the user's circles."""
    by_item: dict[Cid, list[ScoredComment]] = defaultdict(list)
    for rowid, author_key, item, time, expires, audience in _read_comment_rows(db, scores, view):
        author = AuthorId(author_key)
        distance = view.distance(author, audience)
        if distance is None or time > now + MAX_AHEAD_MS or (expires is not None and expires <= now):
            continue
        trust_factor = comment_share(distance, view.weights.get(author), rank_weights)
        score = scores[rowid].score * trust_factor
        has_all_words = scores[rowid].has_all_words
        introducer = None if audience in view.circles else view.introducers.get(author)
        by_item[Cid(item)].append(ScoredComment(rowid, score, trust_factor, has_all_words, introducer))
    for comments in by_item.values():
        comments.sort(key=lambda comment: (-comment.score, comment.rowid))
    return by_item


def _best_comment_per_item(
    by_item: CommentsByItem, hits: Sequence[LocalHit]
) -> list[tuple[Cid, ScoredComment]]:
    """List (item id, best comment) for each item with a comment that has all query words.

    The list is sorted by score, the best first. To keep spam out, a comment that has an `introducer` (the
    friend who connects the user to its author) must also pass `may_bring_up`.
    """
    hit_items = {hit.stored.record.item_id for hit in hits}
    new_item_counts = Counter(
        introducer
        for item, comments in by_item.items()
        if item not in hit_items
        for introducer in {comment.introducer for comment in comments if comment.has_all_words}
    )
    best = []
    for item, comments in by_item.items():
        for comment in comments:
            if comment.has_all_words and (
                comment.introducer is None
                or may_bring_up(comment.trust_factor, new_item_counts[comment.introducer])
            ):
                best.append((item, comment))
                break
    return sorted(best, key=lambda entry: (-entry[1].score, entry[0]))


def _read_comment_rows(
    db: sqlite3.Connection, scores: Mapping[int, CommentScore], view: PeopleView
) -> Iterator[_CommentRow]:
    if len(scores) <= _MAX_COMMENT_LOOKUPS:
        return cast(
            Iterator[_CommentRow], select_in(db, f"{_SELECT_VISIBLE_COMMENTS} rowid IN", list(scores))
        )
    rows = cast(
        Iterator[_CommentRow],
        select_in(db, f"{_SELECT_VISIBLE_COMMENTS} author IN", list(view.neighbours | view.former_contacts)),
    )
    return (row for row in rows if row[0] in scores)


def _newest_visible_version(
    db: sqlite3.Connection, item: Cid, item_filter: ItemFilter
) -> StoredRecord | None:
    """Return the newest version of an item that may be shown and passes the filter `item_filter`."""
    clause, values = filter_clauses(item_filter)
    row = db.execute(
        f"SELECT rowid FROM record WHERE item = ? AND {clause} ORDER BY time DESC, id DESC LIMIT 1",  # noqa: S608
        (item, *values),
    ).fetchone()
    return None if row is None else get_by_rowid(db, row[0])


def _load_if_matching(db: sqlite3.Connection, scored: ScoredComment, query: Query) -> StoredRecord | None:
    """Load a comment. Return None if it lacks a phrase of the query or has an excluded phrase."""
    stored = get_by_rowid(db, scored.rowid)
    if stored is None or not isinstance(stored.record.body, Comment):
        return None
    text = text_without_quote(stored.record.body)
    matches = has_phrases(text, query.phrases) and not has_any_phrase(text, query.excluded_phrases)
    return stored if matches else None


def _is_excluded(
    db: sqlite3.Connection, index: IndexReader, stored: StoredRecord, query: Query, text_of: TextLoader
) -> bool:
    """Tell whether the item itself has a word or phrase that the query excludes."""
    item = stored.record.body
    if not isinstance(item, Item):
        return True
    if any(stored.rowid in index.documents_with_any(term.stems) for term in query.excluded):
        return True
    if not query.excluded_phrases:
        return False
    return check_phrases(db, stored, replace(query, phrases=()), text_of) is False


def present_comments(
    db: sqlite3.Connection,
    stored: StoredRecord,
    scored_comments: Sequence[ScoredComment],
    query: Query,
    statistics: Statistics,
    view: PeopleView,
) -> tuple[FoundComment, ...]:
    """Return the best matching comments to show below a hit, each with its matching passage."""
    loaded_comments = (
        comment for scored in scored_comments if (comment := _load_if_matching(db, scored, query)) is not None
    )
    best = list(islice(loaded_comments, MAX_FOUND_COMMENTS))
    if not best:
        return ()
    item = stored.record.body
    lang = language_of_comments(item if isinstance(item, Item) else None)
    found_comments = []
    for comment in best:
        for described in describe_comments(
            db, [comment], view, versions=VersionIds(db, stored.record.item_id)
        ):
            passage = best_passage(plain_markdown(described.text), lang, query, statistics.weights())
            # The word may stand in the target of a link alone.
            if passage is None or not passage.marks:
                passage = best_passage(described.text, lang, query, statistics.weights())
            values = {field.name: getattr(described, field.name) for field in fields(described)}
            marks = () if passage is None else tuple(Mark(*mark) for mark in passage.marks)
            text = "" if passage is None else passage.text
            found_comments.append(FoundComment(**values, passage=text, marks=marks))
    return tuple(found_comments)
