"""Reading of whole texts for the local index (SPEC, Text, The local index).

It starts from text analysis 1 and adds the forms under which people look for a word. Nothing of it travels,
so each program may read in its own way.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence, Set
from itertools import filterfalse
from typing import NamedTuple, TypeAlias

from pkn_protocol.caches import WordDict
from pkn_protocol.text.analysis import Analyser, Word, normal_words, stem_hash
from pkn_protocol.text.forms import (
    ALIASES,
    AMBIGUOUS_WORDS,
    CASED_NAMES,
    STOP_NAMES,
    Piece,
    PieceKind,
    cased_names,
    compounds,
    exact_name,
    in_camel_case,
    in_run,
    numbers,
    read_pieces,
    stop_names,
    without_points,
)
from pkn_protocol.text.inflection import LOCAL_STEMMERS, LocalStemmer, read_as
from pkn_protocol.text.languages import LANGUAGES, STOP_WORDS, UNSTEMMED, analysed_as
from pkn_protocol.text.normal import normal_form, normal_form_with_places

# Bounds of the memory of tokens, as in the analysis.
_CACHE_TOKENS = 20_000
_CACHE_TOKEN_CHARS = 64
_CACHE_TOKEN_STEMS = 12

_TOKEN = re.compile(r"\S+")
_ONE_WORD = re.compile(r"[!-/:-@\[-`{-~]*+([A-Za-z]?[a-z]*|[A-Z]+|[0-9]+)[!\"$-*,-/:-@\[-`{-~]*")
"""A token of one ASCII word without a sign of a name, as most are: nothing is added to it."""
_ASCII_WORD = re.compile("[0-9a-z]+")
_CASED = CASED_NAMES | STOP_NAMES
_WITH_FORMS = AMBIGUOUS_WORDS | ALIASES.keys()

BothStems: TypeAlias = tuple[list[int], list[int]]
_Stems: TypeAlias = tuple[int, ...]


class TextStems(NamedTuple):
    """`both_stems` of a text, and for each token between white space how many of the `whole` ones it has."""

    analysed: list[int]
    whole: list[int]
    sizes: list[int]


def whole_stems(text: str, lang: str) -> list[int]:
    """The hashes of the stems of a whole text, for the local index. `lang` is a tag of RFC 5646.

    These are the stems of analysis 1 and further ones, so their number is not the text's length. Words of
    `AMBIGUOUS_WORDS` are the exception: they have the stem of the very thing that they name, and no other.
    """
    return both_stems(text, lang)[1]


def both_stems(text: str, lang: str) -> BothStems:
    """The stems of `analyse` and those of `whole_stems`, for less than the two cost one by one."""
    return read_stems(text, lang)[:2]


def read_stems(text: str, lang: str) -> TextStems:
    reader = _Reader(read_as(lang))
    known = reader.known.get
    analysed: list[int] = []
    whole: list[int] = []
    sizes: list[int] = []
    for token in text.split():
        stems, further = known(token) or reader.stems_of(token)
        analysed += stems
        whole += further
        sizes.append(len(further))
    return TextStems(analysed, whole, sizes)


def tokens_with(tokens: Iterable[str], lang: str, wanted: Set[int]) -> list[str]:
    """List those of some tokens, which have no white space, that have a wanted one of `whole_stems`."""
    reader = _Reader(read_as(lang))
    known, lacks = reader.known.get, wanted.isdisjoint
    return [token for token in tokens if not lacks((known(token) or reader.stems_of(token))[1])]


def whole_words(text: str, lang: str, wanted: Set[int]) -> Iterator[Word]:
    """The words of a text with their places and the stems under which `whole_stems` has them, for marks.

    Each word has the further forms of its token too, but only `wanted` ones: a token may have thousands.
    """
    reader = _Reader(read_as(lang))
    for match in _TOKEN.finditer(text):
        token, offset = match.group(), match.start()
        if (one := _plain_word(token)) is not None:
            if one[1]:
                stems = (reader.known.get(token) or reader.stems_of(token))[1]
                yield Word(offset + one.start(1), offset + one.end(1), stems)
            continue
        normal, starts, ends = normal_form_with_places(token)
        together = dict.fromkeys(stem for stem in reader.together(token, normal) if stem in wanted)
        for piece in _words(normal):
            stems = (*reader.stems_of_piece(piece), *together)
            yield Word(offset + starts[piece.start], offset + ends[piece.end - 1], stems)


def written_forms(token: str) -> set[str]:
    """Return all words of a token whose stems the index or a question may have."""
    normal = normal_form(token)
    words = {piece.word for piece in _words(normal)}
    words.update([ALIASES[word].lower() for word in words if word in ALIASES])
    return words.union(compounds(normal), numbers(normal), in_camel_case(token), normal_words(token))


def heard(stems: Iterable[int]) -> frozenset[int]:
    """The stems of a question by somebody who tells no names apart, as a whole text may have them."""
    return frozenset(other for stem in stems for other in (stem, *_NAMES_OF.get(stem, ())))


class _Reader:
    """The reading of one language, made for one text as `Analyser` is."""

    __slots__ = ("_analyser", "_local", "_stop_words", "known")

    def __init__(self, language: str) -> None:
        self._analyser = Analyser(analysed_as(language))
        self._local = LocalStemmer(language) if language in LOCAL_STEMMERS else None
        self._stop_words = STOP_WORDS.get(language, frozenset())
        self.known = _KNOWN[language]

    def stems_of(self, token: str) -> tuple[_Stems, _Stems]:
        """The stems of a token between white space by both readings, which are remembered in `known`."""
        analysed = self._analyser.known.get(token)
        if analysed is None:
            analysed = self._analyser.stems_of(token)
        if self._local is None and _plain_word(token) is not None:
            whole = analysed
        else:
            normal = normal_form(token)
            if (
                self._local is None
                and token.isascii()
                and _WITH_FORMS.isdisjoint(_ASCII_WORD.findall(normal))
            ):
                own: Sequence[int] = analysed
            else:
                own = [stem for piece in _words(normal) for stem in self.stems_of_piece(piece)]
            # A word that stands twice counts twice; a further form that is the same word adds nothing.
            further = dict.fromkeys(self.together(token, normal))
            whole = (*own, *filterfalse(set(own).__contains__, further))
        if len(token) <= _CACHE_TOKEN_CHARS and len(whole) <= _CACHE_TOKEN_STEMS:
            if len(self.known) >= _CACHE_TOKENS:
                self.known.clear()
            self.known[token] = analysed, whole
        return analysed, whole

    def stems_of_piece(self, piece: Piece) -> _Stems:
        """The stems of one word: its own, that of another way to write it, and that of all its forms."""
        if piece.kind is PieceKind.NAME:
            return (stem_hash(piece.word),)
        stem = self._analyser.stem_of(piece.word)
        if stem is None:
            return ()
        if piece.word in AMBIGUOUS_WORDS:
            return (stem_hash(exact_name(piece.word)),)
        if piece.word in ALIASES:
            return stem, stem_hash(ALIASES[piece.word])
        plain = without_points(piece.word)
        other = stem if plain == piece.word else self._analyser.stem_of(plain)
        found = (stem,) if other is None or other == stem else (stem, other)
        return found if self._local is None else (*found, self._local.stem_of(piece.word))

    def together(self, token: str, normal: str) -> Iterator[int]:
        """The stems of a token's words as one, and of the words within one."""
        if not normal.isalnum():
            yield from self._stems(compounds(normal, self._stop_words))
            yield from map(stem_hash, numbers(normal))
        if not token.islower():
            yield from self._stems(in_camel_case(token))
            yield from map(stem_hash, cased_names(token))
            yield from (stem_hash(word.upper()) for word in stop_names(token) if word in self._stop_words)

    def _stems(self, words: Iterator[str]) -> Iterator[int]:
        return (stem for stem in map(self._analyser.stem_of, words) if stem is not None)


def _plain_word(token: str) -> re.Match[str] | None:
    """Match a token that has no further forms; the group is its one word, if any."""
    one = _ONE_WORD.fullmatch(token)
    return None if one is None or one[1] in _CASED or one[1].lower() in _WITH_FORMS else one


def _words(normal: str) -> Iterator[Piece]:
    for piece in read_pieces(normal):
        if piece.kind is PieceKind.RUN:
            yield from in_run(piece)
        else:
            yield piece


_KNOWN: dict[str, dict[str, tuple[_Stems, _Stems]]] = {
    language: WordDict() for language in (*LANGUAGES, *LOCAL_STEMMERS, UNSTEMMED)
}
_NAMES_OF: dict[int, _Stems] = {
    stem_hash(word): tuple(
        stem_hash(name) for name in (exact_name(word), f"{word}#", f"{word}++", f".{word}")
    )
    for word in AMBIGUOUS_WORDS
}
"""The stem that analysis 1 has for several names, with those of the names."""
