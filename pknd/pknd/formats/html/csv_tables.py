"""Rendering of a CSV file as an HTML table, whichever separator it uses."""

from __future__ import annotations

import csv
import html
import io
import re
from collections import Counter
from itertools import islice

MAX_ROWS, MAX_COLUMNS, MAX_CELLS = 1000, 100, 20_000
"""Limits on the rows, columns and cells that are shown. A browser takes seconds to lay out a larger table."""
_SEPARATORS = "\t;,|"
"""Possible cell separators, in order of preference if several fit a file equally well.

The semicolon comes before the comma, since a file separated by semicolons often has decimal commas.
"""
_SEPARATOR_DECLARATION_LINE = re.compile(r'"?sep=(.)"?\r?\n')
_SAMPLED_ROW_COUNT = 50


def csv_table(text: str, *, is_complete: bool = True) -> str | None:
    """Render CSV as an HTML table. Return None if the text has no rows or is not valid CSV.

    If `is_complete` is false, the text is only the file's beginning. Its last row may be cut off, and is
    dropped.
    """
    text = text.removeprefix("\ufeff")
    separator_line = _SEPARATOR_DECLARATION_LINE.match(text)
    text = text[separator_line.end() :] if separator_line else text
    try:
        separator = (
            separator_line[1]
            if separator_line
            else max(_SEPARATORS, key=lambda candidate: _score_separator(text, candidate))
        )
        rows = [row for row in csv.reader(io.StringIO(text, newline=""), delimiter=separator) if any(row)]
    except (csv.Error, ValueError):
        return None
    if not (rows := rows if is_complete else rows[:-1]):
        return None
    columns = max(map(len, rows))
    width = min(columns, MAX_COLUMNS)
    shown_rows = rows[: min(MAX_ROWS, MAX_CELLS // width)]
    has_head = len(rows) > 1 and not any(cell[:1].isdigit() for cell in rows[0])
    lines = []
    for number, row in enumerate(shown_rows):
        tag, cells = "th" if has_head and not number else "td", [*row, *[""] * width][:width]
        texts = (html.escape(cell).replace("\n", "<br>") for cell in cells)
        lines.append(f"<tr>{''.join(f'<{tag}>{cell_html}</{tag}>' for cell_html in texts)}</tr>")
    counts = (
        [f"{len(shown_rows):,} of {len(rows):,} rows"] if len(shown_rows) < len(rows) and is_complete else []
    )
    counts += [] if is_complete else [f"{len(shown_rows):,} rows"]
    counts += [f"{width} of {columns:,} columns"] if width < columns else []
    note = f"<p><em>The table shows the first {' and '.join(counts)}. Save the file to see all.</em></p>"
    return f"{note if counts else ''}<table>{''.join(lines)}</table>"


def _score_separator(text: str, separator: str) -> int:
    """Score how well a separator fits a CSV text, by splitting the first rows with it.

    The score is the largest number of rows that get the same number of cells.
    """
    rows = islice(csv.reader(io.StringIO(text, newline=""), delimiter=separator), _SAMPLED_ROW_COUNT)
    try:
        return max(Counter(len(row) for row in rows if len(row) > 1).values(), default=0)
    except csv.Error:
        return 0
