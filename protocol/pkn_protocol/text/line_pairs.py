"""Pairing of the lines of two versions of a text, also of moved and changed ones."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.matching import LineMatcher
from pkn_protocol.text.outline import Kind, Line

_LOOKAHEAD_LINES = 20
"""How far from its expected place a changed line is looked for."""
_WORD = lazy_pattern(r"\w+")


def match_lines(old: Sequence[Line], new: Sequence[Line]) -> tuple[dict[int, int], set[int]]:
    """Map the number of each line with a wording to its number in `new`. Also return those out of order.

    Raises:
        TooDifferent: comparing the texts would take too long.
    """
    old_numbers = [number for number, line in enumerate(old) if line.wording]
    new_numbers = [number for number, line in enumerate(new) if line.wording]
    pairs: dict[int, int] = {}
    changes = []
    for is_equal, old_span, new_span in _compare(
        [old[number].wording for number in old_numbers], [new[number].wording for number in new_numbers]
    ):
        if is_equal:
            pairs.update(zip(old_numbers[old_span], new_numbers[new_span], strict=True))
        else:
            changes.append((old_numbers[old_span], new_numbers[new_span]))

    by_wording = defaultdict[str, tuple[list[int], list[int]]](lambda: ([], []))
    for removed, added in changes:
        for number in removed:
            by_wording[old[number].wording][0].append(number)
        for number in added:
            by_wording[new[number].wording][1].append(number)
    moves = {
        source: target
        for removed, added in by_wording.values()
        for source, target in zip(removed, added, strict=False)
    }
    targets = set(moves.values())
    for removed, added in changes:
        removed_only = [number for number in removed if number not in moves]
        added_only = [number for number in added if number not in targets]
        pairs.update(_pair_changed_lines(old, removed_only, new, added_only))
    return pairs | moves, set(moves)


def _compare(old: list[str], new: list[str]) -> Iterator[tuple[bool, slice, slice]]:
    """Cut two sequences into equal and changed spans. Equal ends are set aside first, for speed."""
    begin = count_equal(old, new)
    end = count_equal(old[begin:][::-1], new[begin:][::-1])
    yield True, slice(begin), slice(begin)
    matcher = LineMatcher(None, old[begin : len(old) - end], new[begin : len(new) - end])
    for tag, old_from, old_to, new_from, new_to in matcher.get_opcodes():
        yield tag == "equal", slice(begin + old_from, begin + old_to), slice(begin + new_from, begin + new_to)
    yield True, slice(len(old) - end, None), slice(len(new) - end, None)


def count_equal[T](first: Sequence[T], second: Sequence[T]) -> int:
    """Count the elements with which both sequences begin."""
    differences = (at for at, pair in enumerate(zip(first, second, strict=False)) if pair[0] != pair[1])
    return next(differences, min(len(first), len(second)))


def _pair_changed_lines(
    old: Sequence[Line], removed: list[int], new: Sequence[Line], added: list[int]
) -> Iterator[tuple[int, int]]:
    """Pair lines at one place that share half of the shorter one's words. A heading needs to share none."""
    added_words = [_words_of(new[number]) for number in added] if removed else []
    position = 0
    for index, number in enumerate(removed):
        words = _words_of(old[number])
        candidates = range(position, min(position + _LOOKAHEAD_LINES, len(added)))
        best = max(candidates, key=lambda at: len(words & added_words[at]), default=None)
        if best is None:
            return
        if 2 * len(words & added_words[best]) < max(min(len(words), len(added_words[best])), 1):
            is_renamed = (
                len(removed) == len(added) and old[number].kind is new[added[index]].kind is Kind.HEADING
            )
            if not is_renamed or index < position:
                continue
            best = index
        yield number, added[best]
        position = best + 1


def _words_of(line: Line) -> set[str]:
    return set(_WORD.findall(line.wording.casefold()))
