"""Parsing and expansion of a typed query: word prefixes, accents, compounds and spelling corrections."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from functools import cache
from itertools import chain
from typing import NamedTuple

from pkn_protocol.control.query import Suggestion
from pkn_protocol.number_sets import are_among
from pkn_protocol.records.model import Item
from pkn_protocol.search.names import title_key
from pkn_protocol.search.query import Query, parse_query, stop_languages
from pkn_protocol.search.spelling import stems_of_typo_variants, written_with
from pkn_protocol.text.languages import guess_language, primary
from pkn_protocol.text.vocabulary import listed_form
from pkn_protocol.values import value_class
from pknd.finding.search.matching import dictionary
from pknd.finding.search.matching.accents import accented_stems, with_any_accents
from pknd.finding.search.matching.compounds import Parted, joined, parted
from pknd.finding.search.matching.local import admitted
from pknd.finding.search.matching.texts import TextOf
from pknd.storage.store.index.comments import have_comments
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.postings import Words, name_of
from pknd.storage.store.index.vocabulary import stems_of_words
from pknd.storage.store.records.lookup import Filter, StoredRecord, held_of_row

MAX_CORRECTED_WORDS = 3
"""Maximum number of unknown words to find corrections for. Each costs a thousand index lookups."""
_MAX_STEMS = 6
"""Number of candidate stems examined for one correction, the likeliest first."""
_MAX_DOCUMENTS = 6
"""Maximum number of a stem's documents, newest first, that are read to find how the word is spelt."""
MAX_PEER_PREFIXES, MIN_PEER_PREFIX_CHARS = 3, 3
"""Bounds on a peer's query. Two hundred prefixes would take seconds."""
_MAX_FILTERED_DOCUMENTS = 200
_MAX_CONTEXT_TERMS = 8
_TEXT_CHARS = 20_000
_MIN_CHARS_WITHOUT_CONTEXT = 5
"""Shorter words are corrected only if the correction occurs with another query word. Any such string is one
letter away from some word."""
_MIN_CHARS_WITHOUT_DICTIONARY = 7
"""Minimum length of a word to correct in a language without a dictionary. Shorter correct words are too often
one letter away from another word."""


def unknown_words(query: Query, index: IndexReader) -> list[str]:
    """Return the query's words that are in no indexed document or comment, except stop words."""
    unknown = [
        term.word
        for term in query.terms
        if not stop_languages(term.word)
        and not index.frequency(term.stems, public_only=False)
        and not have_comments(index, term.stems)
    ]
    return list(dict.fromkeys(unknown))


class Meant(NamedTuple):
    """Spelling suggestion for a query word. `lang` is the language of the text that has the suggested word.

    `fits` is true if some document has both the suggested word and another word of the query.
    """

    suggestion: Suggestion
    lang: str
    fits: bool


def suggestions(
    db: sqlite3.Connection,
    index: IndexReader,
    query: Query,
    words: Sequence[str],
    langs: Collection[str],
    wanted: Filter,
    text_of: TextOf,
) -> list[Meant]:
    """Suggest spellings for the first few unknown `words` of a query: indexed words one letter away.

    The index has only hashes of stems, which may collide. So each suggested word is read from a document that
    passes the query's filter (`wanted`).
    """
    if not words:
        return []
    telling = [term for term in query.terms if not stop_languages(term.word)][:_MAX_CONTEXT_TERMS]
    context = [index.documents(term.stems) for term in telling]
    found = (
        _suggestion(db, index, word, context, langs, wanted, text_of) for word in words[:MAX_CORRECTED_WORDS]
    )
    return [one for one in found if one is not None]


def _suggestion(
    db: sqlite3.Connection,
    index: IndexReader,
    word: str,
    context: Sequence[Words],
    langs: Collection[str],
    wanted: Filter,
    text_of: TextOf,
) -> Meant | None:
    meant = stems_of_typo_variants(word, langs)
    docs = {stem: index.documents([stem]) for stem in index.held(meant)}
    # The share of each other word's documents: a rare word says most.
    fit = {
        stem: sum(float(are_among(others, docs[stem]).mean()) for others in context if len(others))
        for stem in docs
    }
    # Last by what the word is, so that the same is said each time.
    ordered = sorted(docs, key=lambda stem: (-fit[stem], -len(docs[stem]), meant[stem]))

    @cache
    def has_right_word(stem: int, lang: str) -> bool:
        """Tell whether any possible correction with this stem is a real word in the dictionary of `lang`.

        Non-words have stems too: `censorate` must not lead to `tensor` through the non-word `tensorate`.
        """
        return lang in dictionary.LANGUAGES and bool(dictionary.right_words(meant[stem], lang))

    for stem in ordered[:_MAX_STEMS]:
        for document in _newest(db, docs[stem], wanted):
            lang = primary(getattr(document.record.body, "lang", None) or "")
            written = written_with(_texts(db, document, text_of), lang, stem, meant[stem])
            if written is not None and (
                listed_form(written) in map(listed_form, meant[stem]) or has_right_word(stem, lang)
            ):
                return Meant(Suggestion(word, written, len(docs[stem])), lang, fit[stem] > 0)
    return None


