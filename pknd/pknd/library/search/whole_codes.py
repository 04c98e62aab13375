"""Score boost for exact matches of an email address or identifier, such as "bob@example.org" or "v1.2".

The index of every machine splits these into separate words. So exact matches are found by reading the texts.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace

from pkn_protocol.pages.history import body_of
from pkn_protocol.search.query import Query, wanted_text
from pkn_protocol.text.asked import plain_words
from pknd.library.search.local import LocalHit
from pknd.library.search.texts import TextOf

_CODE = re.compile(r"(?<!\w)\w++(?>[-.@/:+]{1,3}\w++)++|(?<!\w)[^\W_]++(?>_[^\W_]++)++")
_NO_WORD = re.compile(r"[\d.@/:_]")
"""Characters that mark a code. A hyphen does not: it joins ordinary words, which people also write apart."""
_MOST_CODES = 3
_MOST_TERMS = 16
"""A query with more terms gets no boost, since a code is only a detail in it."""
_LEAD = 2.0
"""Boost as a multiple of the best text score, if the query is only the code. It beats age and distance."""


def with_whole_codes(
    db: sqlite3.Connection,
    hits: Sequence[LocalHit],
    query: Query,
    text_of: TextOf,
    ranked: Callable[[Query], list[LocalHit]],
) -> list[LocalHit]:
    """Boost the hits that contain an email address or identifier ("v1.2") exactly as the query has it.

    `ranked` runs a search. It is used to find more such hits, with the identifier as a phrase.
    """
    found = {hit.held.rowid: hit for hit in hits}
    codes = [one for one in dict.fromkeys(_CODE.findall(wanted_text(query.text))) if _NO_WORD.search(one)]
    best = max((hit.text_score for hit in hits), default=0.0)
    for code in codes[:_MOST_CODES] if hits and len(query.terms) <= _MOST_TERMS else ():
        if len(words := tuple(plain_words(code))) < 2:
            continue
        whole = re.compile(rf"(?i)(?<![^\W_])(?<!\w[-.+]){re.escape(code)}(?![-.@]?[^\W_])")
        lead = _LEAD * best * min(len(words) / len(query.terms), 1.0) ** 2
        phrased = ranked(replace(query, phrases=(*query.phrases, words)))
        for row, other in ({one.held.rowid: one for one in (*phrased, *hits)}).items():
            item, hit = body_of(other.held.record), found.get(row, other)
            if whole.search(f"{item.title}\n{text_of(db, other.held) or item.excerpt}"):
                score = hit.text_score + lead
                found[row] = replace(hit, text_score=score, rank=hit.rank.with_text(hit.rank.text + lead))
    return list(found.values())
