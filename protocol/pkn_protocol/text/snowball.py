"""Snowball's stemmers."""

from __future__ import annotations

from collections.abc import Callable

import Stemmer


def stemmer(algorithm: str) -> Callable[[str], str]:
    """Make a function from a word to its stem. It keeps no cache, and threads must not share it."""
    stemmed: Callable[[str], str] = Stemmer.Stemmer(algorithm, 0).stemWord
    return stemmed
