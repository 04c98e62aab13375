"""Matching of a word within compounds: "Antrag" in "Urlaubsantrag" (SPEC, Search, Compounds)."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import islice

from pkn_protocol.search.names import MAX_QUERY_WORDS
from pkn_protocol.search.query import Query, stop_languages
from pkn_protocol.text.inflection import spelt_stems, word_stems
from pkn_protocol.text.languages import primary
from pkn_protocol.text.vocabulary import listed_form
from pknd.base.memo import Memo, Slot
from pknd.finding.search.matching.local import LocalHit, statistics_of
from pknd.finding.search.matching.reasons import Reasons
from pknd.finding.search.matching.texts import TextOf
from pknd.finding.search.matching.unread_documents import has_unread
from pknd.storage.store.index.changes import changes
from pknd.storage.store.index.index import IndexReader, in_other_languages
from pknd.storage.store.index.scores import Matches
from pknd.storage.store.index.vocabulary import long_words, stems_of_words

_LANGUAGES = frozenset({"da", "de", "fi", "fo", "is", "nb", "nl", "nn", "no", "sv"})
_MIN_PART_CHARS, _MIN_STEM_CHARS = 3, 5
"""A shorter stem stands in too many other words, as `reis` of Reise does in Einkaufspreis."""
_ENDING = re.compile("[aeo]?[nrst]?")
_MAX_COMPOUNDS = 40
"""Of one word, the shortest first."""
_STALE_CHANGES = 32
_MAX_EXAMINED = 2000
_SHARE = 0.5
"""Of the score that a text would have with the whole word."""


class CompoundParts:
    """Finder of compounds. It keeps the long words of the index as one string, until the index changes."""

    def __init__(self) -> None:
        self._words = Memo(1)

    def widened(
        self, db: sqlite3.Connection, index: IndexReader, query: Query, langs: Collection[str], limit: int
    ) -> Query | None:
        """Let a query's words match their compounds too. Return None if that could add no result."""
        spoken = _LANGUAGES.intersection(map(primary, langs))
        if not (spoken and query.telling and query.unquoted):
            return None
        free = [term for term in query.unquoted if term.word.isalpha() and not stop_languages(term.word)]
        # A word of many texts weighs too little, and a long question has other words.
        common = max(limit, index.totals().documents // 4) if len(free) <= MAX_QUERY_WORDS else 1
        free = [term for term in free if max(map(len, map(index.list_of, term.stems))) < common][
            :MAX_QUERY_WORDS
        ]
        if not free or len(index.with_all(term.stems for term in query.telling)) >= limit:
            return None
        listed, wider = index.own_words() or self._long_words(db), query
        for term in free:
            words = [*islice(_compounds(listed, term.word, spoken, index), _MAX_COMPOUNDS)]
            if stems := index.held(stems_of_words(words, spoken) - term.stems):
                docs = index.documents(stems).tolist()
                if len(in_other_languages(db, docs, spoken)) < len(docs):
                    wider = wider.also_matching({term.word: stems}, words)
        return None if wider is query else wider

    def _long_words(self, db: sqlite3.Connection) -> str:
        # A backlog of texts changes the index all the time.
        slot: Slot[str] = self._words.slot(
            None, stamp=-(changes(db) // _STALE_CHANGES) if has_unread(db) else changes(db)
        )
        return slot.value or slot.keep(long_words(db, 2 * _MIN_PART_CHARS))


def _compounds(listed: str, word: str, langs: Collection[str], index: IndexReader) -> Iterator[str]:
    stems = {stem for lang in langs for stem in spelt_stems(word, lang) if len(stem) >= _MIN_STEM_CHARS}
    parts = {*stems, listed_form(word)} if len(word) >= _MIN_PART_CHARS else set()
    rests: dict[str, str] = {}
    for part in parts:
        end = 0
        while (at := listed.find(part, end)) >= 0:
            end = listed.index("\n", at)
            before, after = listed[listed.rindex("\n", 0, at) + 1 : at], listed[at + len(part) : end]
            others = [one for one in (before, "" if _ENDING.fullmatch(after) else after) if one]
            if min(map(len, others), default=0) < _MIN_PART_CHARS:
                continue
            # Three letters occur by chance, so the rest must be a word.
            if len(part) > _MIN_PART_CHARS or len(others) == 1:
                rests[before + part + after] = "" if len(part) > _MIN_PART_CHARS else others[0]
    for compound in islice(index.present(sorted(sorted(rests), key=len)), _MAX_EXAMINED):
        if not rests[compound] or index.held(word_stems(rests[compound], langs)):
            yield compound


def by_parts(
    db: sqlite3.Connection,
    index: IndexReader,
    hits: Sequence[LocalHit],
    query: Query,
    wider: Query,
    ranked: Callable[..., list[LocalHit]],
    *,
    text_of: TextOf,
    limit: int,
) -> dict[int, LocalHit]:
    """Map documents to the hits that compounds add or lift. These stay below hits with the whole words."""
    whole = set(index.with_all(term.stems for term in query.telling))
    compounded = set(index.documents(wider.stems - query.stems).tolist()) - whole
    if not (compounded := compounded.difference(in_other_languages(db, [*compounded], _LANGUAGES))):
        return {}
    wide = Matches(db, wider, statistics_of(db, wider, index), index).scores_of(compounded)
    scores, best = {hit.held.rowid: hit.text_score for hit in hits}, max(wide.values(), default=1.0)
    share = _SHARE * min([1.0, *(scores[doc] / best for doc in whole & scores.keys())])
    least = min(hit.rank.score for hit in hits) if len(hits) >= limit else 0.0
    lifted = [(doc, share * score) for doc, score in wide.items() if share * score > scores.get(doc, least)]
    reasons = Reasons(wider)
    found = ranked(scored=lifted) if lifted else []
    return {hit.held.rowid: hit for hit in found if reasons.admit(db, hit.held, text_of)}
