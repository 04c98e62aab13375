"""Score boost for exact matches of an email address or identifier, such as "bob@example.org" or "v1.2".

The index of every machine splits these into separate words. So exact matches are checked in the passages.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace

from pkn_protocol.search.query import Query
from pknd.finding.search.matching.exact_places import code_patterns, occurs
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.matching.texts import TextOf, no_text

_LEAD = 2.0
"""Boost as a multiple of the best text score, if the query is only the code. It beats age and distance."""


def with_whole_codes(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    text_of: TextOf,
    ranked: Callable[..., list[LocalHit]],
) -> list[LocalHit]:
    """Boost the hits that contain an email address or identifier ("v1.2") exactly as the query has it.

    `ranked` runs a search. It is used to find more such hits, with the identifier as a phrase.
    """
    found = {hit.held.rowid: hit for hit in hits}
    best = max((hit.text_score for hit in hits), default=0.0)
    for code in code_patterns(query) if hits else ():
        lead = _LEAD * best * min(len(code.words) / len(query.terms), 1.0) ** 2
        # The code is checked below, so texts are read here only for the user's own phrases.
        reader = text_of if query.phrases or query.excluded_phrases else no_text
        phrased = ranked(replace(query, phrases=(*query.phrases, code.words)), text_of=reader)
        for row, other in ({one.held.rowid: one for one in (*phrased, *hits)}).items():
            if occurs(db, other.held, code, text_of):
                hit = found.get(row) or replace(other, confirmed=other.confirmed or not query.phrases)
                score = hit.text_score + lead
                found[row] = replace(hit, text_score=score, rank=hit.rank.with_text(hit.rank.text + lead))
    return list(found.values())
