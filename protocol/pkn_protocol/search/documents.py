"""What a record is found by, and its text score: a pure function of the signed record (SPEC, Search).

An asker scores every answer by this and never by what the answerer claims.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import field, replace
from itertools import repeat

from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.believed import analysed_as, counted_sketch
from pkn_protocol.search.names import best_name, name_score, names_of, naming_terms
from pkn_protocol.search.query import Query, Term
from pkn_protocol.search.scoring import Statistics, bm25, bm25_of
from pkn_protocol.text.analysis import analyse
from pkn_protocol.text.indexed import IndexedText, stems_for_index
from pkn_protocol.text.sketch import (
    BadSketch,
    Sketch,
    decode_sketch,
    item_text,
    length_code,
    length_of_code,
)
from pkn_protocol.text.term_vector import TermVector, term_vector
from pkn_protocol.text.vocabulary import listed_words
from pkn_protocol.text.whole import read_stems
from pkn_protocol.values import value_class


@value_class
class Terms:
    """The stems of a document with their frequency classes (0 to 3), its length in stems, and the stems that
    it is called by (`pkn_protocol.search.names`)."""

    classes: dict[int, int]
    length: int
    names: dict[int, int] = field(default_factory=dict)


def terms_of(record: Record, text: Sketch | None = None, page: Sketch | None = None) -> Terms:
    """What a record is found by: its sketch, its tags, and title and file name where there is no sketch.

    `text` has all stems of the text, where that is here, and takes the place of the sketch. `page` has the
    stems of a bookmark's page, where they count.

    A sketch that cannot be decoded, or cannot be that of a text (`counted_sketch`), counts as none. A tag's
    stem counts once, in class 0, unless the text has it.
    """
    terms = plain_terms(record, text)
    item = record.body
    if not isinstance(item, Item):
        return terms
    if page is not None:
        for stem, kind in page.classes.items():
            terms.classes[stem] = max(kind, terms.classes.get(stem, 0))
        terms = Terms(terms.classes, length_of(terms.length + page.length, ()))
    names = names_of(item, text.title if isinstance(text, IndexedText) else None)
    for stem in names:
        terms.classes.setdefault(stem, 0)
    return Terms(terms.classes, terms.length, names)


def plain_terms(record: Record, text: Sketch | None = None) -> Terms:
    """The same without names, and without the forms of words that analysis 1 does not know."""
    item = record.body
    if not isinstance(item, Item):
        return Terms({}, 0)
    classes: dict[int, int] = {}
    length = 0
    is_whole = text is not None
    if text is None and (counted := counted_sketch(item)) is not None:
        with suppress(BadSketch):
            text = decode_sketch(counted)
    if text is not None:
        classes, length = dict(text.classes), text.length
    extra = tag_stems(item)
    if not classes:
        lang = analysed_as(item)
        extra += analyse(item.title, lang)
        if item.name is not None:
            extra += analyse(item.name, lang)
    if not is_whole:
        # With all of the text tags are told apart too: see `names_of`.
        for stem in extra:
            classes.setdefault(stem, 0)
    return Terms(classes, length_of(length, extra))


def text_stems(item: Item, content: str) -> IndexedText:
    """All stems of an item's text for the local index: a sketch of any size, of more forms of the words.

    `content` is what a reader sees of the payload.
    """
    stems = read_stems(item_text(item.title, content, item.url), analysed_as(item))
    return stems_for_index(stems, listed_words(content))


def tag_stems(item: Item) -> list[int]:
    """The stems of an item's tags, with repetitions."""
    if not item.tags:
        return []
    lang = analysed_as(item)
    return [stem for tag in item.tags for stem in analyse(tag, lang)]


def length_of(length: int, extra: Sequence[int]) -> int:
    """The length of a document in stems, by that of its sketch (0: it has none) and the stems beside it."""
    # A length that a code stands for, so that an index can keep the code.
    return length_of_code(length_code(max(length, len(extra), 1)))


def without_sketch(record: Record) -> Record:
    """The record as it is found when its author's sketches are not believed: by title, name and tags."""
    item = record.body
    return replace(record, body=replace(item, sketch=None)) if isinstance(item, Item) else record


def best_class(term: Term, classes: Mapping[int, int]) -> int | None:
    """The highest frequency class that one of a term's stems has; None where none occurs."""
    return max((classes[stem] for stem in term.stems if stem in classes), default=None)


def text_score(
    record: Record,
    query: Query,
    statistics: Statistics,
    text: Sketch | None = None,
    page: Sketch | None = None,
) -> float | None:
    """The score of a record; None where it does not match. `text`, `page`: see `terms_of`.

    It has to have a term of the query, no excluded one, and all words of phrases (but stop words of its
    language). Whether these words follow one another only the text can say.
    """
    terms = terms_of(record, text, page)
    lang = getattr(record.body, "lang", None) or ""
    if not has_words(query, terms, lang):
        return None
    classes = [best_class(term, terms.classes) for term in query.terms]
    return bm25(classes, terms.length, statistics) + _named(terms.names, query, statistics)


def _named(names: Mapping[int, int], query: Query, statistics: Statistics) -> float:
    """What an item's name adds to its text score."""
    if query.stems.isdisjoint(names):
        return 0.0
    weights, places = statistics.weights(), naming_terms(query.terms)
    terms = [query.terms[place] for place in places]
    found = [best_name(term.stems, names) for term in terms]
    # A run of a script without spaces is several terms with one word, and two of its characters say little.
    missing = {term.word for term, name in zip(terms, found, strict=True) if name is None}
    found = [None if term.word in missing else name for term, name in zip(terms, found, strict=True)]
    return name_score(found, [weights[place] for place in places], len({term.stems for term in terms}))


def text_vector(item: Item, content: str) -> TermVector:
    """The term vector of `text_stems` alone."""
    return term_vector(read_stems(item_text(item.title, content, item.url), analysed_as(item)))


def full_text_score(item: Item, vector: TermVector, query: Query, statistics: Statistics) -> float:
    """The same score from the whole text instead of its sketch: words are counted, not classed.

    The length is that of a sketch, so that both scores can be compared. 0 where no word of the query occurs.
    """
    counts, names = vector.counts(query.stems), names_of(item)
    for stem in query.stems.intersection(names):
        counts.setdefault(stem, 1)
    frequencies = [max(map(counts.get, term.stems, repeat(0)), default=0) for term in query.terms]
    length = length_of_code(length_code(max(vector.length, 1)))
    return bm25_of(frequencies, length, statistics) + _named(names, query, statistics)


def has_words(query: Query, terms: Terms, lang: str) -> bool:
    """Whether a document of these terms, in this language, matches by its words alone: see `text_score`."""
    return (
        any(best_class(term, terms.classes) is not None for term in query.terms)
        and all(best_class(term, terms.classes) is None for term in query.excluded)
        and all(best_class(term, terms.classes) is not None for term in query.required_in(lang))
    )
