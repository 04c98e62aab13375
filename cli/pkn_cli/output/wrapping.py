"""Wrapping of prose by its display width.

Lines break at spaces. They also break between wide characters, because scripts such as Chinese have no
spaces. A command that a message suggests is never broken, so that the user can paste it.
"""

import re
import sys
from collections.abc import Callable, Iterable
from itertools import accumulate, pairwise
from typing import TextIO

import click

from pkn_cli.output.command_hints import find_command_spans
from pkn_cli.output.terminal import dim, display_width, is_all_narrow, terminal_height, terminal_width

BOLD_ON, BOLD_OFF = "\x01", "\x02"
"""Zero-width marks around bold words. Other people's text cannot contain them, since it is sanitized."""
_BOLD_MARK_REMOVAL_TABLE = {ord(BOLD_ON): None, ord(BOLD_OFF): None}
_SPACES_OR_WORD_PATTERN = re.compile(r" +|[^ ]+")
_RESERVED_ROWS = 2
"""The rows of the typed command and of the next prompt."""


def wrap(text: str, max_width: int, *, indent: str = "") -> list[str]:
    """Wrap one line of text to at most `max_width` columns; a longer word gets a line of its own.

    `indent` begins all lines after the first.
    """
    if visible_width(text) <= max_width:
        return [text]
    line_starts = find_line_starts(text, max_width, hanging_indent=len(indent))
    lines = [text[begin:end].rstrip(" ") for begin, end in pairwise([*line_starts, len(text)])]
    return [lines[0], *(indent + line for line in lines[1:])]


def find_line_starts(text: str, max_width: int, *, hanging_indent: int = 0) -> list[int]:
    """Return the offsets at which the lines of `text` begin once it is wrapped.

    Lines after the first are `hanging_indent` columns shorter.
    """
    line_starts = [0]
    position = 0
    used_width = 0
    line_has_word = False
    for piece in _split_at_breaks(text):
        width = visible_width(piece)
        if not piece.isspace():
            if line_has_word and used_width + width > max_width:
                line_starts.append(position)
                used_width = hanging_indent
            line_has_word = True
        used_width += width
        position += len(piece)
    return line_starts


def wrap_for_stream(stream: TextIO, text: str) -> str:
    """Wrap a message if `stream` is a terminal."""
    max_width = terminal_width(stream)
    return text if max_width is None else "\n".join(wrap(text, max_width))


def count_free_rows(notes: Iterable[str], *, has_gap: bool = True) -> int | None:
    """Count the terminal's rows that remain for results beside the lines of `notes`. A pipe has no limit.

    With `has_gap`, an empty row follows the results.
    """
    height = terminal_height()
    return None if height is None else height - count_rows(filter(None, notes)) - _RESERVED_ROWS - has_gap


def count_rows(lines: Iterable[str]) -> int:
    """Count the rows that lines take on standard output."""
    return sum(wrap_for_stream(sys.stdout, click.unstyle(line)).count("\n") + 1 for line in lines)


def print_below(text: str, number: str, style: Callable[[str], str] = dim) -> None:
    """Print indented words below a line of news. A terminal breaks them between words."""
    indent = " " * len(number) + "  "
    width = terminal_width()
    for row in [text] if width is None else wrap(text, width - len(indent)):
        click.echo(style(indent + row))


def visible_width(text: str) -> int:
    """Count the columns of `text`, ignoring its bold marks."""
    return display_width(text.translate(_BOLD_MARK_REMOVAL_TABLE))


def _split_at_breaks(text: str) -> list[str]:
    """Split text where a line may end."""
    within_commands = {
        position for start, end in find_command_spans(text) for position in range(start + 1, end)
    }
    word_boundaries = accumulate(map(len, _split_words(text)), initial=0)
    break_positions = [position for position in word_boundaries if position not in within_commands]
    return [text[begin:end] for begin, end in pairwise(break_positions)]


def _split_words(text: str) -> list[str]:
    """Split a text into words, runs of spaces, and single wide characters.

    A combining character stays with the character before it.
    """
    words: list[str] = _SPACES_OR_WORD_PATTERN.findall(text)
    if is_all_narrow(text):
        return words
    from wcwidth import wcwidth

    pieces: list[str] = []
    for word in words:
        if is_all_narrow(word):
            pieces.append(word)
            continue
        begin = 0
        follows_wide_char = False
        for position, char in enumerate(word):
            width = wcwidth(char)
            if position > begin and (width > 1 or (follows_wide_char and width == 1)):
                pieces.append(word[begin:position])
                begin = position
            if width > 0:
                follows_wide_char = width > 1
        pieces.append(word[begin:])
    return pieces
