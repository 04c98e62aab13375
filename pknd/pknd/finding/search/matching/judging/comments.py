"""Search in comments and answers (SPEC, Search).

An item is found if one of its comments matches, and the comment is shown below it in the results.
Only comments on this machine are searched. A peer's query never searches them, since the peer may not be
allowed to read them.
"""

from __future__ import annotations

import sqlite3
from collections import Counter, defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from heapq import nlargest
from itertools import islice
from typing import TypeAlias, cast

from pkn_protocol.control.verdicts import mark_note
from pkn_protocol.pages.history import body_of
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.quotes import text_without_quote
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.comments import may_bring_up
from pkn_protocol.search.phrases import has_any_phrase, has_phrases
from pkn_protocol.search.query import Query, Term
from pkn_protocol.search.rank import DEFAULT_WEIGHTS, Rank, Weights, comment_share
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.values import value_class
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.command_options import Exclusions
from pknd.finding.search.matching.judging.outsiders import OutsiderRanker
from pknd.finding.search.matching.judging.ratings import Ratings
from pknd.finding.search.matching.reading.exact_matches import (
    ExactPattern,
    check_phrases,
    code_patterns,
    option_patterns,
)
from pknd.finding.search.matching.reading.hash_collisions import CollisionCheck
from pknd.finding.search.matching.reading.texts import TextLoader
from pknd.finding.search.matching.sources.local import rank_hit
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.comments import CommentScore, comments_with_any, matching_comments
from pknd.storage.store.index.index import IndexReader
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
_MAX_COMMENTS_READ = 100
"""Maximum number of comments that are read to find one identifier or option. The best are read."""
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
    codes: frozenset[tuple[str, ...]] = frozenset()
    """The query's identifiers that the comment has exactly and may lift its item by, each as its words."""


CommentsByItem: TypeAlias = Mapping[Cid, Sequence[ScoredComment]]
"""Matching comments by item id, the best first."""


def has_full_comment(comments: CommentsByItem, record: Record) -> bool:
    """Tell whether a comment on an item has all the words of the query."""
    return any(comment.has_all_words for comment in comments.get(record.item_id, ()))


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
    if len(query.terms) > _MAX_QUERY_TERMS:
        return list(hits), {}
    # Only a comment's text tells an option from an excluded word.
    options = option_patterns(query)
    excluded = tuple(term for term in query.excluded if term not in options)
    scores = matching_comments(index, replace(query, excluded=excluded), statistics)
    if not scores:
        return list(hits), {}
    by_item = _group_by_item(db, scores, item_filter.now, view, rank_weights)
    by_item = _drop_excluded(db, index, by_item, options)
    by_item = _with_codes(db, index, by_item, query)
    exclusions = Exclusions(index, query)
    by_id = {hit.stored.record.id: hit for hit in hits}
    colleagues = view.colleagues
    collision_check = CollisionCheck(query)
    ratings = Ratings(db, view.distances, view.weights, item_filter.now, colleagues)
    for item, best in islice(_best_comment_per_item(by_item, hits), _MAX_COMMENT_MATCHED_ITEMS):
        version = _newest_visible_version(db, item, item_filter)
        if version is None or (comment := load_if_matching(db, best, query)) is None:
            continue
        body = cast(Comment, comment.record.body)
        lang = analysed_as(body_of(version.record))
        if not collision_check.text_has_word(mark_note(text_without_quote(body), body.mark), lang):
            continue
        existing_hit = by_id.get(version.record.id)
        if existing_hit is not None:
            if existing_hit.rank.text < best.score:
                by_id[version.record.id] = replace(existing_hit, rank=existing_hit.rank.with_text(best.score))
        elif not _is_excluded(db, exclusions, version, query, text_of):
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


