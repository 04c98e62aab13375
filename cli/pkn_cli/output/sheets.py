"""The tables of sheets, slides and CSV files on a terminal, in aligned columns.

The layout is that of Markdown's tables, but rich would take seconds for a price list.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, zip_longest

from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import bold, dim, display_width
from pkn_cli.output.texts import text_lines
from pkn_cli.output.wrapping import wrap
from pkn_protocol.text.document_links import LINK, without_addresses
from pkn_protocol.text.tables import Row, csv_rows, find_tables, is_lone

_CELL_BORDER = re.compile(r"(?<!\\)\|")
_GAP = "   "
_MIN_CELL_WIDTH = 9
_MAX_NAME_CHARS = 200


def csv_lines(text: str, width: int) -> Iterable[str]:
    rows = csv_rows(text)
    if not rows:
        return text_lines(text, markdown=False)
    tables = (
        _table_lines(rows[table.start : table.end], width, has_heads=table.has_heads)
        for table in find_tables(rows)
    )
    return _with_gaps(tables)


def office_lines(text: str, width: int) -> Iterable[str]:
    """Lay out an extracted text. A row is a paragraph with bars, and a further blank line ends a table."""
    blocks = []
    for part in text.split("\n\n\n"):
        for is_table, group in groupby(part.split("\n\n"), key=_is_row):
            paragraphs = list(group)
            if is_table and len(paragraphs) > 1:
                rows = [_split_cells(without_addresses(paragraph)) for paragraph in paragraphs]
                has_heads = any(table.has_heads for table in find_tables(rows[:3])[:1])
                blocks.append(_table_lines(rows, width, has_heads=has_heads))
                # An address would not fit into its column.
                links = (link.expand(r"\1: \2") for link in LINK.finditer("\n".join(paragraphs)))
                blocks.append(text_lines("\n".join(links), markdown=False))
            else:
                blocks.append(text_lines(LINK.sub(r"\1 (\2)", "\n\n".join(paragraphs)), markdown=False))
    return _with_gaps(blocks)


def _is_row(paragraph: str) -> bool:
    return "\n" not in paragraph and " | " in f" {paragraph} "


def _split_cells(line: str) -> list[str]:
    return [cell.strip().replace("\\|", "|") for cell in _CELL_BORDER.split(line)]


def _with_gaps(blocks: Iterable[Iterable[str]]) -> list[str]:
    return [line for lines in map(list, blocks) if lines for line in ("", *lines)][1:]


def _table_lines(source: Sequence[Row], width: int, *, has_heads: bool) -> Iterable[str]:
    rows = [[sanitized(" ".join(cell.split()), prose=True) for cell in row] for row in source if any(row)]
    # The label of a section runs across the columns.
    widths = _column_widths(row for row in rows if not is_lone(row))
    room = width - len(_GAP) * (len(widths) - 1)
    limit = width if room > 0 else 0
    while limit >= _MIN_CELL_WIDTH and sum(min(size, limit) for size in widths) > room:
        limit -= 1
    if limit < _MIN_CELL_WIDTH:
        return _with_gaps(_field_lines(rows[0] if has_heads else (), row, width) for row in rows[has_heads:])
    widths = [min(size, limit) for size in widths]
    lines = [[*(wrap(row[0], width) if is_lone(row) else _row_lines(row, widths))] for row in rows]
    if has_heads:
        lines[0] = [*map(bold, lines[0]), dim("─" * (sum(widths) + len(_GAP) * (len(widths) - 1)))]
    return (line for row_lines in lines for line in row_lines)


def _column_widths(rows: Iterable[Row]) -> list[int]:
    """Measure only the cells that each row has, since one row may be far longer than all others."""
    widths: dict[int, int] = {}
    for row in rows:
        for column, cell in enumerate(row):
            widths[column] = max(widths.get(column, 0), display_width(cell))
    return list(widths.values())


def _row_lines(row: Row, widths: Sequence[int]) -> Iterator[str]:
    cells = (_fold(cell, size) for cell, size in zip(row, widths, strict=False))
    for parts in zip_longest(*cells, fillvalue=""):
        padded = (
            part + " " * (size - display_width(part)) for part, size in zip(parts, widths, strict=False)
        )
        yield _GAP.join(padded).rstrip()


def _fold(cell: str, width: int) -> Iterator[str]:
    """Wrap a cell, and break a word that is wider than its column."""
    for line in wrap(cell, width):
        start = used_width = 0
        for position, char in enumerate(line) if display_width(line) > width else ():
            used_width += (char_width := display_width(char))
            if used_width > width:
                yield line[start:position]
                start, used_width = position, char_width
        yield line[start:]


def _field_lines(heads: Row, row: Row, width: int) -> Iterator[str]:
    """Lay out a row of a table that is too wide for the terminal, as a list of names and values."""
    names = () if is_lone(row) else heads[: len(row)]
    for name, cell in zip_longest(names, row, fillvalue=""):
        if cell:
            # Each row repeats the name, so a long one would multiply the text.
            yield from wrap(f"{name[:_MAX_NAME_CHARS]}  {cell}".lstrip(), width)
