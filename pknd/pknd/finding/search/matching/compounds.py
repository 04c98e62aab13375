"""Matching of compounds written as one word or two, like "log in" and "login" (SPEC, Search, Compounds)."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise, product

import numpy as np

from pkn_protocol.records.model import Item
from pkn_protocol.search.documents import full_text_score
from pkn_protocol.search.names import MAX_QUERY_WORDS, names_of
from pkn_protocol.search.query import Query, Term, stop_languages
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.analysis import UNSPACED
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.inflection import word_stems
from pkn_protocol.text.term_vector import packed_stems
from pkn_protocol.text.whole import whole_stems
from pkn_protocol.values import value_class
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.matching.texts import TextOf
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.term_vectors import vector_of, with_stems_in_a_row
from pknd.storage.store.index.vocabulary import stems_of_words
from pknd.storage.store.records.lookup import get_row

_MAX_PAIRED_WORDS = 32
_MIN_PART_CHARS = 3
_MAX_WORD_CHARS = 32
_MAX_EXAMINED_TEXTS = 1000
"""Maximum number of texts with both parts of a compound, newest first, to check for adjacent parts."""
_MAX_FOUND_TEXTS = 40
_WITH_PARTICLE = re.compile("([a-z]{3,12})(in|on|up|out|off|down|over)s?")
_MAX_READ_TEXTS, _MAX_READ_CHARS = 60, 300_000
"""Limits on the newest texts read to find a verb's particle ("log in"). The index omits it as a stop word."""


def joined(index: IndexReader, query: Query, langs: Collection[str]) -> Query:
    """Extend a query so that two adjacent words also match their one-word spelling, if the index has it."""
    free = {term.word for term in query.unquoted}
    pairs = {
        (one, other): word_stems(one + other, langs)
        for one, other in pairwise(plain_words(query.text)[:_MAX_PAIRED_WORDS])
        if len(one) + len(other) > _MIN_PART_CHARS
        and (one != "a" and len(other) > 1 and _is_spelt(one + other))
        and all(word in free or stop_languages(word) for word in (one, other))
        and not (stop_languages(one) and stop_languages(other))
    }
    held = index.held(stem for stems in pairs.values() for stem in stems)
    for (one, other), stems in pairs.items():
        # A hash may be another word's too.
        if stems & held and (written := stems & stems_of_words(index.completions(one + other[:2]), langs)):
            query = query.also_matching({one: written, other: written}, [one + other])
    return query


@value_class
class Parted:
    """Query `word` that some documents write as two words: "windtunnel" as "wind tunnel".

    `docs` are those documents, and `stems` the stems of the two words. A verb with a particle ("log in") has
    only one stem, so the regular expression `written` finds it instead.
    """

    word: str
    stems: tuple[int, ...]
    docs: tuple[int, ...]
    written: re.Pattern[str] | None = None


def parted(
    db: sqlite3.Connection,
    index: IndexReader,
    query: Query,
    langs: Collection[str],
    unknown: Collection[str],
    text_of: TextOf,
) -> list[Parted]:
    """Find query words that stored texts write as two words, so that "windtunnel" finds "wind tunnel".

    In a long query, only the `unknown` words are tried, which are those that the index lacks.
    """
    words = [
        term.word for term in query.unquoted if len(query.terms) <= MAX_QUERY_WORDS or term.word in unknown
    ]
    starts = [
        (word, at, word_stems(word[:at], langs))
        for word in dict.fromkeys(filter(_is_spelt, words))
        for at in range(_MIN_PART_CHARS, len(word) - _MIN_PART_CHARS + 1)
    ]
    held = index.held(stem for *_, first in starts for stem in first)
    # Few beginnings are words, so most rests need no look-up.
    cuts = [(word, first, word_stems(word[at:], langs)) for word, at, first in starts if first & held]
    held |= index.held(stem for *_, second in cuts for stem in second)
    found = [verb for word in dict.fromkeys(words) if (verb := _with_particle(db, index, word, text_of))]
    for word, first, second in cuts:
        for one, other in product(first & held, second & held):
            both = np.intersect1d(index.documents([one]), index.documents([other]), assume_unique=True)
            docs = with_stems_in_a_row(
                db, both[-_MAX_EXAMINED_TEXTS:].tolist(), (one, other), most=_MAX_FOUND_TEXTS
            )
            if docs:
                found.append(Parted(word, (one, other), tuple(docs)))
    return found


