"""Parsing of queries into terms, phrases and exclusions (SPEC, Search)."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from pkn_protocol.aliases import add_aliases
from pkn_protocol.caches import word_cache
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.analysis import analyse, normal_words, stem_hash
from pkn_protocol.text.asked import AskedWord, asked_words, plain_words
from pkn_protocol.text.headings import heading_keys
from pkn_protocol.text.inflection import LOCAL_STEMMERS, LocalStemmer
from pkn_protocol.text.languages import STEMMERS, STOP_WORDS, guess_language, primary
from pkn_protocol.values import dataclass, value_class

MAX_QUERY_CHARS = 8192
"""A few pasted paragraphs."""
MAX_QUERY_TERMS = 1024
"""Most distinct terms looked up locally. Further terms add little."""
MAX_SENT_CHARS = 1000
MAX_SENT_TERMS = 64
"""Scored and excluded terms together. Each costs every asked peer an index lookup."""
_MAX_SENT_WORD_BYTES = 256

_MIN_STOP_WORDS = 2
"""A single stop word may be intended, or belong to another language."""
_PARTICLES = frozenset("がでとにのはへもやを")
_QUOTED = re.compile(r'"[^"]*"|(?<![^\s:-])(?:["“”„][^"“”„]*["“”]|[«»][^"«»]*[«»]|「[^"「」]*」)')
_EXCLUDING = re.compile(r"-(?![\d.,]*\d(?!\w))[^\s>-]")
"""Two dashes begin an option, and a dash before a number is its sign."""
_HIRAGANA = ("\u3041", "\u309f")


class BadQuery(ValueError):
    """An invalid query. The message says what to do."""

    code = "bad-query"


class EmptyQuery(BadQuery):
    """No word to look for."""


class QueryTooLong(BadQuery):
    """More than MAX_QUERY_CHARS characters."""


class TooManyTerms(BadQuery):
    """More than MAX_QUERY_TERMS excluded words."""


@value_class
class Term:
    """A word with its stems in all stored languages. Any stem matches.

    `local` stems exist only in the local index and are never sent.
    """

    word: str
    stems: frozenset[int]
    local: frozenset[int] = frozenset()

    @property
    def is_stop_word(self) -> bool:
        """It is a stop word of some language, and not meant as a name such as IT."""
        return bool(stop_languages(self.word)) and stem_hash(self.word.upper()) not in self.local


@dataclass(frozen=True)
class Query:
    """A parsed query, with its `text` as typed.

    `terms` are scored and include the words of phrases. `phrases` are sequences of normal words that must
    occur. `excluded` and `excluded_phrases` must not occur. `other_words` gave the terms further stems:
    completions, corrections and compounds.
    """

    text: str
    terms: tuple[Term, ...]
    phrases: tuple[tuple[str, ...], ...] = ()
    excluded: tuple[Term, ...] = ()
    excluded_phrases: tuple[tuple[str, ...], ...] = ()
    other_words: tuple[str, ...] = ()

    @cached_property
    def words(self) -> tuple[str, ...]:
        """All normal words as typed, stop words and excluded ones too."""
        return tuple(plain_words(self.text))

    @cached_property
    def telling(self) -> tuple[Term, ...]:
        """The terms that are no stop words."""
        return tuple(term for term in self.terms if not term.is_stop_word)

    @cached_property
    def stems(self) -> frozenset[int]:
        """The stems of all scored terms."""
        return frozenset(stem for term in self.terms for stem in term.stems)

    @cached_property
    def heading_keys(self) -> tuple[frozenset[int], ...]:
        """The keys of each term in headings."""
        return tuple(heading_keys(term.stems) for term in self.terms)

    @cached_property
    def keys(self) -> frozenset[int]:
        """The stems, and their keys in headings."""
        return self.stems.union(*self.heading_keys)

    @cached_property
    def columns(self) -> Mapping[int, Sequence[int]]:
        """The positions of each key among the terms, which are followed by the `heading_keys`."""
        found: dict[int, list[int]] = {}
        for at, keys in enumerate((*(term.stems for term in self.terms), *self.heading_keys)):
            for key in keys:
                found.setdefault(key, []).append(at)
        return found

    @cached_property
    def term_numbers(self) -> Mapping[int, int]:
        """The position of the first term with each stem."""
        return {stem: number for number, term in reversed([*enumerate(self.terms)]) for stem in term.stems}

    @property
    def quoted(self) -> tuple[Term, ...]:
        """The terms of phrases. Summaries can test only these, not their order."""
        wanted = {word for phrase in self.phrases for word in phrase}
        return tuple(term for term in self.terms if term.word in wanted and term.stems - term.local)

    @property
    def unquoted(self) -> tuple[Term, ...]:
        """The terms that no phrase binds."""
        return tuple(term for term in self.terms if all(term.word not in phrase for phrase in self.phrases))

    def also_matching(self, stems: Mapping[str, frozenset[int]], words: Collection[str] = ()) -> Query:
        """Give some words further stems, which are local. They are those of `words`."""
        terms = tuple(
            Term(term.word, term.stems | more, term.local | (more - term.stems))
            if (more := stems.get(term.word))
            else term
            for term in self.terms
        )
        return replace(self, terms=terms, other_words=(*self.other_words, *words))

    def required_in(self, lang: str) -> tuple[Term, ...]:
        """Return the quoted terms that a sketch in this language must have, which excludes stop words."""
        return tuple(term for term in self.quoted if primary(lang) not in stop_languages(term.word))


@word_cache(maxsize=64)
def stop_languages(word: str) -> frozenset[str]:
    """Return the languages (primary subtags) whose sketches omit a normal word."""
    return frozenset(lang for lang, words in STOP_WORDS.items() if word in words)


def parse_query(
    text: str, langs: Collection[str], beginning_with: Callable[[str], Collection[int]] | None = None
) -> Query:
    """Parse a query of words, "a phrase", -excluded, -"an excluded phrase" and prefix*.

    An unclosed quote and a lone dash are ordinary characters. Stop words of the query's language are dropped
    unless nothing would remain. `langs` are the languages of stored items. `beginning_with` returns the stems
    for a prefix.

    Raises EmptyQuery, QueryTooLong or TooManyTerms, which are all BadQuery.
    """
    if len(text) > MAX_QUERY_CHARS:
        raise QueryTooLong(
            f"the query has {len(text)} characters; the maximum is {MAX_QUERY_CHARS}: use fewer words"
        )
    plain: list[AskedWord] = []
    excluded: list[AskedWord] = []
    phrases: list[tuple[str, ...]] = []
    excluded_phrases: list[tuple[str, ...]] = []
    spelt: list[str] = []
    for part, quoted, out in _parts(text):
        words = asked_words(part)
        if not words:
            continue
        # Phrases consist of whole words, not prefixes.
        quoted = quoted and not any(word.is_beginning for word in words)
        phrase = tuple(plain_words(part)) if quoted else ()
        if out and len(phrase) > 1:
            excluded_phrases.append(phrase)
        elif out:
            excluded += words
        else:
            plain += words
            spelt.append(part)
            if quoted:
                phrases.append(phrase)
    stop = STOP_WORDS.get(guess_language(" ".join(spelt), ""), frozenset())
    plain = _with_meant_names(plain, text)
    telling = [word for word in plain if word.word not in stop or word.word.upper() in word.names] or plain
    if len(plain) - len(telling) < _MIN_STOP_WORDS:
        telling = plain
    known = {primary(lang) for lang in langs}
    without = _terms(list(dict.fromkeys(excluded)), known, beginning_with, excluded=True)
    if len(without) + sum(map(len, excluded_phrases)) > MAX_QUERY_TERMS:
        raise TooManyTerms(f"more than {MAX_QUERY_TERMS} words to leave out: use fewer")
    terms = _terms(telling, known, beginning_with)
    if len(terms) > MAX_SENT_TERMS:
        # Repetition is emphasis in a short query, but noise in a long one.
        terms = _terms(list(dict.fromkeys(telling)), known, beginning_with)[:MAX_QUERY_TERMS]
    if not terms:
        raise EmptyQuery("there is no word to look for: type at least one")
    return Query(text, terms, tuple(dict.fromkeys(phrases)), without, tuple(dict.fromkeys(excluded_phrases)))


def _with_meant_names(words: list[AskedWord], text: str) -> list[AskedWord]:
    """Take a lone `will` for a name, but not the verb of "Will I …", nor words of a sentence in capitals."""
    if len(words) == 1:
        [word] = words
        return [word._replace(names=(*word.names, word.word.upper()))] if stop_languages(word.word) else words
    is_question = len(words) > 2 and text[:2].istitle() and stop_languages(words[1].word)
    count = len(words) if len(words) > 2 and text.isupper() else int(bool(is_question))
    return [
        word._replace(names=())
        if at < count and word.names == (word.word.upper(),) and not word.exact
        else word
        for at, word in enumerate(words)
    ]


def with_straight_quotes(text: str) -> str:
    """Replace the pairs of quotation marks that phones and word processors write."""
    return text if text.isascii() else _QUOTED.sub(lambda pair: f'"{pair[0][1:-1]}"', text)


def excluded_parts(text: str) -> tuple[str, ...]:
    """List the words and phrases that a query excludes, as typed."""
    return tuple(dict.fromkeys(part for part, _, out in _parts(text) if out and plain_words(part)))


def without_phrases(text: str) -> str:
    """Take the quotes off a query's phrases. Excluded ones keep theirs."""
    return " ".join(
        (f'-"{part}"' if quoted else f"-{part}")
        if out
        else " ".join(word.lstrip("-") for word in part.split())
        for part, quoted, out in _parts(text)
    )


