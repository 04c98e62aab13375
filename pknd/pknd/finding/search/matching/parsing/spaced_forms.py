"""A name, code, number or date that a text writes as several words (SPEC, Search, Other forms)."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Collection, Iterator, Sequence
from itertools import islice

import numpy as np

from pkn_protocol.search.other_forms import MAX_EXPANDED_TERMS
from pkn_protocol.search.query import Query, wanted_text
from pkn_protocol.search.typed_values import TypedValue, find_values
from pkn_protocol.text.analysis import stem_hash
from pkn_protocol.text.asked import asked_words
from pkn_protocol.text.dates import spell_date
from pkn_protocol.text.forms import in_camel_case
from pkn_protocol.text.inflection import read_as
from pkn_protocol.text.whole import whole_stems
from pknd.finding.search.matching.parsing.compounds import SplitCompound, documents_with_sequence
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.postings import Uint32Array
from pknd.storage.store.index.term_vectors import documents_with_stem_sequence
from pknd.storage.store.records.lookup import ItemFilter

_MAX_FORMS = 40
"""Limit on the wordings that one query looks for. A date has about twenty."""
_MAX_GROUP_CHARS = 9
_MAX_GROUPING_STEPS = 200
"""Limit on the partial groupings of one number."""
_MAX_GROUPED_TEXTS = 1000
"""Number of the newest texts with all groups of a number, in which these are sought in a row."""
_NAME = re.compile("[A-Za-z0-9]+")
_LETTERS_OR_DIGITS = re.compile("[a-z]+|[0-9]+")
_MAX_CODE_CHARS = 16
_MIN_GROUPED_DIGITS = 4

_Form = tuple[tuple[str, ...], tuple[int, ...]]
"""Words of a query, and the stems in a row that say the same."""


def find_spaced_forms(
    db: sqlite3.Connection, index: IndexReader, query: Query, langs: Collection[str], filters: ItemFilter
) -> list[SplitCompound]:
    """Find the texts that have "ISO 27001" for `ISO27001`, or "14 March 2024" for `2024-03-14`."""
    if len(query.terms) > MAX_EXPANDED_TERMS:
        return []
    unquoted = {term.word for term in query.unquoted}
    forms = _list_forms(db, index, wanted_text(query.text), sorted({"en", *map(read_as, langs)}))
    indexed_forms = (
        (words, stems)
        for words, stems in dict.fromkeys(forms)
        if unquoted.issuperset(words) and all(map(index.posting_list, stems))
    )
    compounds = []
    for words, stems in islice(indexed_forms, _MAX_FORMS):
        if docs := documents_with_sequence(db, index, stems, filters):
            compounds += [SplitCompound(word, stems, docs, is_variant=True) for word in words]
    return compounds


def _list_forms(
    db: sqlite3.Connection, index: IndexReader, text: str, langs: Sequence[str]
) -> Iterator[_Form]:
    for value in find_values(text):
        # A date in digits is also one term with its dashes.
        words = tuple(word.word for word in asked_words(value.typed)) if value.dates else value.words
        for stems in _list_stems(db, index, value, langs):
            # The query's own words need no form, in whatever order.
            if len(stems) > 1 and set(stems) != set(whole_stems(" ".join(value.words), "en")):
                yield words, stems
    for name in dict.fromkeys(_NAME.findall(text)):
        for wording in _spaced_wordings(name):
            all_stems = (tuple(whole_stems(wording, lang)) for lang in langs)
            yield from (((name.lower(),), stems) for stems in all_stems if len(stems) > 1)


def _list_stems(
    db: sqlite3.Connection, index: IndexReader, value: TypedValue, langs: Sequence[str]
) -> Iterator[tuple[int, ...]]:
    for date in filter(all, value.dates):
        yield from (tuple(whole_stems(wording, lang)) for lang, wording in spell_date(*date) if lang in langs)
    yield from (tuple(whole_stems(wording, "en")) for wording in value.wordings)
    for number in value.digits:
        yield from _groupings(db, index, number)


def _spaced_wordings(name: str) -> Iterator[str]:
    if name.isalpha():
        if parts := list(in_camel_case(name)):
            yield " ".join(parts)
    elif len(name) > _MAX_CODE_CHARS:
        return
    elif not name.isdecimal():
        parts = _LETTERS_OR_DIGITS.findall(name.lower())
        yield " ".join(parts)
        yield from (f"{''.join(parts[:cut])} {''.join(parts[cut:])}" for cut in range(1, len(parts)))
    elif len(name) >= _MIN_GROUPED_DIGITS and not name.startswith("0"):
        yield f"{int(name):,}".replace(",", " ")


def _groupings(db: sqlite3.Connection, index: IndexReader, number: str) -> Iterator[tuple[int, ...]]:
    """Yield the divisions of a number whose groups stand in a row in some text.

    It is not enough that a text has all groups, since a table of figures has every short one.
    """
    stems_by_start = [
        [
            (end, stem_hash(number[start:end]))
            # Only a country's code stands alone as one digit.
            for end in range(start + 1 + (start > 2), min(start + _MAX_GROUP_CHARS, len(number)) + 1)
        ]
        for start in range(len(number))
    ]
    indexed_stems = index.indexed_stems(stem for groups in stems_by_start for _, stem in groups)
    docs_by_stem = {stem: index.documents_with_any([stem]) for stem in indexed_stems}
    # For each position, the groups that begin there, each with the texts that also have groups for the rest.
    steps: dict[int, list[tuple[int, int, Uint32Array]]] = {}
    docs_with_rest: dict[int, Uint32Array] = {}
    for start, groups in reversed([*enumerate(stems_by_start)]):
        steps[start] = []
        for end, stem in groups:
            if stem in docs_by_stem and (end == len(number) or end in docs_with_rest):
                docs = docs_by_stem[stem]
                steps[start].append((end, stem, _intersect(docs, docs_with_rest.get(end, docs))))
        if steps[start]:
            docs_with_rest[start] = np.unique(np.concatenate([docs for *_, docs in steps[start]]))
    pending: list[tuple[int, tuple[int, ...], Uint32Array]]
    pending = [(end, (stem,), docs) for end, stem, docs in steps[0] if len(docs)]
    for _ in range(_MAX_GROUPING_STEPS):
        if not pending:
            return
        start, stems, docs = pending.pop()
        if start == len(number):
            yield stems
        for end, stem, next_docs in steps.get(start, ()):
            newest = _intersect(docs, next_docs)[-_MAX_GROUPED_TEXTS:].tolist()
            if newest and (
                in_row := documents_with_stem_sequence(db, newest, (*stems, stem), limit=len(newest))
            ):
                pending.append((end, (*stems, stem), np.array(in_row[::-1], np.uint32)))


def _intersect(docs: Uint32Array, other_docs: Uint32Array) -> Uint32Array:
    return np.intersect1d(docs, other_docs, assume_unique=True)
