"""A sheet of any spreadsheet program, as rows of text and as a table."""

from __future__ import annotations

import re
from bisect import bisect_left
from itertools import product

from pknd.formats.media.documents.blocks import Element, cell, element, row_text, write
from pknd.formats.media.documents.extraction import TEXT_CHARS, Extraction, Unreadable
from pknd.formats.media.facts import Hidden
from pknd.formats.missing_text import Problem

MAX_ROWS, MAX_COLUMNS, MAX_CELLS = 1000, 100, 20_000
"""Limits of the table that is shown. A browser takes seconds for a larger one."""
LAST_COLUMN = 16_384
_STRUCK = re.compile("~~([^~]+)~~")


class Sheet:
    """Collector of the cells of one sheet. Rows and columns without any text are left out."""

    def __init__(self, name: str, found: Extraction) -> None:
        self.hidden_columns: set[int] = set()
        self.hidden_rows: set[int] = set()
        self.merged: dict[tuple[int, int], tuple[int, int]] = {}
        """The last row and column of merged cells, by their first."""
        self._name = name
        self._found = found
        self._rows: dict[int, dict[int, str]] = {}
        self._chars = self._passed = 0

    def passes_over(self, rows: int = 1) -> bool:
        """Tell whether rows with text are only counted, since the table that is wanted is full."""
        is_full = self._found.layout is not None and len(self._rows) >= MAX_ROWS
        self._passed += rows * is_full
        return is_full

    def hides(self, row: int, column: int) -> bool:
        """Tell whether something at a place is hidden, and note that."""
        if row in self.hidden_rows or column in self.hidden_columns:
            self._found.hidden.add(Hidden.ROWS if row in self.hidden_rows else Hidden.COLUMNS)
            return True
        return False

    def put(self, row: int, column: int, text: str) -> None:
        """Note a cell as its program shows it. Raises Unreadable at a limit."""
        if (text := text.strip()) and not self.hides(row, column):
            self._rows.setdefault(row, {})[column] = text
            self._chars += len(text) + 3
            if self._chars > TEXT_CHARS:
                raise Unreadable(Problem.TOO_LARGE)

    def show(self) -> None:
        """Add the sheet to the findings."""
        rows, columns = sorted(self._rows), sorted({one for row in self._rows.values() for one in row})
        self._found.show(element("h2", text=self._name))
        spans = self._spans(rows, columns)
        if self._found.layout is not None and rows:
            self._found.layout.extend(self._table(rows, columns, spans))
        for row in rows:
            cells = self._rows[row]
            self._found.add(
                row_text([" ".join(cells.get(one, "").split()) for one in columns]), is_timed=False
            )

    def _spans(self, rows: list[int], columns: list[int]) -> dict[tuple[int, int], tuple[int, int]]:
        """Count the columns and rows that merged cells span. Covered cells get none, and lose their text."""
        spans: dict[tuple[int, int], tuple[int, int]] = {}
        for (top, left), (bottom, right) in self.merged.items():
            down = rows[bisect_left(rows, top) : bisect_left(rows, bottom + 1)]
            across = columns[bisect_left(columns, left) : bisect_left(columns, right + 1)]
            for row, column in product(down, across):
                spans[row, column] = (0, 0)
                if (row, column) != (top, left) and self._rows[row].pop(column, ""):
                    self._found.hidden.add(Hidden.CELLS)
            if down and across:
                spans[down[0], across[0]] = (len(across), len(down))
        return spans

    def _table(
        self, rows: list[int], columns: list[int], spans: dict[tuple[int, int], tuple[int, int]]
    ) -> list[Element]:
        across = columns[:MAX_COLUMNS]
        down = rows[: min(MAX_ROWS, MAX_CELLS // len(across))]
        table, first = element("table"), self._rows[down[0]]
        has_head = len(down) > 1 and all(first.get(one, "")[:1].isalpha() for one in across[1:] or across)
        for row in down:
            line = element("tr", table)
            for column in across:
                width, height = spans.get((row, column), (1, 1))
                if width:
                    tag = "th" if has_head and row == down[0] else "td"
                    _fill(cell(line, width, height, tag), self._rows[row].get(column, ""))
        parts = [(len(down), len(rows) + self._passed, "rows"), (len(across), len(columns), "columns")]
        cut = " and ".join(f"{shown:,} of {total:,} {unit}" for shown, total, unit in parts if shown < total)
        if not cut:
            return [table]
        note = element("p")
        element("em", note, f"The table shows the first {cut}. Save the file to see all.")
        return [note, table]


def _fill(into: Element, text: str) -> None:
    """Write a cell's text, which has struck-out parts between two pairs of tildes."""
    for number, part in enumerate(_STRUCK.split(text)):
        write(element("s", into) if number % 2 else into, part)