def _with_particle(db: sqlite3.Connection, index: IndexReader, word: str, text_of: TextOf) -> Parted | None:
    """Find the documents that write `word` as verb and particle: "log in" or "logged in" for `login`."""
    parts = _WITH_PARTICLE.fullmatch(word)
    if parts is None or not (stems := whole_stems(parts[1], "en")[:1]):
        return None
    written = re.compile(rf"\b{parts[1]}(?:\w?ed|\w?ing)?\s{parts[2]}\b", re.IGNORECASE)
    docs, chars = [], 0
    for doc in reversed(index.documents(stems)[-_MAX_READ_TEXTS:].tolist()):
        held = get_row(db, doc)
        if held is not None and isinstance(item := held.record.body, Item):
            text = text_of(db, held) or ""
            if written.search(item.title) or written.search(text):
                docs.append(doc)
            if (chars := chars + len(text)) >= _MAX_READ_CHARS:
                break
    return Parted(word, tuple(stems), tuple(docs), written) if docs else None


def with_parted(
    db: sqlite3.Connection,
    hits: list[LocalHit],
    words: Sequence[Parted],
    query: Query,
    statistics: Statistics,
    ranked: Callable[..., list[LocalHit]],
) -> list[LocalHit]:
    """Add to `hits` the documents that write a query word as two: "wind tunnel" for "windtunnel".

    `words` lists these words and documents. `ranked` ranks (document, score) pairs the way `hits` were
    ranked.
    """
    if not words:
        return hits
    added = ranked(scored=_scored_as_joined(db, words, query, statistics))
    return sorted({hit.held.rowid: hit for hit in hits + added}.values(), key=lambda hit: -hit.rank.score)


def _scored_as_joined(
    db: sqlite3.Connection, words: Sequence[Parted], query: Query, statistics: Statistics
) -> Iterator[tuple[int, float]]:
    """Yield (document, score), scoring "wind tunnel" in a text as if it were the query's "windtunnel".

    Documents with a word that the query excludes are skipped.
    """
    excluded = frozenset(stem for term in query.excluded for stem in term.stems)
    for doc in {doc for one in words for doc in one.docs}:
        held = get_row(db, doc)
        vector = None if held is None else vector_of(db, held)
        if held is None or vector is None or not isinstance(item := held.record.body, Item):
            continue
        if excluded and (vector.counts(excluded) or not excluded.isdisjoint(names_of(item))):
            continue
        for one in words:
            if one.written is None:
                two = packed_stems(one.stems)
                times = vector.stems.count(two)
                in_title = two in packed_stems(whole_stems(item.title, item.lang or ""))
            else:
                times, in_title = int(doc in one.docs), one.written.search(item.title) is not None
            # The parts stay, since they may be words of the query too.
            vector = vector._replace(
                stems=vector.stems + packed_stems([min(word_stems(one.word, ()))] * times)
            )
            if in_title:
                item = replace(item, title=f"{item.title} {one.word}")
        yield doc, full_text_score(item, vector, query, statistics)


def with_parts(query: Query, words: Sequence[Parted], statistics: Statistics) -> tuple[Query, Statistics]:
    """Add "wind" and "tunnel" to a query for "windtunnel", so that passages show and highlight them."""
    parts = tuple(Term(one.word, frozenset([stem])) for one in words for stem in one.stems)
    frequencies = tuple(len(one.docs) for one in words for _ in one.stems)
    return (
        replace(query, terms=query.terms + parts),
        replace(statistics, frequencies=statistics.frequencies + frequencies),
    )


def _is_spelt(word: str) -> bool:
    return len(word) <= _MAX_WORD_CHARS and word.isalpha() and UNSPACED.search(word) is None