def _drop_excluded(
    db: sqlite3.Connection, index: IndexReader, by_item: CommentsByItem, options: Mapping[Term, ExactPattern]
) -> CommentsByItem:
    """Drop the comments that have an excluded word, unless they have it as an option such as `-p`."""
    excluded_rowids = set[int]()
    for term, option in options.items():
        rowids = set(comments_with_any(index, term.stems).tolist())
        excluded_rowids |= rowids - {comment.rowid for _, comment in _having(db, by_item, rowids, option)}
    if not excluded_rowids:
        return by_item
    return {
        item: [comment for comment in comments if comment.rowid not in excluded_rowids]
        for item, comments in by_item.items()
    }


def _with_codes(
    db: sqlite3.Connection, index: IndexReader, by_item: CommentsByItem, query: Query
) -> CommentsByItem:
    """Note in each comment which of the query's identifiers it has, unless it is part of a crowd."""
    codes_by_rowid = defaultdict[int, set[tuple[str, ...]]](set)
    for code in code_patterns(query):
        terms = [term for term in query.content_terms if term.word in code.words]
        rowid_sets = [set(comments_with_any(index, term.stems).tolist()) for term in terms]
        matches = _having(db, by_item, set.intersection(*rowid_sets) if rowid_sets else set(), code)
        # Items that are hits already count too, since a crowd could otherwise lift them all.
        pairs = {(item, comment.introducer) for item, comment in matches}
        item_counts = Counter(introducer for _, introducer in pairs)
        for _, comment in matches:
            if _may_count(comment, item_counts):
                codes_by_rowid[comment.rowid].add(code.words)
    if not codes_by_rowid:
        return by_item

    def noted(comment: ScoredComment) -> ScoredComment:
        codes = codes_by_rowid.get(comment.rowid)
        return replace(comment, codes=frozenset(codes)) if codes else comment

    return {
        item: sorted(map(noted, comments), key=lambda comment: not comment.codes)
        for item, comments in by_item.items()
    }


def _having(
    db: sqlite3.Connection, by_item: CommentsByItem, rowids: Container[int], pattern: ExactPattern
) -> list[tuple[Cid, ScoredComment]]:
    """List (item id, comment) for the best of the comments in `rowids` whose text has a pattern."""
    candidates = [
        (item, comment)
        for item, comments in by_item.items()
        for comment in comments
        if comment.rowid in rowids
    ]
    best = nlargest(_MAX_COMMENTS_READ, candidates, key=lambda pair: pair[1].score)
    return [
        (item, comment)
        for item, comment in best
        if (stored := get_by_rowid(db, comment.rowid))
        and isinstance(stored.record.body, Comment)
        and pattern.occurs_in(text_without_quote(stored.record.body))
    ]


def _may_count(comment: ScoredComment, item_counts: Mapping[AuthorId | None, int]) -> bool:
    """Tell whether a comment may raise its item, given how many items each introducer's people would."""
    return comment.introducer is None or may_bring_up(comment.trust_factor, item_counts[comment.introducer])


def _best_comment_per_item(
    by_item: CommentsByItem, hits: Sequence[LocalHit]
) -> list[tuple[Cid, ScoredComment]]:
    """List (item id, best comment) for each item with a comment that has all query words, or a code.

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
            if comment.codes or (comment.has_all_words and _may_count(comment, new_item_counts)):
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


def load_if_matching(db: sqlite3.Connection, scored: ScoredComment, query: Query) -> StoredRecord | None:
    """Load a comment. Return None if it lacks a phrase of the query or has an excluded phrase."""
    stored = get_by_rowid(db, scored.rowid)
    if stored is None or not isinstance(stored.record.body, Comment):
        return None
    text = text_without_quote(stored.record.body)
    matches = has_phrases(text, query.phrases) and not has_any_phrase(text, query.excluded_phrases)
    return stored if matches else None


def _is_excluded(
    db: sqlite3.Connection, exclusions: Exclusions, stored: StoredRecord, query: Query, text_of: TextLoader
) -> bool:
    """Tell whether the item itself has a word or phrase that the query excludes."""
    item = stored.record.body
    if not isinstance(item, Item):
        return True
    if exclusions.applies_to(db, stored, text_of):
        return True
    if not query.excluded_phrases:
        return False
    return check_phrases(db, stored, replace(query, phrases=()), text_of) is False
