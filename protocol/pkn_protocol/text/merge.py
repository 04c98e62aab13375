"""Three-way merge: what two people made of one text, in one text.

A change that one side made is taken. Where both changed the same place, both wordings stay between marks.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

from pkn_protocol.text.conflicts import BEGIN_MARKER, END_MARKER, MIDDLE_MARKER, find_conflicts, split_lines
from pkn_protocol.text.diff3 import Conflict, diff3, narrowed
from pkn_protocol.text.matching import TooDifferent, lines_of
from pkn_protocol.text.neighbours import merge_neighbours
from pkn_protocol.values import value_class

_CONFLICT_MARKER = re.compile(rf"^(?:{BEGIN_MARKER}|{END_MARKER})(?: .*)?$", re.MULTILINE)
_SENTENCE_BOUNDARY = re.compile(r"(?<=[.!?…])(?= )|(?<=[。！？\n])")
_CONFLICT_PLACEHOLDER = "\0 no version has this line"

_Value = TypeVar("_Value")


@value_class
class MergedText:
    """`conflicts`: how many places have marks."""

    text: str
    conflicts: int = 0


def merge_texts(
    base: str | None, one: str, other: str, names: tuple[str, str] = ("one version", "the other")
) -> MergedText:
    """Merge two texts that were both written from `base`; `names` stand at the marks.

    Without a base nothing says who changed a line, so every difference gets marks.

    Raises:
        TooDifferent: comparing them would take too long.
    """
    parts = list(_merge_chunks(base, one, other))
    if base is not None and (duplicated := _find_duplicated_lines(parts, base, one, other)):
        retried_parts = list(_merge_chunks(base, _remove_lines(one, duplicated), other))
        # A line must never vanish for this.
        parts = retried_parts if duplicated <= set(_conflict_free_lines(retried_parts)) else parts
    lines: list[str] = []
    begin, end = f"{BEGIN_MARKER} {names[0]}".rstrip(), f"{END_MARKER} {names[1]}".rstrip()
    for part in parts:
        lines += [begin, *part.one, MIDDLE_MARKER, *part.other, end] if isinstance(part, Conflict) else part
    return MergedText("\n".join(lines), sum(isinstance(part, Conflict) for part in parts))


def count_conflicts(text: str) -> int:
    """Count the places of a text that have two wordings between marks without names."""
    return len(find_conflicts(split_lines(text))) if BEGIN_MARKER in text else 0


def merge_cleanly(base: str, one: str, other: str) -> str | None:
    """Merge two texts; None if they conflict, or are too different to compare."""
    try:
        merged = merge_texts(base, one, other)
    except TooDifferent:
        return None
    return None if merged.conflicts else merged.text


def merge_bases(base: str | None, one: str, other: str) -> str:
    """Merge two texts that a third was merged from, to serve as the base of a further merge.

    Where they conflict, the result has a line of its own: both sides have changed it, whatever they say.
    """
    lines: list[str] = []
    for part in _merge_chunks(base, one, other):
        lines += [_CONFLICT_PLACEHOLDER] if isinstance(part, Conflict) else part
    return "\n".join(lines)


def marks_left(text: str, sources: Sequence[str]) -> int:
    """Count the marks of conflicts in a text, but for lines that a version it was merged from has."""
    known = {mark for source in sources for mark in _CONFLICT_MARKER.findall(source)}
    return sum(mark not in known for mark in _CONFLICT_MARKER.findall(text))


def merge_values(base: _Value | None, values: Sequence[_Value]) -> tuple[_Value, bool]:
    """Merge one field of several versions, oldest first; and whether they disagree; the newest counts."""
    changed = [value for value in values if value != base]
    if not changed:
        return values[-1], False
    return changed[-1], any(value != changed[-1] for value in changed)


def merge_tags(base: Sequence[str], versions: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """Merge the tags of several versions: a tag that one of them added is in, one that it removed is out."""
    all_tags = dict.fromkeys(tag for tags in versions for tag in tags)
    return tuple(tag for tag in all_tags if tag not in base or all(tag in tags for tags in versions))


def _merge_chunks(base: str | None, left: str, right: str) -> Iterator[Sequence[str] | Conflict]:
    left_lines, right_lines = lines_of(left), lines_of(right)
    if left_lines == right_lines:
        yield left_lines
        return
    base_lines = [] if base is None else lines_of(base)
    # The last newline is merged by itself: people who add a last line often leave it out.
    base_end, left_end, right_end = (
        [lines.pop()] if lines[-1:] == [""] else [] for lines in (base_lines, left_lines, right_lines)
    )
    for chunk in diff3(base_lines, left_lines, right_lines):
        if not isinstance(chunk, Conflict):
            yield chunk
        elif (
            base is not None and (joined := _merge_by_sentences(chunk) or merge_neighbours(chunk)) is not None
        ):
            yield joined
        else:
            yield from narrowed(chunk)
    yield right_end if left_end == base_end else left_end


def _conflict_free_lines(parts: Iterable[Sequence[str] | Conflict]) -> Iterator[str]:
    return (line for part in parts if not isinstance(part, Conflict) for line in part)


def _find_duplicated_lines(parts: Iterable[Sequence[str] | Conflict], *texts: str) -> set[str]:
    """Find the lines that each text has once and the merge twice, because both sides moved them."""
    duplicated = {
        line for line, count in Counter(_conflict_free_lines(parts)).items() if count == 2 and line.strip()
    }
    for text in texts if duplicated else ():
        counts = Counter(lines_of(text))
        duplicated = {line for line in duplicated if counts[line] == 1}
    return duplicated


def _remove_lines(text: str, unwanted: set[str]) -> str:
    """Take lines out of a text. A paragraph that goes takes its blank line along."""
    remaining: list[str] = []
    follows_removed = False
    for line in lines_of(text):
        if line not in unwanted and not (follows_removed and not line and remaining[-1:] == [""]):
            remaining.append(line)
        follows_removed = line in unwanted
    return "\n".join(remaining)


def _merge_by_sentences(conflict: Conflict) -> list[str] | None:
    """Merge lines that both sides changed by their sentences: a paragraph is often one line. None where both
    changed the same or neighbouring ones."""
    sides = (conflict.base, conflict.one, conflict.other)
    sentences: list[str] = []
    for chunk in diff3(*(_SENTENCE_BOUNDARY.split("\n".join(lines)) for lines in sides)):
        if isinstance(chunk, Conflict):
            return None
        sentences += chunk
    return "".join(sentences).split("\n")
