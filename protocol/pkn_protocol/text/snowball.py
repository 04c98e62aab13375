"""Access to the Snowball stemmers.

The compiled PyStemmer is used on platforms for which it has a wheel. Other platforms use the same Snowball
release in pure Python.
"""

from __future__ import annotations

from collections.abc import Callable

try:
    import Stemmer
except ModuleNotFoundError:
    import snowballstemmer

    Stemmer = None


def stemmer(algorithm: str) -> Callable[[str], str]:
    """Return a function that maps a word to its stem.

    The function keeps no cache, and threads must not share it.
    """
    snowball_stemmer = (
        snowballstemmer.stemmer(algorithm) if Stemmer is None else Stemmer.Stemmer(algorithm, 0)
    )
    stem_word: Callable[[str], str] = snowball_stemmer.stemWord
    return stem_word
