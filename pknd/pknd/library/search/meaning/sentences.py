"""Splitting of a text into the sentences and passages that a model reads."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence

from pkn_protocol.values import value_class

PASSAGE_CHARS = 1000
"""Some 160 words."""
_LEAST_SECTION_CHARS = 250
"""A shorter section shares a passage with the next one."""
_LEAST_CHARS, _MOST_CHARS = 60, 400
"""Of a sentence. Shorter ones are joined, and longer ones cut."""
_END = re.compile(r"[.!?…]\s+|[。！？]|\n\s*\n|\n(?= *(?:[-*+|#]|\d+\. ))")
_HEADING = re.compile(r"^#{1,6} ", re.MULTILINE)


@value_class
class Sentence:
    """A sentence without marks, and its `start` in the marked text."""

    start: int
    text: str
    opens_section: bool


def sentences_in(text: str, plain: Callable[[str], str]) -> Iterator[Sentence]:
    """Yield a text's sentences. `plain` removes the marks of its format."""
    start = 0
    while start < len(text):
        end = _end(text, start)
        if words := plain(text[start:end]).split():
            yield Sentence(start, " ".join(words), _HEADING.match(text, start) is not None)
        start = end


def _end(text: str, start: int) -> int:
    least, end = start + _LEAST_CHARS, start + _MOST_CHARS
    if found := _END.search(text, least, end):
        end = found.end()
    elif end < len(text):
        end = text.rfind(" ", least, end) + 1 or end
    heading = _HEADING.search(text, start + 1, end)
    return end if heading is None else heading.start()


def first_passage(sentences: Sequence[Sentence]) -> Sequence[Sentence]:
    """Return the first sentences, up to a heading or the size of a passage."""
    size = 0
    for count, one in enumerate(sentences):
        if size >= (_LEAST_SECTION_CHARS if one.opens_section else PASSAGE_CHARS):
            return sentences[:count]
        size += len(one.text)
    return sentences
