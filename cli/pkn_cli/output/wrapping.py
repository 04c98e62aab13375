"""Wrapping of prose by display width: at spaces, and between wide characters, whose scripts have none.

A command that a message advises is never broken, so that it can be pasted.
"""

from __future__ import annotations

import re
from itertools import accumulate, pairwise
from typing import TextIO

from pkn_cli.output.advised import commands_in
from pkn_cli.output.terminal import all_narrow, columns, display_width

BOLD_ON, BOLD_OFF = "\x01", "\x02"
"""Marks without a width. Foreign text cannot hold them: it was made harmless before."""
_MARKS = {ord(BOLD_ON): None, ord(BOLD_OFF): None}
_SPACES_OR_WORD = re.compile(r" +|[^ ]+")


def wrap(text: str, most: int, *, indent: str = "") -> list[str]:
    """Wrap one line of text to at most `most` columns; a longer word gets a line of its own.

    `indent` begins all lines after the first.
    """
    if width_of(text) <= most:
        return [text]
    starts = line_starts(text, most, hanging=len(indent))
    lines = [text[begin:end].rstrip(" ") for begin, end in pairwise([*starts, len(text)])]
    return [lines[0], *(indent + line for line in lines[1:])]


def line_starts(text: str, most: int, *, hanging: int = 0) -> list[int]:
    """Find where the lines of `text` begin once it is wrapped. Lines after the first have `hanging` columns
    less."""
    starts, at, used, filled = [0], 0, 0, False
    for piece in _pieces(text):
        width = width_of(piece)
        if not piece.isspace():
            if filled and used + width > most:
                starts.append(at)
                used = hanging
            filled = True
        used += width
        at += len(piece)
    return starts


def wrapped_for(stream: TextIO, text: str) -> str:
    """Wrap a message if `stream` is a terminal."""
    most = columns(stream)
    return text if most is None else "\n".join(wrap(text, most))


def width_of(text: str) -> int:
    """Count the columns of `text` without its marks."""
    return display_width(text.translate(_MARKS))


def _pieces(text: str) -> list[str]:
    """Split text where a line may end."""
    within_commands = {place for first, end in commands_in(text) for place in range(first + 1, end)}
    borders = accumulate(map(len, _words(text)), initial=0)
    breaks = [place for place in borders if place not in within_commands]
    return [text[begin:end] for begin, end in pairwise(breaks)]


def _words(text: str) -> list[str]:
    """Split text into runs of spaces, words, and wide characters with their combining ones."""
    words: list[str] = _SPACES_OR_WORD.findall(text)
    if all_narrow(text):
        return words
    from wcwidth import wcwidth

    pieces: list[str] = []
    for word in words:
        if all_narrow(word):
            pieces.append(word)
            continue
        begin, wide = 0, False
        for at, char in enumerate(word):
            width = wcwidth(char)
            if at > begin and (width > 1 or (wide and width == 1)):
                pieces.append(word[begin:at])
                begin = at
            if width > 0:
                wide = width > 1
        pieces.append(word[begin:])
    return pieces
