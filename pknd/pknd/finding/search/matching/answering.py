"""Search for the notes that may answer a question (SPEC, Search, Who knows what)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from itertools import islice

import numpy as np

from pkn_protocol.control.verdicts import SOLVED
from pkn_protocol.pages.rules import ATTACHED
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.referrals import is_enclosure, is_kept
from pkn_protocol.search.experts import covering_notes, near_best
from pkn_protocol.search.query import BadQuery, parse_query, with_straight_quotes
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.scoring import Statistics
from pknd.finding.search.matching.local import LocalHit, admitted
from pknd.library.remarks.verdicts import verdicts_on
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import Matches
from pknd.storage.store.records.lookup import Filter, Held, held_of_row

_MOST_MATCHES = 1_000
"""Matches examined for one question. A note further down shares only common words with it."""
_MAX_SOLVED = 3
_OPERATORS = str.maketrans('"*-', "   ")


def is_enclosed(record: Record) -> bool:
    """Tell whether an item is an enclosure, or a picture within any note for one person."""
    if ATTACHED in record.extra and only_member(record.audience or "") and isinstance(record.body, Item):
        return record.body.payload is not None and record.body.payload.type.startswith("image/")
    return is_enclosure(record)


def shows_knowledge(record: Record) -> bool:
    """Tell whether an item counts for its author. An enclosure or kept note may be another person's."""
    return record.kind != "question" and not is_enclosed(record) and not is_kept(record)


def answering_notes(
    db: sqlite3.Connection,
    index: IndexReader,
    title: str,
    lang: str,
    wanted: Filter,
    counts: Callable[[Held], bool],
) -> list[LocalHit]:
    """List the notes that may answer the question `title`, the best first, among those that count."""
    notes = _covering(db, index, title, lang, wanted)
    scored = (
        (LocalHit(note, score, True, Rank(score, 1.0, 1.0, 1.0)), score)
        for note, score in notes
        if shows_knowledge(note.record) and counts(note)
    )
    return list(near_best(scored))


def is_solved(db: sqlite3.Connection, held: Held, view: PeopleView) -> bool:
    """Tell whether an item is a solved question. A stranger's does not count, since he could mark any."""
    record = held.record
    is_known = record.author in view.neighbours or record.audience in view.circles
    if record.kind != "question" or not is_known:
        return False
    return any(verdict.mark == SOLVED for verdict in verdicts_on(db, held, view))


def solved_like(
    db: sqlite3.Connection, index: IndexReader, title: str, lang: str, now: int, view: PeopleView
) -> list[Held]:
    """List the solved questions that have most of the words of the question `title`, the best first."""
    found = _covering(db, index, title, lang, Filter(now=now, once=True), in_questions=True)
    return list(islice((held for held, _ in found if is_solved(db, held, view)), _MAX_SOLVED))


def _covering(
    db: sqlite3.Connection,
    index: IndexReader,
    title: str,
    lang: str,
    wanted: Filter,
    *,
    in_questions: bool = False,
) -> Iterator[tuple[Held, float]]:
    try:
        # The language of a short question is often guessed wrongly.
        query = parse_query(with_straight_quotes(title).translate(_OPERATORS), {lang, *index.languages()})
    except BadQuery:
        return
    # Asking and passing on must not make a word more common.
    rows = db.execute("SELECT doc FROM record JOIN document ON doc = record.rowid WHERE kind = 'question'")
    questions = index.within(np.array([doc for (doc,) in rows], np.uint32))
    having = [
        np.setdiff1d(index.documents(term.stems), questions, assume_unique=True) for term in query.terms
    ]
    totals = index.totals()
    statistics = Statistics(totals.documents - len(questions), totals.mean_length, tuple(map(len, having)))
    if in_questions:
        having = [np.intersect1d(index.documents(term.stems), questions) for term in query.terms]
    covering = covering_notes(statistics.weights(), having)
    matches = islice(Matches(db, query, statistics, index), _MOST_MATCHES) if covering else ()
    for doc, score in islice((match for match in matches if match[0] in covering), len(covering)):
        for row in admitted(db, [doc], wanted).values():
            yield held_of_row(row), score