def wanted_text(text: str) -> str:
    """Return a query without its exclusions and quotes."""
    return " ".join(part for part, _, out in _parts(text) if not out)


def sent_part(query: Query, statistics: Statistics) -> tuple[Query, Statistics] | None:
    """Return the query and statistics to send to peers, or None if no term is left.

    It keeps the most distinctive terms within the limits of SPEC, Search, and drops local stems.
    """
    excluded = tuple(sent for term in query.excluded if (sent := _sent(term)) is not None)[:MAX_SENT_TERMS]
    phrases = [_sent_phrase(phrase) for phrase in query.phrases]
    excluded_phrases = [_sent_phrase(phrase) for phrase in query.excluded_phrases]
    room = MAX_SENT_TERMS - len(excluded)
    kept_out: list[tuple[str, ...]] = []
    for phrase in filter(None, excluded_phrases):
        if len(phrase) < room:
            kept_out.append(phrase)
            room -= len(phrase)
    weights = statistics.weights()
    known = {place: sent for place, term in enumerate(query.terms) if (sent := _sent(term)) is not None}
    quoted = {word for phrase in query.phrases for word in phrase}
    chosen = sorted(known, key=lambda at: (query.terms[at].word not in quoted, -weights[at]))[: max(room, 1)]
    terms = {at: known[at] for at in sorted(chosen)}
    words = dict.fromkeys(term.word for term in terms.values())
    unsent = {term.word for term in known.values()} - words.keys()
    found = Query(
        query.text if len(query.text) <= MAX_SENT_CHARS else " ".join(words)[:MAX_SENT_CHARS],
        tuple(terms.values()),
        # A phrase with unsent terms would match nothing. Its stop words need not be terms.
        tuple(
            phrase for phrase in phrases if 0 < len(phrase) <= MAX_SENT_TERMS and unsent.isdisjoint(phrase)
        )[:MAX_SENT_TERMS],
        excluded,
        tuple(kept_out),
    )
    frequencies = tuple(statistics.frequencies[at] for at in terms)
    return (found, replace(statistics, frequencies=frequencies)) if terms else None


