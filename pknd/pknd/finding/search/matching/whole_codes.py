"""Score boost for exact matches of an email address or identifier, such as "bob@example.org" or "v1.2".

The index of every machine splits these into separate words. So exact matches are checked in the passages.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.search.query import Query
from pknd.finding.search.matching.exact_matches import code_patterns, item_has_pattern
from pknd.finding.search.matching.local import LocalHit, Ranker
from pknd.finding.search.matching.texts import TextLoader, no_text

_BOOST_FACTOR = 2.0
"""Boost as a multiple of the best text score, if the query is only the code. It beats age and distance."""


def boost_exact_codes(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    text_of: TextLoader,
    ranker: Ranker,
) -> list[LocalHit]:
    """Boost the hits that contain an email address or identifier ("v1.2") exactly as the query has it.

    `ranker` runs a search. It is used to find more such hits, with the identifier as a phrase.
    """
    hits_by_row = {hit.stored.rowid: hit for hit in hits}
    best_score = max((hit.text_score for hit in hits), default=0.0)
    for code in code_patterns(query) if hits else ():
        boost = _BOOST_FACTOR * best_score * min(len(code.words) / len(query.terms), 1.0) ** 2
        # The code is checked below, so texts are read here only for the user's own phrases.
        reader = text_of if query.phrases or query.excluded_phrases else no_text
        phrase_hits = ranker(replace(query, phrases=(*query.phrases, code.words)), text_of=reader)
        for row, candidate in ({hit.stored.rowid: hit for hit in (*phrase_hits, *hits)}).items():
            if item_has_pattern(db, candidate.stored, code, text_of):
                hit = hits_by_row.get(row) or replace(
                    candidate, confirmed=candidate.confirmed or not query.phrases
                )
                score = hit.text_score + boost
                hits_by_row[row] = replace(
                    hit, text_score=score, rank=hit.rank.with_text(hit.rank.text + boost)
                )
    return list(hits_by_row.values())
