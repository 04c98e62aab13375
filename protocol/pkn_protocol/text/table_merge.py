"""Three-way merge of a Markdown table by its cells (SPEC, Pages, The merge by the outline)."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.diff3 import Conflict
from pkn_protocol.text.line_merge import Parts
from pkn_protocol.text.order_merge import merge_order, numbered
from pkn_protocol.text.row_pairs import pair_rows

_MAX_COLUMNS = 128
_MAX_CELLS = 200_000
"""A larger table is not merged by cells. Short rows under many heads would make the work quadratic."""
_MAX_PADDED_CHARS = 4_000_000
"""One long cell widens every row of a padded table."""
_PIPE = lazy_pattern(r"(?<!\\)\|")
_DASHES = lazy_pattern(r"-+")
_HEADS = "heads"
_RULE = "rule"


class _Table:
    """A table whose rows and columns are named, those of a side as in the base."""

    def __init__(self, lines: Sequence[str], grid: list[list[str]], base: _Table | None) -> None:
        heads, _, *body = grid
        self.margin = _margin_of(lines[0])
        self.is_padded = len(set(map(len, lines))) == 1
        self.columns = numbered(heads)
        if base is not None:
            self._find_renamed_columns(body, base)
        cells = [dict(zip_longest(self.columns, row, fillvalue="")) for row in grid]
        names = numbered("|".join(filter(None, row)) for row in body)
        self.doubtful_rows: set[str] = set()
        """The base's rows that this side has either rewritten, or replaced by others."""
        if base is not None:
            names = self._name_as_in_base(names, cells[2:], base)
        self.rows = dict(zip((_HEADS, _RULE, *names), cells, strict=True))
        self.lines = dict(zip(self.rows, lines, strict=True))

    @property
    def body(self) -> list[str]:
        return list(self.rows)[2:]

    def _name_as_in_base(
        self, names: list[str], rows: Sequence[Mapping[str, str]], base: _Table
    ) -> list[str]:
        shared = [column for column in base.columns if column in self.columns]
        old_names = base.body
        old_numbers, doubtful = pair_rows(
            [tuple(base.rows[name][column] for column in shared) for name in old_names],
            [tuple(row[column] for column in shared) for row in rows],
        )
        self.doubtful_rows = {old_names[number] for number in doubtful}
        return [
            old_names[old_numbers[number]] if number in old_numbers else f"new {name}"
            for number, name in enumerate(names)
        ]

    def _find_renamed_columns(self, body: Sequence[Sequence[str]], base: _Table) -> None:
        """Give a new column the name of a missing one, if it has most of its values."""
        missing = {
            column: {base.rows[row][column] for row in base.body} - {""}
            for column in base.columns
            if column not in self.columns
        }
        for index, column in enumerate(self.columns):
            if column in base.rows[_HEADS] or not missing:
                continue
            values = {row[index] for row in body if index < len(row)}
            best = max(missing, key=lambda name: len(missing[name] & values))
            if 2 * len(missing[best] & values) > len(missing[best]):
                self.columns[index] = best
                del missing[best]


def merge_tables(base: Sequence[str], this: Sequence[str], other: Sequence[str]) -> Parts | None:
    """Merge three versions of a table. Return None if the sides disagree on more than single rows."""
    grids = [read_grid(lines) for lines in (base, this, other)]
    if not all(grids):
        return None
    old = _Table(base, grids[0], None)
    left = _Table(this, grids[1], old)
    right = _Table(other, grids[2], old)
    all_columns = merge_order(old.columns, left.columns, right.columns, keeps_last=True)
    rows = merge_order(old.body, left.body, right.body, keeps_last=True)
    if all_columns is None or rows is None or len(all_columns) * len(rows) > _MAX_CELLS:
        return None
    deleted = [column for column in old.columns if column not in left.columns or column not in right.columns]
    columns = [column for column in all_columns if column not in deleted]
    if not columns or any(
        _has_written(old, side, row, deleted) for side in (left, right) for row in side.rows
    ):
        return None
    wordings = {row: _merge_row(row, columns, old, left, right) for row in (_HEADS, _RULE, *rows)}
    if any(wordings[row][0] != wordings[row][1] for row in (_HEADS, _RULE)):
        return None
    return list(_write_table(wordings, columns, old, left, right))


