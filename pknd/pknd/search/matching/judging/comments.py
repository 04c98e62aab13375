"""Judging which comments match a query, and what they count for their items (SPEC, Search, Comments).

A peer's query never searches comments, since the peer may not be allowed to read them.
The properties of the user's items count as her comments on them.
"""

import sqlite3
from collections import Counter, defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from heapq import nlargest
from itertools import chain
from typing import cast

from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.comments import may_bring_up, searched_text
from pkn_protocol.search.phrases import has_any_phrase, has_phrases
from pkn_protocol.search.query import Query, Term
from pkn_protocol.search.rank import comment_share
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.weights import Weights
from pkn_protocol.values import value_class
from pknd.search.matching.reading.exact_matches import ExactPattern, code_patterns, option_patterns
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.comments import CommentScore, comments_with_any, matching_comments
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.discussion.broken_threads import replies_without_thread
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid
from pknd.storage.store.rows import select_in

_MAX_COMMENT_LOOKUPS = 1000
"""Number of matching comments above which it is quicker to scan all comments by known people."""
MAX_COMMENTS_READ = 100
"""Maximum number of comments that are read for one purpose, such as finding a code. The best are read."""
_SELECT_VISIBLE_COMMENTS = (
    "SELECT rowid, author, item, time, expires, audience, kind FROM record"
    " WHERE kind IN ('comment', 'hidden') AND shown AND"
)
type _CommentRow = tuple[int, bytes, bytes, int, int | None, str | None, str]


@value_class
class ScoredComment:
    """Comment that matches a query, with its score."""

    rowid: int
    score: float
    """The score that the commented item gets from this comment."""
    trust_factor: float
    """Factor for the user's trust in the comment's author. It is already included in `score`."""
    has_all_words: bool
    term_bits: int
    introducer: AuthorId | None
    """The trusted person whose vouches lead to the author. None unless the author may be one of a crowd."""
    is_properties: bool = False
    codes: frozenset[tuple[str, ...]] = frozenset()
    """The query's identifiers that the comment has exactly and may lift its item by, each as its words."""

    def may_count(self, item_counts: Mapping[AuthorId | None, int]) -> bool:
        """Tell whether the comment may raise its item, given how many each introducer's people would."""
        return self.introducer is None or may_bring_up(self.trust_factor, item_counts[self.introducer])


type CommentsByItem = Mapping[Cid, Sequence[ScoredComment]]
"""Matching comments by item id, the best first. They are not checked for quoted phrases."""


@dataclass(frozen=True)
class MatchingComments:
    """The comments that have a word of one query."""

    by_item: CommentsByItem = field(default_factory=dict)
    answers: Mapping[Cid, ScoredComment] = field(default_factory=dict)
    """Each item's best comment that has all the words or a code, and may bring the item up."""

    @cached_property
    def _item_counts(self) -> Counter[AuthorId | None]:
        introducers = ({comment.introducer for comment in comments} for comments in self.by_item.values())
        return Counter(chain.from_iterable(introducers))

    def shares_by_term(self, item: Cid) -> dict[int, float]:
        """Map each term in an item's comments to the share of its weight that it earns, 0 for a crowd's."""
        shares: dict[int, float] = {}
        for comment in self.by_item.get(item, ()):
            counts = comment is self.answers.get(item) or comment.may_count(self._item_counts)
            for term in range(comment.term_bits.bit_length()):
                if comment.term_bits >> term & 1:
                    shares[term] = max(shares.get(term, 0.0), comment.trust_factor if counts else 0.0)
        return shares


def find_comments(
    db: sqlite3.Connection,
    index: IndexReader,
    query: Query,
    statistics: Statistics,
    view: PeopleView,
    weights: Weights,
    now: int,
) -> CommentsByItem:
    """Find the comments that have a word of the query, by people whose comments count."""
    # Only a comment's text tells an option from an excluded word.
    options = option_patterns(query)
    wanted_query = query
    if options:
        wanted_query = replace(query, excluded=tuple(term for term in query.excluded if term not in options))
    scores = matching_comments(index, wanted_query, statistics)
    if not scores:
        return {}
    by_item = _drop_excluded(db, index, _group_by_item(db, scores, now, view, weights), options)
    return _with_codes(db, index, by_item, query)


def _group_by_item(
    db: sqlite3.Connection, scores: Mapping[int, CommentScore], now: int, view: PeopleView, weights: Weights
) -> CommentsByItem:
    by_item: dict[Cid, list[ScoredComment]] = defaultdict(list)
    for rowid, author_key, item, time, expires, audience, kind in _read_comment_rows(db, scores, view):
        if time > now + MAX_AHEAD_MS or (expires is not None and expires <= now):
            continue
        author = AuthorId(author_key)
        distance = view.distance(author, audience)
        trust_factor = comment_share(distance, view.weights.get(author), weights)
        introducer = None
        if distance is None or distance > 1:
            if _is_fellow_reader(db, view, author, Cid(item)):
                # The sender has chosen her, as if he vouched for her on this item alone.
                trust_factor = comment_share(2, None, weights)
            elif distance is None:
                continue
            else:
                introducer = view.introducers.get(author)
        match = scores[rowid]
        by_item[Cid(item)].append(
            ScoredComment(
                rowid,
                match.score * trust_factor,
                trust_factor,
                match.has_all_words,
                match.term_bits,
                introducer,
                is_properties=kind == HIDDEN,
            )
        )
    for comments in by_item.values():
        comments.sort(key=lambda comment: (-comment.score, comment.rowid))
    return dict(by_item)


def _is_fellow_reader(db: sqlite3.Connection, view: PeopleView, person: AuthorId, item: Cid) -> bool:
    """Tell whether a known sender has named a person among the readers of an item."""
    if not view.reader_sets or person in view.blocked:
        return False
    reader_set = view.reader_set(state_of(db, item).audience)
    return (
        reader_set is not None and person in reader_set.readers and reader_set.owner in view.search_distances
    )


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
            if comment.may_count(item_counts):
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
    best = nlargest(MAX_COMMENTS_READ, candidates, key=lambda pair: pair[1].score)
    return [
        (item, comment)
        for item, comment in best
        if (stored := get_by_rowid(db, comment.rowid)) and pattern.occurs_in(searched_text(stored.record))
    ]


def _read_comment_rows(
    db: sqlite3.Connection, scores: Mapping[int, CommentScore], view: PeopleView
) -> Iterator[_CommentRow]:
    if len(scores) <= _MAX_COMMENT_LOOKUPS:
        return cast(
            Iterator[_CommentRow], select_in(db, f"{_SELECT_VISIBLE_COMMENTS} rowid IN", list(scores))
        )
    authors = {*view.neighbours, *view.former_contacts}
    authors.update(*(reader_set.readers for reader_set in view.reader_sets.values()))
    rows = cast(Iterator[_CommentRow], select_in(db, f"{_SELECT_VISIBLE_COMMENTS} author IN", list(authors)))
    return (row for row in rows if row[0] in scores)


def load_if_matching(db: sqlite3.Connection, scored: ScoredComment, query: Query) -> StoredRecord | None:
    """Load a comment. Return None if it is not shown, lacks a phrase of the query or has an excluded one."""
    stored = get_by_rowid(db, scored.rowid)
    if stored is None:
        return None
    may_be_reply = getattr(stored.record.body, "about", None) not in (None, stored.record.item)
    if may_be_reply and stored.rowid in replies_without_thread(db, stored.record.item_id):
        return None
    text = searched_text(stored.record)
    matches = has_phrases(text, query.phrases) and not has_any_phrase(text, query.excluded_phrases)
    return stored if matches else None
