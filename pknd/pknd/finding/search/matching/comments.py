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
from pkn_protocol.records.quotes import own_words
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.comments import language_of_comments, may_bring_up
from pkn_protocol.search.passages import best_passage
from pkn_protocol.search.phrases import has_any_phrase, has_phrases
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import DEFAULT_WEIGHTS, Rank, Weights, comment_share
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.values import value_class
from pknd.finding.search.matching.exact_places import stored_verdict
from pknd.finding.search.matching.local import LocalHit, rank_of
from pknd.finding.search.matching.outsiders import Outsiders
from pknd.finding.search.matching.ratings import Ratings
from pknd.finding.search.matching.reasons import Reasons
from pknd.finding.search.matching.texts import TextOf
from pknd.formats.capture.syntax.marks import plain_markdown
from pknd.library.remarks.views import comments_of
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.comments import CommentScore, matching_comments
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.lookup import Filter, StoredRecord, filter_clauses, get_row
from pknd.storage.store.records.version_list import VersionIds
from pknd.storage.store.rows import select_in

_MAX_COMMENT_LOOKUPS = 1000
"""Maximum number of matching comments to look up one by one. Strangers can write more than that. It is then
quicker to scan all comments by people within the horizon."""
_MAX_TERMS = 64
"""Comments are not searched for a query with more terms. No comment has them all, and each costs a lookup."""
_MAX_ITEMS = 100
"""Maximum number of items that comments add or rank higher. The best are taken."""
_SHOWN = (
    "SELECT rowid, author, item, time, expires, audience FROM record WHERE kind = 'comment' AND shown AND"
)
_Row: TypeAlias = tuple[int, bytes, bytes, int, int | None, str | None]


@value_class
class ScoredComment:
    """Comment that matches a query, with the `score` that it gives the item that it is on.

    `share` is the factor for trust in its author, already included in `score`. `whole` is True if it has all
    query words. `introducer` is the trusted person through whom the user knows the author. A trusted author
    is their own introducer. It is None for the user's own comments and for those in the user's circles.
    """

    rowid: int
    score: float
    share: float
    whole: bool
    introducer: AuthorId | None


CommentsFound: TypeAlias = Mapping[Cid, Sequence[ScoredComment]]
"""Matching comments by item id, the best first."""


def with_commented(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    statistics: Statistics,
    wanted: Filter,
    view: PeopleView,
    *,
    index: IndexReader,
    text_of: TextOf,
    rank_weights: Weights = DEFAULT_WEIGHTS,
) -> tuple[list[LocalHit], CommentsFound]:
    """Merge matches in comments into `hits`. An item is added, or rescored if its comment scores higher.

    Return the new hits, and each item's comments that have a query word (quoted phrases are not checked).
    """
    scores = matching_comments(index, query, statistics) if len(query.terms) <= _MAX_TERMS else None
    if not scores:
        return list(hits), {}
    found = _found_comments(db, scores, wanted.now, view, rank_weights)
    by_id = {hit.held.record.id: hit for hit in hits}
    colleagues, reasons = view.colleagues, Reasons(query)
    ratings = Ratings(db, view.distances, view.weights, wanted.now, colleagues)
    for item, best in islice(_bringing_up(found, hits), _MAX_ITEMS):
        held = _shown_head(db, item, wanted)
        if held is None or (comment := _comment(db, best, query)) is None:
            continue
        said, lang = cast(Comment, comment.record.body), analysed_as(body_of(held.record))
        if not reasons.are_in(mark_note(own_words(said), said.mark), lang):
            continue
        known = by_id.get(held.record.id)
        if known is not None:
            if known.rank.text < best.score:
                by_id[held.record.id] = replace(known, rank=known.rank.with_text(best.score))
        elif not _is_excluded(db, index, held, query, text_of):
            hit = LocalHit(held, best.score, True, Rank(best.score, 1.0, 1.0, 1.0))
            rank = rank_of(
                db,
                hit,
                wanted.now,
                view.steps,
                view.weights,
                colleagues,
                ratings,
                rank_weights,
                asked_in_vain=False,
            )
            by_id[held.record.id] = replace(hit, rank=Outsiders(db, view, rank_weights).ranked(rank, held))
    return list(by_id.values()), found


