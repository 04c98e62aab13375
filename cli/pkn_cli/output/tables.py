"""Tables and fields that fit the terminal. wcwidth is loaded only when foreign text needs it."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import click

from pkn_cli.numbers import MAX_LINES
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.terminal import accent, bold, clip, columns, dim, display_width
from pkn_cli.output.wrapping import wrap

_GAP = 2
_MAX_PADDED_WIDTH = 60
# Columns that the flexible one keeps while others can shrink, and that each keeps in the end.
_GOOD, _LEAST = 24, 12
_MIN_PROSE_WIDTH = 30
_PROSE_INDENT = "    "


def team_word() -> str:
    """Scripts that read a table get the released word."""
    return "circle" if columns() is None else "team"


def print_table(
    headers: Sequence[str],
    rows: Sequence[Sequence[object]],
    *,
    flexible: int,
    soft: Sequence[int] = (),
    spare: Sequence[int] = (),
    numbered: bool = False,
) -> None:
    """Print rows under headers, foreign text made harmless.

    The first column holds references that can be typed. On a terminal each row fits in a line: the columns
    `flexible` and `soft` are cut, and where that is not enough those of `spare` are left out, the first one
    first. A flexible last column is prose, and is wrapped instead. Elsewhere nothing is cut, and a row that
    is longer than others stands out. `numbered` is for terminals, and for tables without prose.
    """
    cells = [[sanitized("" if cell is None else str(cell)) for cell in row] for row in (headers, *rows)]
    room = columns()
    if room is None:
        widths = _widths(cells)
        # One long title must not push every other row out of sight.
        widths[flexible] = min(widths[flexible], max(_MAX_PADDED_WIDTH, display_width(headers[flexible])))
        _print(cells, widths)
    elif flexible == len(headers) - 1:
        _print_prose(cells, room)
    else:
        margin = len(line_number(1, len(rows))) if numbered else 0
        kept = _fitting(_widths(cells), room - margin, flexible, soft, spare)
        shown = [[clip(row[at], width) for at, width in kept.items()] for row in cells]
        _print(shown, list(kept.values()), numbered=numbered)


def _widths(cells: Sequence[Sequence[str]]) -> list[int]:
    return [max(map(display_width, column)) for column in zip(*cells, strict=True)]


def _fitting(
    natural: list[int], room: int, flexible: int, soft: Sequence[int], spare: Sequence[int]
) -> dict[int, int]:
    """Choose the columns that are shown, each with its width."""
    kept = dict(enumerate(natural))
    waiting = list(spare)
    while True:
        widths = dict(kept)
        # As long as there is a column to spare, the flexible one stays readable.
        last = () if waiting else ((flexible, _LEAST),)
        for at, least in ((flexible, _GOOD), *((one, _LEAST) for one in soft), *last):
            over = sum(widths.values()) + _GAP * (len(widths) - 1) - room
            if over <= 0:
                return widths
            if at in widths:
                widths[at] = max(widths[at] - over, min(widths[at], least))
        if sum(widths.values()) + _GAP * (len(widths) - 1) <= room or not waiting:
            return widths
        kept.pop(waiting.pop(0), None)


def line_number(number: int, of: int) -> str:
    """Return the margin of a line in a list of `of` lines: its number, or spaces for a line without one."""
    shown = str(number) if 0 < number <= MAX_LINES else ""
    return f"{shown:>{len(str(min(of, MAX_LINES)))}}  "


def _print(cells: Sequence[Sequence[str]], widths: Sequence[int], *, numbered: bool = False) -> None:
    for number, row in enumerate(cells):
        before = dim(line_number(number, len(cells) - 1)) if numbered else ""
        click.echo(before + _padded(row, widths, header=number == 0).rstrip())


def _padded(row: Sequence[str], widths: Sequence[int], *, header: bool) -> str:
    return "".join(
        (bold(text) if header else accent(text) if column == 0 else text)
        + " " * (max(widths[column] - display_width(text), 0) + _GAP)
        for column, text in enumerate(row)
    )


def _print_prose(cells: Sequence[Sequence[str]], room: int) -> None:
    """Print rows whose last cell is wrapped, beside the others or below them where there is little room."""
    widths = _widths([row[:-1] for row in cells])
    before = sum(widths) + _GAP * len(widths)
    beside = room - before >= _MIN_PROSE_WIDTH
    for number, (*others, prose) in enumerate(cells):
        begin = _padded(others, widths, header=number == 0)
        if beside:
            first, *more = wrap(prose, room - before)
            click.echo(f"{begin}{bold(first) if number == 0 else first}".rstrip())
            indent = " " * before
        else:
            click.echo(begin.rstrip())
            more = wrap(prose, room - len(_PROSE_INDENT)) if number else []
            indent = _PROSE_INDENT
        for text in filter(None, more):
            click.echo(indent + text)


def print_fields(fields: Sequence[tuple[str, str]]) -> None:
    """Print names and values in two columns, empty values left out; values were made harmless before.

    On a terminal a long value is wrapped.
    """
    for line in field_lines(fields):
        click.echo(line)


def field_lines(fields: Sequence[tuple[str, str]], *, styled: Callable[[str], str] = bold) -> list[str]:
    """Lay out names and values in two columns; `styled` styles the names."""
    shown = [(name, value) for name, value in fields if value]
    width = max((len(name) for name, _ in shown), default=0) + _GAP
    room = columns()
    lines: list[str] = []
    for name, value in shown:
        first, *others = [value] if room is None else wrap(value, max(room - width, _LEAST))
        lines.append(f"{styled(name)}{'':{width - len(name)}}{first}")
        lines += [" " * width + other for other in others]
    return lines
