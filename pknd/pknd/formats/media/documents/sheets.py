"""Conversion of a sheet from any spreadsheet program to rows of text and to an HTML table."""

from __future__ import annotations

import re
from bisect import bisect_left
from itertools import product

from pknd.formats.hidden_content import HiddenContent
from pknd.formats.media.documents.blocks import Element, add_cell, append_text, make_element, row_text
from pknd.formats.media.documents.extraction import MAX_TEXT_CHARS, Extraction, UnreadableDocument
from pknd.formats.missing_text import ExtractionProblem
from pknd.formats.table_marks import join_cell_lines

MAX_ROWS, MAX_COLUMNS, MAX_CELLS = 1000, 100, 20_000
"""Size limits for a sheet's HTML table. A browser takes seconds to show a larger table."""
LAST_COLUMN = 16_384
_STRUCK_TEXT = re.compile("~~([^~]+)~~")


class Sheet:
    """Collector of the cells of one sheet. Rows and columns without any text are left out."""

    def __init__(self, name: str, extraction: Extraction) -> None:
        self.hidden_columns: set[int] = set()
        self.hidden_rows: set[int] = set()
        self.merged_ranges: dict[tuple[int, int], tuple[int, int]] = {}
        """Maps the top left (row, column) of each merged range to its bottom right (row, column)."""
        self._name = name
        self._extraction = extraction
        self._rows: dict[int, dict[int, str]] = {}
        self._char_count = self._skipped_rows = 0

    def skip_if_full(self, rows: int = 1) -> bool:
        """Tell whether the HTML table has reached `MAX_ROWS`. If so, count `rows` more rows as skipped."""
        is_full = self._extraction.layout is not None and len(self._rows) >= MAX_ROWS
        self._skipped_rows += rows * is_full
        return is_full

    def is_hidden(self, row: int, column: int) -> bool:
        """Tell whether a cell's row or column is hidden, and record that in the extraction."""
        if row in self.hidden_rows or column in self.hidden_columns:
            self._extraction.hidden.add(
                HiddenContent.ROWS if row in self.hidden_rows else HiddenContent.COLUMNS
            )
            return True
        return False

    def set_cell(self, row: int, column: int, text: str) -> None:
        """Store a visible cell's displayed text. Raise `UnreadableDocument` at the size limit."""
        if (text := text.strip()) and not self.is_hidden(row, column):
            self._rows.setdefault(row, {})[column] = text
            self._char_count += len(text) + 3
            if self._char_count > MAX_TEXT_CHARS:
                raise UnreadableDocument(ExtractionProblem.TOO_LARGE)

    def add_to_extraction(self) -> None:
        """Add the sheet's name and rows to the extracted text, and its table to the extracted HTML."""
        rows = sorted(self._rows)
        columns = sorted({column for row in self._rows.values() for column in row})
        self._extraction.add_block(make_element("h2", text=self._name))
        spans = self._resolve_merges(rows, columns)
        if self._extraction.layout is not None and rows:
            self._extraction.layout.extend(self._build_table(rows, columns, spans))
        for row in rows:
            cells = self._rows[row]
            self._extraction.add_text(
                row_text([join_cell_lines(cells.get(column, "")) for column in columns]),
                checks_deadline=False,
            )

    def _resolve_merges(self, rows: list[int], columns: list[int]) -> dict[tuple[int, int], tuple[int, int]]:
        """Return each merged cell's column and row span. Covered cells get (0, 0) and lose their text."""
        spans: dict[tuple[int, int], tuple[int, int]] = {}
        for (top, left), (bottom, right) in self.merged_ranges.items():
            row_numbers = rows[bisect_left(rows, top) : bisect_left(rows, bottom + 1)]
            column_numbers = columns[bisect_left(columns, left) : bisect_left(columns, right + 1)]
            for row, column in product(row_numbers, column_numbers):
                spans[row, column] = (0, 0)
                if (row, column) != (top, left) and self._rows[row].pop(column, ""):
                    self._extraction.hidden.add(HiddenContent.CELLS)
            if row_numbers and column_numbers:
                spans[row_numbers[0], column_numbers[0]] = (len(column_numbers), len(row_numbers))
        return spans

    def _build_table(
        self, rows: list[int], columns: list[int], spans: dict[tuple[int, int], tuple[int, int]]
    ) -> list[Element]:
        column_numbers = columns[:MAX_COLUMNS]
        row_numbers = rows[: min(MAX_ROWS, MAX_CELLS // len(column_numbers))]
        table = make_element("table")
        first_row = self._rows[row_numbers[0]]
        has_head = len(row_numbers) > 1 and all(
            first_row.get(column, "")[:1].isalpha() for column in column_numbers[1:] or column_numbers
        )
        for row in row_numbers:
            table_row = make_element("tr", table)
            for column in column_numbers:
                width, height = spans.get((row, column), (1, 1))
                if width:
                    tag = "th" if has_head and row == row_numbers[0] else "td"
                    _write_cell_text(add_cell(table_row, width, height, tag), self._rows[row].get(column, ""))
        parts = [
            (len(row_numbers), len(rows) + self._skipped_rows, "rows"),
            (len(column_numbers), len(columns), "columns"),
        ]
        shown_extent_text = " and ".join(
            f"{count:,} of {total:,} {unit}" for count, total, unit in parts if count < total
        )
        if not shown_extent_text:
            return [table]
        note = make_element("p")
        make_element("em", note, f"The table shows the first {shown_extent_text}. Save the file to see all.")
        return [note, table]


def _write_cell_text(table_cell: Element, text: str) -> None:
    """Write a text into an HTML cell. Parts of the text in the form `~~part~~` are struck out."""
    for number, part in enumerate(_STRUCK_TEXT.split(text)):
        append_text(make_element("s", table_cell) if number % 2 else table_cell, part)
