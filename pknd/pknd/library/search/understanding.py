"""From typed words to what is looked for: beginnings, compounds and corrected typing errors."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence

from pkn_protocol.control.query import Suggestion
from pkn_protocol.search.query import Query, parse_query
from pkn_protocol.text.languages import guess_language
from pkn_protocol.values import value_class
from pknd.library.search import dictionary
from pknd.library.search.compounds import Parted, joined, parted
from pknd.library.search.suggestions import MOST_WORDS, Meant, suggestions, unknown_words
from pknd.library.search.texts import TextOf
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.vocabulary import stems_beginning_with
from pknd.storage.store.records.lookup import Filter

_LEAST_CHARS_ALONE = 5
"""Any shorter string is one letter away from some word. It is corrected only where the other words agree."""
_LEAST_CHARS_UNLISTED = 7
"""In a language without a word list. Shorter right words are too often one letter away from another."""


@value_class
class Understood:
    """`meant`: for the words that nothing here has. Those that are `corrected` are looked for by `query`."""

    query: Query
    parted: Sequence[Parted] = ()
    meant: tuple[Suggestion, ...] = ()
    corrected: tuple[Suggestion, ...] = ()


def understand(
    db: sqlite3.Connection,
    index: IndexReader,
    words: str,
    langs: Collection[str],
    wanted: Filter,
    *,
    text_of: TextOf,
    as_typed: bool = False,
) -> Understood:
    """Read a query without filters. What is added to it is local: peers are asked as it was typed.

    Raises:
        BadQuery: it cannot be read.
    """
    query = parse_query(words, langs, lambda word: stems_beginning_with(db, word, langs))
    query = joined(db, index, query, langs)
    index.look_up(query.stems)
    unknown = unknown_words(query, index)
    in_two = parted(db, index, query, langs, unknown[:MOST_WORDS], text_of)
    unknown = [word for word in unknown if all(word != one.word for one in in_two)]
    meant = suggestions(db, index, query, unknown, langs, wanted, text_of)
    # More unknown words are another language or subject, and no slips.
    corrected = () if as_typed or len(unknown) > MOST_WORDS else _mistyped(query, meant)
    query = query.also_matching({one.word: parse_query(one.instead, langs).stems for one in corrected})
    return Understood(query, in_two, tuple(one.suggestion for one in meant), corrected)


def _mistyped(query: Query, meant: Sequence[Meant]) -> tuple[Suggestion, ...]:
    """Pick the suggestions for what is no word: not in English, the query's language or that of the text."""
    if not meant:
        return ()
    free = {term.word for term in query.unquoted}
    wrong = {
        one.word
        for one, lang, fits in meant
        if one.word in free
        and (len(one.word) >= _LEAST_CHARS_ALONE or (fits and one.word.upper() not in query.text))
        and (len(one.word) >= _LEAST_CHARS_UNLISTED or lang in dictionary.LANGUAGES)
    }
    for lang in {"en", guess_language(query.text, ""), *(one.lang for one in meant)} & dictionary.LANGUAGES:
        if wrong:
            wrong -= dictionary.right_words(wrong, lang)
    return tuple(one for one, *_ in meant if one.word in wrong)
