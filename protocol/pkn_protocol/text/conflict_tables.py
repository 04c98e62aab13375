"""The conflicts that lie in tables."""

from collections.abc import Iterator, Sequence

from pkn_protocol.text.conflicts import ConflictBlock, find_conflicts, split_lines
from pkn_protocol.text.outline import Kind, Line, OutlineReader
from pkn_protocol.text.table_merge import read_grid


def has_table_conflict(text: str) -> bool:
    """Tell whether a wording of a conflict has a table's row."""
    lines = split_lines(text)
    conflicts = find_conflicts(lines)
    return any(
        outline[position].kind is Kind.TABLE
        for wordings, outline, positions in _read_sides(lines, conflicts)
        for wording in wordings
        for position in map(positions.__getitem__, wording)
    )


def find_tables(lines: Sequence[str], conflicts: Sequence[ConflictBlock]) -> dict[int, list[list[str]]]:
    """Map the first line of each wording that lies within one table to its heads and its rows' cells."""
    tables = {}
    for wordings, outline, positions in _read_sides(lines, conflicts):
        for wording in wordings:
            rows = [positions[number] for number in wording]
            first = outline[rows[0]]
            if first.kind is Kind.TABLE and all(outline[row].block == first.block for row in rows):
                shown = sorted({first.block, first.block + 1, *rows})
                if grid := read_grid([outline[row].text for row in shown]):
                    tables[wording[0]] = [grid[0], *grid[2:]]
    return tables


def _read_sides(
    lines: Sequence[str], conflicts: Sequence[ConflictBlock]
) -> Iterator[tuple[list[Sequence[int]], Sequence[Line], dict[int, int]]]:
    """Yield each side's wordings, the outline of the text with them, and each line's position in that."""
    disputed = {number for conflict in conflicts for number in range(conflict.begin, conflict.end)}
    for side in (0, -1) if conflicts else ():
        wordings = [conflict.wordings[side] for conflict in conflicts if conflict.wordings[side]]
        numbers = sorted(set(range(len(lines))).difference(disputed).union(*wordings))
        outline = OutlineReader().read([lines[number].rstrip("\r\n") for number in numbers])
        yield wordings, outline, {number: position for position, number in enumerate(numbers)}
