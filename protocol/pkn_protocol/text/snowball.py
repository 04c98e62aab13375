"""Snowball's stemmers: compiled where PyStemmer has a wheel, and else the same release in Python."""

from __future__ import annotations

from collections.abc import Callable

try:
    import Stemmer
except ModuleNotFoundError:
    import snowballstemmer

    Stemmer = None


def stemmer(algorithm: str) -> Callable[[str], str]:
    """Make a function from a word to its stem. It keeps no cache, and threads must not share it."""
    snowball_stemmer = (
        snowballstemmer.stemmer(algorithm) if Stemmer is None else Stemmer.Stemmer(algorithm, 0)
    )
    stem_word: Callable[[str], str] = snowball_stemmer.stemWord
    return stem_word