def _margin_of(line: str) -> str:
    return line[: len(line) - len(line.lstrip(" \t>"))]


def read_grid(lines: Sequence[str]) -> list[list[str]]:
    """Split a table into cells. Return nothing if a row has more cells than there are heads."""
    grid = []
    for line in lines:
        cells = [cell.strip() for cell in _PIPE.split(line.lstrip(" \t>").removeprefix("|"))]
        grid.append(cells if cells[-1] else cells[:-1])
    grid[1] = [_DASHES.sub("---", cell) for cell in grid[1]]
    width = len(grid[0])
    is_small = width <= _MAX_COLUMNS and width * len(grid) <= _MAX_CELLS
    return grid if is_small and max(map(len, grid)) == width == len(grid[1]) else []


def _has_written(base: _Table, side: _Table, row: str, columns: Sequence[str]) -> bool:
    """Tell whether a side has a value in these cells of a row that the base lacks."""
    old_cells = base.rows.get(row, {})
    return any(side.rows[row].get(column, "") not in ("", old_cells.get(column)) for column in columns)


def _merge_row(
    row: str, columns: Sequence[str], base: _Table, this: _Table, other: _Table
) -> tuple[list[str], list[str]]:
    """Return a row's cells as each side would have them. They are equal unless the row has a conflict."""
    old_cells = base.rows.get(row, {})

    def has_changed(side: _Table) -> bool:
        cells = side.rows.get(row, {})
        return any(cells[column] != old_cells.get(column, "") for column in columns if column in cells)

    is_doubtful = row in this.doubtful_rows or row in other.doubtful_rows
    # A value must not pass from one row to another that has only taken its place.
    is_disputed = is_doubtful and has_changed(this) and has_changed(other)

    def cells_of(side: _Table, opposite: _Table) -> list[str]:
        if row in base.rows and (row not in side.rows or not (row in opposite.rows or has_changed(side))):
            return []
        own = old_cells | side.rows.get(row, {})
        theirs = old_cells if is_disputed else old_cells | opposite.rows.get(row, {})
        return [
            (theirs if own.get(column, "") == old_cells.get(column, "") else own).get(column, "")
            for column in columns
        ]

    return cells_of(this, other), cells_of(other, this)


def _write_table(
    wordings: Mapping[str, tuple[list[str], list[str]]],
    columns: Sequence[str],
    base: _Table,
    this: _Table,
    other: _Table,
) -> Iterator[str | Conflict]:
    is_padded = other.is_padded if this.is_padded == base.is_padded else this.is_padded
    grid = [cells for pair in wordings.values() for cells in pair if cells]
    widths = [max(map(len, column)) for column in zip(*grid, strict=True)]
    if not is_padded or sum(widths) * len(grid) > _MAX_PADDED_CHARS:
        widths = [0] * len(widths)

    def write(row: str, cells: list[str]) -> list[str]:
        if not cells:
            return []
        if row == _RULE:
            cells = [
                cell.replace("-", "-" * (1 + max(width - len(cell), 0)), 1)
                for cell, width in zip(cells, widths, strict=True)
            ]
        for side in () if is_padded else (this, other):
            if (
                not side.is_padded
                and side.columns == columns
                and list(side.rows.get(row, {}).values()) == cells
            ):
                return [side.lines[row]]
        return [f"{this.margin}| {' | '.join(map(str.ljust, cells, widths, strict=False))} |"]

    for row, (ours, theirs) in wordings.items():
        yield from (
            write(row, ours) if ours == theirs else [Conflict([], write(row, ours), write(row, theirs))]
        )
