"""Search for a passage in a long text, so that an assistant can start to read there."""

from __future__ import annotations

import re
from difflib import SequenceMatcher

_WORD = re.compile(r"\w+")
_MAX_PASSAGE_CHARS = 500
"""A search result's passage is shorter than this. The time to find a passage grows with its length."""
_MIN_RUN_CHARS = 12
"""A shorter run of words occurs in many places by accident."""
_MAX_CHARS_BEFORE_PASSAGE = 500
"""A part begins at most this many characters before its passage."""


def start_of_passage(text: str, passage: str) -> int | None:
    """Return the offset of the line that has a search result's passage, or None if the text lacks it.

    A passage has no markup, and may be cut or joined from several places. So its longest run of words counts.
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
        if not run.size or (run.size < len(passage_words) and run_chars < _MIN_RUN_CHARS):
            return None
        position = text_words[max(run.b - run.a, 0)].start()
    return max(text.rfind("\n", 0, position) + 1, position - _MAX_CHARS_BEFORE_PASSAGE)