def received_text(query: Query) -> str:
    """Return a peer's query as typed. One that was too long has its phrases and exclusions beside `text`."""
    text = (query.text or " ".join(dict.fromkeys(term.word for term in query.terms)))[:MAX_SENT_CHARS]
    if any(quoted or out for _, quoted, out in _parts(text)):
        return text
    rules = [
        *(("", phrase) for phrase in query.phrases),
        *(("-", (term.word,)) for term in query.excluded),
        *(("-", phrase) for phrase in query.excluded_phrases),
    ]
    for sign, words in dict.fromkeys(rules):
        if len(text) + len(part := " ".join(words).replace('"', " ")) < 2 * MAX_SENT_CHARS:
            text += f' {sign}"{part}"'
    return text


def _sent(term: Term) -> Term | None:
    """Return a term without local stems, or None if it has no others."""
    stems = term.stems - term.local
    words = normal_words(_clipped(term.word)) if stems else ()
    return Term(words[0], stems) if words else None


def _sent_phrase(phrase: Sequence[str]) -> tuple[str, ...]:
    return tuple(normal for word in phrase for normal in normal_words(_clipped(word)))


def _clipped(word: str) -> str:
    # Only scripts without spaces have words this long.
    return word.encode()[:_MAX_SENT_WORD_BYTES].decode(errors="ignore")


