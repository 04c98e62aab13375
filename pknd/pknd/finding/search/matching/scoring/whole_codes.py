"""Score boost for exact matches of an email address or identifier, such as "bob@example.org" or "v1.2".

Every machine's index splits such a string into separate words. So an exact match must be checked in the text
itself.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import COMMENT_SHARE
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.comments import CommentsByItem, ScoredComment
from pknd.finding.search.matching.reading.exact_matches import ExactPattern, code_patterns, item_has_pattern
from pknd.finding.search.matching.reading.texts import TextLoader, no_text
from pknd.finding.search.matching.sources.local import Ranker

_EXACT_IDENTIFIER_BOOST = 2.0
"""Boost for a query that is only one address or identifier, as a multiple of the best text score.

It is large enough to outweigh an item's age and a lower trust in its author.
"""


def boost_exact_codes(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    text_of: TextLoader,
    ranker: Ranker,
    comments: CommentsByItem,
) -> list[LocalHit]:
    """Boost the hits that contain an email address or identifier ("v1.2") exactly as in the query.

    It may stand in the item or in one of its matching `comments`.

    `ranker` is a function that runs a search. It is called with the identifier as a quoted phrase, to find
    exact matches that are not yet among `hits`.
    """
    hits_by_row = {hit.stored.rowid: hit for hit in hits}
    best_score = max((hit.text_score for hit in hits), default=0.0)
    for code in code_patterns(query) if hits else ():
        boost = _EXACT_IDENTIFIER_BOOST * best_score * min(len(code.words) / len(query.terms), 1.0) ** 2
        # The code is checked below, so texts are read here only for the user's own phrases.
        text_loader = text_of if query.phrases or query.excluded_phrases else no_text
        phrase_hits = ranker(replace(query, phrases=(*query.phrases, code.words)), text_of=text_loader)
        for row, candidate in ({hit.stored.rowid: hit for hit in (*phrase_hits, *hits)}).items():
            if item_has_pattern(db, candidate.stored, code, text_of):
                gain = boost
            else:
                gain = boost * _share_by_comments(comments.get(candidate.stored.record.item_id, ()), code)
            if gain:
                hit = hits_by_row.get(row) or replace(
                    candidate, confirmed=candidate.confirmed or not query.phrases
                )
                score = hit.text_score + gain
                hits_by_row[row] = replace(
                    hit, text_score=score, rank=hit.rank.with_text(hit.rank.text + gain)
                )
    return list(hits_by_row.values())


def _share_by_comments(comments: Sequence[ScoredComment], code: ExactPattern) -> float:
    """Return the share of a code's boost that comments earn their item. A friend's comment earns all."""
    trust_factors = (comment.trust_factor for comment in comments if code.words in comment.codes)
    return max(trust_factors, default=0.0) / COMMENT_SHARE