def _newest(db: sqlite3.Connection, docs: Words, wanted: Filter) -> Iterator[StoredRecord]:
    allowed = admitted(db, docs[-_MAX_FILTERED_DOCUMENTS:].tolist(), wanted)
    return (held_of_row(allowed[doc]) for doc in sorted(allowed, reverse=True)[:_MAX_DOCUMENTS])


def _texts(db: sqlite3.Connection, held: StoredRecord, text_of: TextOf) -> Iterator[str]:
    item = held.record.body
    if isinstance(item, Item):
        yield from (item.title, *item.tags, item.name or "", item.excerpt)
        yield (text_of(db, held) or "")[:_TEXT_CHARS]


@value_class
class ParsedQuery:
    """Parsed query, with spelling suggestions (`meant`). Those in `corrected` are applied to `query`."""

    query: Query
    parted: Sequence[Parted] = ()
    meant: tuple[Suggestion, ...] = ()
    corrected: tuple[Suggestion, ...] = ()
    wider: Query | None = None
    """The query with the compounds that have its words, if there are any."""
    unknown: Collection[str] = ()
    """The typed words that the index lacks."""


def understand(
    db: sqlite3.Connection,
    index: IndexReader,
    words: str,
    langs: Collection[str],
    wanted: Filter,
    *,
    text_of: TextOf,
    as_typed: bool = False,
    is_remote: bool = False,
    suggests: bool = True,
    widen: Callable[[Query], Query | None] | None = None,
) -> ParsedQuery:
    """Parse a query that has no filters, and add prefixes, accents, compounds and spelling corrections.

    A query `is_remote` if a peer sent it. `suggests` also seeks the spellings that are only offered.

    Raises:
        BadQuery: the query cannot be parsed.
    """
    completions: dict[str, list[str]] = {}

    @cache
    def complete(beginning: str) -> set[int]:
        if is_remote and (len(beginning) < MIN_PEER_PREFIX_CHARS or len(completions) >= MAX_PEER_PREFIXES):
            return set()
        completions[beginning] = found = index.completions(beginning)
        return stems_of_words(found, langs) | accented_stems(found, langs, index)

    query = parse_query(words, langs, complete)
    query = replace(query, other_words=tuple(chain(*completions.values())))
    query = joined(index, with_any_accents(query, langs, index), langs)
    index.look_up((*query.keys, name_of(title_key(words))))
    unknown = unknown_words(query, index)
    in_two = parted(db, index, query, langs, unknown[:MAX_CORRECTED_WORDS], text_of)
    unknown = [word for word in unknown if all(word != one.word for one in in_two)]
    if wider := widen(query) if widen else None:
        unknown = [word for word in unknown_words(wider, index) if word in unknown]
    # More unknown words are another language or subject, and no slips.
    corrects = not as_typed and len(unknown) <= MAX_CORRECTED_WORDS
    words_to_check = unknown if suggests else _possible_typos(query, unknown) if corrects else []
    meant = suggestions(db, index, query, words_to_check, langs, wanted, text_of)
    # A prefix is no slip. Its whole word may stand in a text that only a peer has.
    whole_words = [word for word in meant if word.suggestion.word not in completions]
    corrected = _mistyped(query, whole_words) if corrects else ()
    for one in corrected:
        more = {one.word: parse_query(one.instead, langs).stems}, [one.instead]
        query, wider = query.also_matching(*more), wider and wider.also_matching(*more)
    return ParsedQuery(query, in_two, tuple(word.suggestion for word in meant), corrected, wider, unknown)


def _possible_typos(query: Query, unknown: Sequence[str]) -> list[str]:
    """Leave out the words that are never corrected. Seeking their spellings would double an answer's cost."""
    free = {term.word for term in query.unquoted}.intersection(unknown)
    return [word for word in unknown if word in free and not dictionary.right_words([word], "en")]


def _mistyped(query: Query, meant: Sequence[Meant]) -> tuple[Suggestion, ...]:
    """Pick the spelling suggestions to apply automatically: those whose typed word is in no dictionary.

    The dictionaries are those of English, the query's language and the languages of the suggested words.
    """
    if not meant:
        return ()
    free = {term.word for term in query.unquoted}
    wrong = {
        one.word
        for one, lang, fits in meant
        if one.word in free
        and (len(one.word) >= _MIN_CHARS_WITHOUT_CONTEXT or (fits and one.word.upper() not in query.text))
        and (len(one.word) >= _MIN_CHARS_WITHOUT_DICTIONARY or lang in dictionary.LANGUAGES)
    }
    for lang in {"en", guess_language(query.text, ""), *(one.lang for one in meant)} & dictionary.LANGUAGES:
        if wrong:
            wrong -= dictionary.right_words(wrong, lang)
    return tuple(one for one, *_ in meant if one.word in wrong)