def _parts(text: str) -> Iterator[tuple[str, bool, bool]]:
    """Yield (words, is quoted, is excluded) in order."""
    text, place = with_straight_quotes(text), 0
    while place < len(text):
        if text[place].isspace():
            place += 1
            continue
        out = _EXCLUDING.match(text, place) is not None
        if out:
            place += 1
        if text[place] == '"' and (end := text.find('"', place + 1)) > 0:
            yield text[place + 1 : end], True, out
            place = end + 1
            continue
        end = place
        while end < len(text) and not text[end].isspace():
            end += 1
        yield text[place:end], False, out
        place = end


def _joins_words(bigram: str) -> bool:
    """Tell whether a Japanese bigram is a particle beside the edge of a word.

    Such pairs carry only grammar, yet are rare enough to outweigh the words.
    """
    return len(bigram) == 2 and any(
        one in _PARTICLES and not _HIRAGANA[0] <= other <= _HIRAGANA[1]
        for one, other in ((bigram[0], bigram[1]), (bigram[1], bigram[0]))
    )


def _terms(
    words: Sequence[AskedWord],
    langs: Collection[str],
    beginning_with: Callable[[str], Collection[int]] | None,
    *,
    excluded: bool = False,
) -> tuple[Term, ...]:
    """Return the terms of words in order. A repeated word counts twice."""
    found: list[Term] = []
    # Languages without a stemmer match the unchanged word.
    spoken = (*sorted(STEMMERS.keys() & langs), "")
    stemmers = [LocalStemmer(lang) for lang in LOCAL_STEMMERS.keys() & langs]
    for word in words:
        by_lang = [analyse(word.analysed, lang) for lang in spoken]
        others = {stem for form in word.forms for lang in spoken for stem in analyse(form, lang)}
        others.update(map(stem_hash, word.names))
        others.update(stem for one in stemmers for stem in one.asked_by(word.word))
        if word.is_beginning and beginning_with is not None:
            others.update(beginning_with(word.word))
        # In a script without spaces each bigram is a term. Other words are one term.
        places = range(max(map(len, by_lang)))
        telling = [place for place in places if not _joins_words(word.analysed[place : place + 2])]
        for place in telling if len(places) > 1 and telling else places:
            stems = frozenset(stems[place] for stems in by_lang if len(stems) > place)
            if excluded and word.exact:
                # Excluding C# must not exclude every summary with C.
                stems = frozenset()
            found.append(Term(word.word, stems | others, frozenset(others - stems)))
        if word.exact and not (excluded and places):
            exact = frozenset(map(stem_hash, word.exact))
            found.append(Term(word.word, exact, exact))
    return tuple(found)


def has_phrase(text: str) -> bool:
    """Tell whether a query has a phrase, wanted or excluded. One that cannot be parsed has none."""
    try:
        query = parse_query(text, ())
    except BadQuery:
        return False
    return bool(query.phrases or query.excluded_phrases)


add_aliases(globals())
