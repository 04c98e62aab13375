"""The words of a question, with all that they may be written as in a text."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from pkn_protocol.caches import word_cache
from pkn_protocol.text.analysis import UNSPACED, WORD_CHARS
from pkn_protocol.text.forms import (
    ALIASES,
    AMBIGUOUS_WORDS,
    Piece,
    PieceKind,
    cased_names,
    compounds,
    exact_name,
    numbers,
    read_pieces,
    stop_names,
    umlauts,
    without_points,
)
from pkn_protocol.text.normal import normal_form

_SIGNS_TO_SPACES = bytes(code if chr(code).isalnum() else ord(" ") for code in range(256))
_SHARP = re.compile("#(?<=[a-z]#)")
_REMEMBERED_CHARS = 24
"""The words of tokens up to this length are remembered: some 3 MiB when full."""
_BEGINNING = re.compile(r"([^\W_]{2,})\*[,.;:!?)]*")


class AskedWord(NamedTuple):
    """A word of a question, in its normal form.

    `analysed` is the part that text analysis 1 reads, `forms` are other words for the same thing, and `names`
    are hashed as they are. `exact` names this very thing; what has it is found before what may have it.
    """

    word: str
    analysed: str
    forms: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    exact: tuple[str, ...] = ()
    is_beginning: bool = False


def asked_words(text: str) -> list[AskedWord]:
    """The words of a question. A run of a script without spaces is one word, of any length."""
    return [word for token in text.split() for word in _asked(token)]


def plain_words(text: str) -> list[str]:
    """The words of a text in order, as phrases are looked for in it: with whole names such as C#."""
    words: list[str] = []
    # One phrase may be looked for in a thousand texts, so plain ASCII is read a paragraph at a time.
    for paragraph in text.split("\n\n"):
        if paragraph.isascii() and not _has_name(small := paragraph.lower()):
            found = small.encode().translate(_SIGNS_TO_SPACES).decode().split()
            words += (
                found
                if max(map(len, found), default=0) <= WORD_CHARS
                else [word[:WORD_CHARS] for word in found]
            )
        else:
            for token in paragraph.split():
                words += _known_words(token) if len(token) <= _REMEMBERED_CHARS else _token_words(token)
    return words


def _has_name(normal: str) -> bool:
    """Tell whether a text may have a name with signs, as `read_pieces` finds them."""
    return "++" in normal or ".net" in normal or ("#" in normal and _SHARP.search(normal) is not None)


def _token_words(token: str) -> tuple[str, ...]:
    normal = normal_form(token)
    if normal.isalpha() and UNSPACED.search(normal) is None:
        return (normal[:WORD_CHARS],)
    return tuple(map(_cut, read_pieces(normal)))


_known_words = word_cache(maxsize=8192)(_token_words)


def _asked(token: str) -> Iterator[AskedWord]:
    normal = normal_form(token)
    if (beginning := _BEGINNING.fullmatch(normal)) is not None:
        word = beginning[1][:WORD_CHARS]
        yield AskedWord(word, word, is_beginning=True)
        return
    found = list(read_pieces(normal))
    joined = tuple(compounds(normal)) if len(found) > 1 else ()
    cased, named = tuple(cased_names(token)), stop_names(token)
    for piece in found:
        word = _cut(piece)
        if piece.kind is PieceKind.NAME:
            # Of C# the analysis reads the C, and nothing of an emoji.
            yield AskedWord(word, word, names=(word,), exact=(word,))
        elif piece.kind is PieceKind.RUN:
            yield AskedWord(word, word)
        elif word in AMBIGUOUS_WORDS:
            name = (exact_name(word),)
            yield AskedWord(word, word, names=name, exact=name if len(word) == 1 else ())
        else:
            plain = without_points(word)
            forms = (*joined, *umlauts(word), *(() if plain == word else (plain,)))
            names = (ALIASES[word],) if word in ALIASES else (word.upper(),) if word in named else ()
            yield AskedWord(word, word, forms, names, tuple(name for name in cased if name.lower() == word))
    yield from (AskedWord(number, "", exact=(number,)) for number in numbers(normal))


def _cut(piece: Piece) -> str:
    return piece.word if piece.kind is PieceKind.RUN else piece.word[:WORD_CHARS]
