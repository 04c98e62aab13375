"""The check that a merge has left each line where its writer meant it (SPEC, Pages, A sound merge)."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from pkn_protocol.text.diff3 import Conflict
from pkn_protocol.text.edits import FRAMED_KINDS, Edits, Side, has_same_frame, has_same_place
from pkn_protocol.text.line_merge import Parts, conflict_free_lines
from pkn_protocol.text.line_pairs import match_lines
from pkn_protocol.text.outline import Kind, Line

_Place = tuple[int, int, int | None]
"""A line's parent, how deeply it is quoted, and its code or table."""


def mark_returned_lines(parts: Parts, edits: Edits) -> Parts:
    """Make a conflict of each line that one side has deleted or changed, and the other side has moved."""
    deleted_by_this = _deleted_texts(edits, edits.this, edits.other)
    deleted_by_other = _deleted_texts(edits, edits.other, edits.this)
    if not any(text in deleted_by_this or text in deleted_by_other for text in conflict_free_lines(parts)):
        return parts
    marked: Parts = []
    for part in parts:
        if isinstance(part, Conflict) or not (part in deleted_by_this or part in deleted_by_other):
            marked.append(part)
            continue
        conflict = Conflict([], [], [part]) if part in deleted_by_this else Conflict([], [part], [])
        # Neighbouring lines are one question.
        blank_count = int(marked[-1:] == [""])
        earlier = marked[-1 - blank_count] if len(marked) > blank_count else None
        if isinstance(earlier, Conflict) and not (earlier.other if conflict.this else earlier.this):
            del marked[-1 - blank_count :]
            lines = [*earlier.this, *earlier.other, *[""] * blank_count, part]
            conflict = Conflict([], lines, []) if conflict.this else Conflict([], [], lines)
        marked.append(conflict)
    return marked


def _deleted_texts(edits: Edits, deleter: Side, keeper: Side) -> set[str]:
    """List the lines of `keeper` whose wordings stand once there and in the base, and not in `deleter`."""
    gone = {line.wording for line in edits.base} - {line.wording for line in deleter.lines} - {""}
    if not gone:
        return set()
    gone -= _find_repeated(line.wording for line in edits.base if line.wording in gone)
    kept = [line for line in keeper.lines if line.wording in gone]
    gone -= _find_repeated(line.wording for line in kept)
    return {line.text for line in kept if line.wording in gone} - {line.text for line in deleter.lines}


def have_changed_one_row(edits: Edits) -> bool:
    """Tell whether neither side has kept some row of a table. Lines cannot say what has become of it."""

    def count_rows(lines: Sequence[Line]) -> Counter[str]:
        return Counter(line.wording for line in lines if line.kind is Kind.TABLE and line.wording.strip("| "))

    rows = count_rows(edits.base)
    return bool(rows and (rows - count_rows(edits.this.lines)) & (rows - count_rows(edits.other.lines)))


def is_sound(parts: Parts, edits: Edits) -> bool:
    """Tell whether a merge is right, whichever side's wordings are chosen in its conflicts."""
    if _is_nested_and_reordered(edits, edits.this, edits.other):
        return False
    if _is_nested_and_reordered(edits, edits.other, edits.this):
        return False
    has_conflicts = any(isinstance(part, Conflict) for part in parts)
    for chosen, rejected in ((edits.this, edits.other), (edits.other, edits.this))[: 1 + has_conflicts]:
        texts: list[str] = []
        disputed = set[int]()
        for part in parts:
            if isinstance(part, Conflict):
                wording = part.this if chosen is edits.this else part.other
                disputed.update(range(len(texts), len(texts) + len(wording)))
                texts += wording
            else:
                texts.append(part)
        lines = edits.reader.read(texts)
        if _cuts_heads_from_rows(lines, disputed) or _has_doubles(lines, disputed, edits):
            return False
        if _has_lost_gap(lines, edits) or _has_misplaced_line(lines, disputed, chosen, rejected):
            return False
    return True


def _is_nested_and_reordered(edits: Edits, nester: Side, mover: Side) -> bool:
    """Tell whether one side has indented or outdented an item that the other has moved among its siblings."""
    for old in nester.moved & (mover.reordered - mover.moved):
        line = edits.base[old]
        is_shifted = _count_indent(nester.lines[nester.from_base[old]].text) != _count_indent(line.text)
        if line.kind is Kind.ITEM and is_shifted and line.parent not in mover.reordered:
            return True
    return False


def _count_indent(text: str) -> int:
    return len(text) - len(text.lstrip())


def _cuts_heads_from_rows(lines: Sequence[Line], disputed: set[int]) -> bool:
    return bool(disputed) and any(
        line.kind is Kind.TABLE and number not in disputed and disputed & {line.block, line.block + 1}
        for number, line in enumerate(lines)
    )


def _has_lost_gap(lines: Sequence[Line], edits: Edits) -> bool:
    """Tell whether a line would be read as a part of the block above it, where neither side has put it."""
    glued = _find_glued(lines)
    return bool(glued and glued.difference(*map(_find_glued, (edits.this.lines, edits.other.lines))))


