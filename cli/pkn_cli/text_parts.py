"""Search for a passage in a long text, so that an assistant can start to read there."""

from __future__ import annotations

import re
from difflib import SequenceMatcher

_WORD = re.compile(r"\w+")
_MAX_PASSAGE_CHARS = 500
"""Maximum length of the passage to look for, since a longer passage takes longer to find.

The passage of a search result is always shorter than this.
"""
_MIN_MATCH_CHARS = 12
"""Minimum length of a sequence of words that counts as a match for a part of the passage.

A shorter sequence would occur in many places by accident.
"""
_MAX_CHARS_BEFORE_PASSAGE = 500
"""Maximum number of characters before the passage at which the reading starts, in a very long line."""


def start_of_passage(text: str, passage: str) -> int | None:
    """Return the offset of the line that contains a search result's passage, or None if the text lacks it.

    The passage may differ from the text: it has no markup, and may be shortened or joined from several
    places. So without an exact match, the longest sequence of words that both have decides.
    """
    passage = passage[:_MAX_PASSAGE_CHARS].strip("… ")
    position = text.find(passage)
    if position < 0:
        passage_words = [word.casefold() for word in _WORD.findall(passage)]
        text_words = list(_WORD.finditer(text))
        matcher = SequenceMatcher(
            None, passage_words, [word[0].casefold() for word in text_words], autojunk=False
        )
        run = matcher.find_longest_match()
        run_chars = sum(map(len, passage_words[run.a : run.a + run.size]))
        if not run.size or (run.size < len(passage_words) and run_chars < _MIN_MATCH_CHARS):
            return None
        position = text_words[max(run.b - run.a, 0)].start()
    return max(text.rfind("\n", 0, position) + 1, position - _MAX_CHARS_BEFORE_PASSAGE)
