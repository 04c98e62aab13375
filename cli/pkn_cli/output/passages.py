"""A result's passage on a terminal or in a pipe, with the matching words marked."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_use_colour, clip, is_piped, prose_width, terminal_width
from pkn_cli.output.wrapping import BOLD_OFF, BOLD_ON, visible_width, wrap
from pkn_protocol.control.query import Mark
from pkn_protocol.search.passage_lines import ShownLine

INDENT = "    "
"""The margin of all lines below a result's title, so that no text of others can pass for a result."""
_CODE_MARGIN = "│ "
_PLAIN_MARK = "**"


def passage_on_one_line(text: str, marks: Sequence[Mark]) -> str:
    """Return a passage for a pipe."""
    return _marked(text, marks).strip(" ")


def passage_rows(lines: Sequence[ShownLine], max_rows: int | None = None) -> list[str]:
    """Lay out a passage for a terminal. Prose is wrapped, and a line of code is cut at the edge.

    With `max_rows`, the longest run of prose or code loses rows.
    """
    width = prose_width() - len(INDENT)
    runs: list[tuple[bool, list[str]]] = []
    for line in lines:
        if not runs or runs[-1][0] != line.is_code:
            runs.append((line.is_code, []))
        runs[-1][1].extend([_code_row(line, width)] if line.is_code else _prose_rows(line, width))
    while max_rows is not None and sum(len(rows) for _, rows in runs) > max_rows:
        _, rows = max(reversed(runs), key=lambda run: len(run[1]))
        _drop_row(rows, width)
    return [_apply_bold(row) for _, rows in runs for row in rows]


def _drop_row(rows: list[str], width: int) -> None:
    """Drop the last of some rows, or the first if only the last has a matching word."""
    is_marked = [BOLD_ON in row or _PLAIN_MARK in row for row in rows]
    if len(rows) > 1 and is_marked[-1] and not any(is_marked[:-1]):
        del rows[0]
        if not rows[0].startswith(_CODE_MARGIN):
            rows[0] = _clip_marked(f"… {rows[0]}", width)
        return
    rows.pop()
    if rows and not rows[-1].endswith("…"):
        rows[-1] = _clip_marked(f"{rows[-1]} …", width)


def _prose_rows(line: ShownLine, width: int) -> list[str]:
    rows = []
    for row in wrap(_marked(line.text, line.marks), width):
        rest = row.strip(" ")
        # The terminal would continue a longer word at the left edge.
        while visible_width(rest) > width:
            end = _end_of_fitting_part(rest, width)
            rows.append(rest[:end])
            rest = rest[end:]
        rows.append(rest)
    return [row for row in rows if row]


def _code_row(line: ShownLine, width: int) -> str:
    # Stars would spoil a command that the user copies.
    code = _marked(line.text, line.marks if can_use_colour() else ())
    return _clip_marked(_CODE_MARGIN + code, width)


def _clip_marked(row: str, width: int) -> str:
    return row if visible_width(row) <= width else f"{row[: _end_of_fitting_part(row, width)]}…"


def _end_of_fitting_part(row: str, width: int) -> int:
    """Return the offset at which a row with bold marks is cut to less than `width` columns."""
    positions = [position for position, char in enumerate(row) if char not in (BOLD_ON, BOLD_OFF)]
    visible_text = "".join(row[position] for position in positions)
    return positions[max(len(clip(visible_text, width)) - 1, 1)]


def _marked(passage: str, marks: Sequence[Mark]) -> str:
    """Highlight the words that `marks` points to: in bold if colours can be used, and else between **.

    Sanitizing replaces characters one for one, so the offsets in `marks` stay valid.
    """
    text = sanitized(passage, prose=True)
    is_demo_in_pipe = not is_piped() and terminal_width() is None
    if is_demo_in_pipe:
        return text
    bold_on, bold_off = (BOLD_ON, BOLD_OFF) if can_use_colour() else (_PLAIN_MARK, _PLAIN_MARK)
    pieces = []
    position = 0
    for mark in sorted(marks, key=lambda mark: mark.start):
        if position <= mark.start < mark.end <= len(text):
            pieces += [text[position : mark.start], bold_on, text[mark.start : mark.end], bold_off]
            position = mark.end
    return "".join([*pieces, text[position:]])


def _apply_bold(row: str) -> str:
    if row.count(BOLD_ON) > row.count(BOLD_OFF):
        row += BOLD_OFF
    return row.replace(BOLD_ON, "\x1b[1m").replace(BOLD_OFF, "\x1b[0m")