def _find_glued(lines: Sequence[Line]) -> set[str]:
    """List the items directly below a paragraph, and the paragraphs directly below a quotation."""
    return {
        line.wording
        for above, line in pairwise(lines)
        if (line.kind is Kind.ITEM and above.kind is Kind.TEXT and above.parent == line.parent)
        or (line.kind is Kind.TEXT and above.wording and above.quotes > line.quotes)
    }


def _has_doubles(lines: Sequence[Line], disputed: set[int], edits: Edits) -> bool:
    """Tell whether a line of the base, a label or a key stands twice, and at most once in each side."""
    sides = (edits.this.lines, edits.other.lines)
    names = _find_repeated(line.defines for line in lines)
    if names.difference(*(_find_repeated(line.defines for line in side) for side in sides)):
        return True
    wordings = _find_repeated(line.wording for number, line in enumerate(lines) if number not in disputed)
    wordings = wordings.difference(*(_find_repeated(line.wording for line in side) for side in sides))
    return bool(wordings) and any(line.wording in wordings for line in edits.base)


def _find_repeated(texts: Iterable[str]) -> set[str]:
    return {text for text, count in Counter(texts).items() if text and count > 1}


def _has_misplaced_line(lines: Sequence[Line], disputed: set[int], chosen: Side, rejected: Side) -> bool:
    by_chosen = dict(_find_misplaced(lines, disputed, chosen, rejected))
    by_rejected = dict(_find_misplaced(lines, disputed, rejected, chosen))
    if not all(by_chosen.values()) or by_chosen.keys() & by_rejected.keys():
        return True
    return not all(may_yield or number in disputed for number, may_yield in by_rejected.items())


def _find_misplaced(
    lines: Sequence[Line], disputed: set[int], side: Side, opposite: Side
) -> Iterator[tuple[int, bool]]:
    """Yield the merged lines that do not stand as `side` has them, and whether `opposite` may decide each.

    It may where both sides have given a line another parent.
    """
    numbers, _ = match_lines(side.lines, lines)
    neighbours = _find_neighbours(side, numbers)
    settled_numbers = {own: number for own, number in numbers.items() if number not in disputed}
    intact_tables = _find_intact_tables(lines, side, settled_numbers)
    for own_number, number in numbers.items():
        own = side.lines[own_number]
        line = lines[number]
        if line.parent in disputed and own.parent not in numbers:
            continue  # The other wording of its parent was chosen.
        old = side.to_base.get(own_number)
        is_kept = has_same_place(own, line, numbers)
        if own_number in neighbours:
            if not _stands_by(line, [lines[at] for at in neighbours[own_number]], is_kept=is_kept):
                yield number, old in opposite.moved and has_same_frame(own, line)
        elif not is_kept and (old is None or old in side.moved):
            yield number, old in opposite.moved and has_same_frame(own, line)
        elif not is_kept and old in opposite.from_base and old not in opposite.moved:
            yield number, False
        is_same_row = own.kind is line.kind is Kind.TABLE and own.wording == line.wording
        if is_same_row and _count_other_heads(side.lines[own.block], lines[line.block]) > (
            own.block in intact_tables
        ):
            yield number, False


def _find_intact_tables(lines: Sequence[Line], side: Side, numbers: Mapping[int, int]) -> set[int]:
    """List a side's tables whose older rows are mostly unchanged, where a new head only renames a column."""
    balances = Counter[int]()
    for own_number in side.to_base:
        own = side.lines[own_number]
        if own.kind is Kind.TABLE and own_number != own.block:
            is_unchanged = own_number in numbers and lines[numbers[own_number]].wording == own.wording
            balances[own.block] += 1 if is_unchanged else -1
    return set(+balances)


def _stands_by(line: Line, neighbours: Sequence[Line], *, is_kept: bool) -> bool:
    """Tell whether a new line has gone with a neighbour, or has stayed while at most one went elsewhere."""
    if _place_of(line) in map(_place_of, neighbours):
        return True
    return is_kept and line.kind not in FRAMED_KINDS and len(neighbours) < 2


def _find_neighbours(side: Side, numbers: Mapping[int, int]) -> dict[int, list[int]]:
    """Map each line that a side has put among older lines to the merged numbers of the two nearest ones."""
    placed = [
        (number, _place_of(line), side.has_left_in_place(number))
        for number, line in enumerate(side.lines)
        if line.wording
    ]
    old_places = {place for _, place, is_old in placed if is_old}
    neighbours = {
        number: list[int]() for number, place, is_old in placed if not is_old and place in old_places
    }
    for direction in (placed, reversed(placed)) if neighbours else ():
        nearest: dict[_Place, int] = {}
        for number, place, is_old in direction:
            if is_old and number in numbers:
                nearest[place] = numbers[number]
            elif not is_old and place in nearest:
                neighbours[number].append(nearest[place])
    return neighbours


def _place_of(line: Line) -> _Place:
    return line.parent, line.quotes, line.block if line.kind in FRAMED_KINDS else None


def _count_other_heads(own: Line, merged: Line) -> int:
    own_heads = own.wording.strip("|").split("|")
    heads = merged.wording.strip("|").split("|")
    return sum(map(str.__ne__, own_heads, heads, strict=False)) + 2 * (len(own_heads) != len(heads))