def _found_comments(
    db: sqlite3.Connection,
    scores: Mapping[int, CommentScore],
    now: int,
    view: PeopleView,
    rank_weights: Weights,
) -> CommentsFound:
    """Group matching comments by item. Drop strangers' comments, unless written in the user's circles."""
    found: dict[Cid, list[ScoredComment]] = defaultdict(list)
    for rowid, by, item, time, expires, audience in _rows(db, scores, view):
        author = AuthorId(by)
        distance = view.distance(author, audience)
        if distance is None or time > now + MAX_AHEAD_MS or (expires is not None and expires <= now):
            continue
        share = comment_share(distance, view.weights.get(author), rank_weights)
        score, whole = scores[rowid].score * share, scores[rowid].whole
        introducer = None if audience in view.circles else view.introducers.get(author)
        found[Cid(item)].append(ScoredComment(rowid, score, share, whole, introducer))
    for of_item in found.values():
        of_item.sort(key=lambda one: (-one.score, one.rowid))
    return found


def _bringing_up(found: CommentsFound, hits: Sequence[LocalHit]) -> list[tuple[Cid, ScoredComment]]:
    """List the items with a comment that has all query words, as (item id, best such comment), best first.

    A comment with an `introducer` counts only if `may_bring_up` allows it. That keeps spam out.
    """
    known = {hit.held.record.item_id for hit in hits}
    new = Counter(
        behind
        for item, comments in found.items()
        if item not in known
        for behind in {one.introducer for one in comments if one.whole}
    )
    best = []
    for item, comments in found.items():
        for one in comments:
            if one.whole and (one.introducer is None or may_bring_up(one.share, new[one.introducer])):
                best.append((item, one))
                break
    return sorted(best, key=lambda entry: (-entry[1].score, entry[0]))


def _rows(db: sqlite3.Connection, scores: Mapping[int, CommentScore], view: PeopleView) -> Iterator[_Row]:
    if len(scores) <= _MAX_COMMENT_LOOKUPS:
        return cast(Iterator[_Row], select_in(db, f"{_SHOWN} rowid IN", list(scores)))
    rows = cast(Iterator[_Row], select_in(db, f"{_SHOWN} author IN", list(view.neighbours | view.former)))
    return (row for row in rows if row[0] in scores)


def _shown_head(db: sqlite3.Connection, item: Cid, wanted: Filter) -> StoredRecord | None:
    """Return the newest version of an item that may be shown and passes the filter `wanted`."""
    clause, values = filter_clauses(wanted)
    row = db.execute(
        f"SELECT rowid FROM record WHERE item = ? AND {clause} ORDER BY time DESC, id DESC LIMIT 1",  # noqa: S608
        (item, *values),
    ).fetchone()
    return None if row is None else get_row(db, row[0])


def _comment(db: sqlite3.Connection, one: ScoredComment, query: Query) -> StoredRecord | None:
    """Load a comment. Return None if it lacks a phrase of the query or has an excluded phrase."""
    held = get_row(db, one.rowid)
    if held is None or not isinstance(held.record.body, Comment):
        return None
    text = own_words(held.record.body)
    matches = has_phrases(text, query.phrases) and not has_any_phrase(text, query.excluded_phrases)
    return held if matches else None


def _is_excluded(
    db: sqlite3.Connection, index: IndexReader, held: StoredRecord, query: Query, text_of: TextOf
) -> bool:
    """Tell whether the item itself has a word or phrase that the query excludes."""
    item = held.record.body
    if not isinstance(item, Item):
        return True
    if any(held.rowid in index.documents(term.stems) for term in query.excluded):
        return True
    if not query.excluded_phrases:
        return False
    return stored_verdict(db, held, replace(query, phrases=()), text_of) is False


def shown_comments(
    db: sqlite3.Connection,
    held: StoredRecord,
    found: Sequence[ScoredComment],
    query: Query,
    statistics: Statistics,
    view: PeopleView,
) -> tuple[FoundComment, ...]:
    """Return the best matching comments to show below a hit, each with its matching passage."""
    matching = (comment for one in found if (comment := _comment(db, one, query)) is not None)
    best = list(islice(matching, MAX_FOUND_COMMENTS))
    if not best:
        return ()
    item = held.record.body
    lang = language_of_comments(item if isinstance(item, Item) else None)
    shown = []
    for comment in best:
        for one in comments_of(db, [comment], view, versions=VersionIds(db, held.record.item_id)):
            passage = best_passage(plain_markdown(one.text), lang, query, statistics.weights())
            # The word may stand in the target of a link alone.
            if passage is None or not passage.marks:
                passage = best_passage(one.text, lang, query, statistics.weights())
            values = {field.name: getattr(one, field.name) for field in fields(one)}
            marks = () if passage is None else tuple(Mark(*mark) for mark in passage.marks)
            text = "" if passage is None else passage.text
            shown.append(FoundComment(**values, passage=text, marks=marks))
    return tuple(shown)
