"""Three-way merge: what two people made of one text, in one text.

A change that one side made is taken. Where both changed the same place, both wordings stay between marks.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

from pkn_protocol.text.conflicts import BEGIN, END, MIDDLE, disputes_in, split_lines
from pkn_protocol.text.diff3 import Conflict, diff3, narrowed
from pkn_protocol.text.matching import TooDifferent, lines_of
from pkn_protocol.text.neighbours import merge_neighbours
from pkn_protocol.values import value_class

_MARK = re.compile(rf"^(?:{BEGIN}|{END})(?: .*)?$", re.MULTILINE)
_SENTENCE = re.compile(r"(?<=[.!?…])(?= )|(?<=[。！？\n])")
_DISPUTED = "\0 no version has this line"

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
    parts = list(_parts(base, one, other))
    if base is not None and (doubled := _doubled(parts, base, one, other)):
        again = list(_parts(base, _without(one, doubled), other))
        # A line must never vanish for this.
        parts = again if doubled <= set(_unmarked(again)) else parts
    lines: list[str] = []
    begin, end = f"{BEGIN} {names[0]}".rstrip(), f"{END} {names[1]}".rstrip()
    for part in parts:
        lines += [begin, *part.one, MIDDLE, *part.other, end] if isinstance(part, Conflict) else part
    return MergedText("\n".join(lines), sum(isinstance(part, Conflict) for part in parts))


def count_conflicts(text: str) -> int:
    """Count the places of a text that have two wordings between marks without names."""
    return len(disputes_in(split_lines(text))) if BEGIN in text else 0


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
    for part in _parts(base, one, other):
        lines += [_DISPUTED] if isinstance(part, Conflict) else part
    return "\n".join(lines)


def marks_left(text: str, sources: Sequence[str]) -> int:
    """Count the marks of conflicts in a text, but for lines that a version it was merged from has."""
    known = {mark for source in sources for mark in _MARK.findall(source)}
    return sum(mark not in known for mark in _MARK.findall(text))


def merge_values(base: _Value | None, values: Sequence[_Value]) -> tuple[_Value, bool]:
    """Merge one field of several versions, oldest first; and whether they disagree; the newest counts."""
    changed = [value for value in values if value != base]
    if not changed:
        return values[-1], False
    return changed[-1], any(value != changed[-1] for value in changed)


def merge_tags(base: Sequence[str], versions: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """Merge the tags of several versions: a tag that one of them added is in, one that it removed is out."""
    every = dict.fromkeys(tag for tags in versions for tag in tags)
    return tuple(tag for tag in every if tag not in base or all(tag in tags for tags in versions))


def _parts(base: str | None, one: str, other: str) -> Iterator[Sequence[str] | Conflict]:
    a, b = lines_of(one), lines_of(other)
    if a == b:
        yield a
        return
    was = [] if base is None else lines_of(base)
    # The last newline is merged by itself: people who add a last line often leave it out.
    was_end, a_end, b_end = ([lines.pop()] if lines[-1:] == [""] else [] for lines in (was, a, b))
    for chunk in diff3(was, a, b):
        if not isinstance(chunk, Conflict):
            yield chunk
        elif base is not None and (joined := _by_sentences(chunk) or merge_neighbours(chunk)) is not None:
            yield joined
        else:
            yield from narrowed(chunk)
    yield b_end if a_end == was_end else a_end


def _unmarked(parts: Iterable[Sequence[str] | Conflict]) -> Iterator[str]:
    return (line for part in parts if not isinstance(part, Conflict) for line in part)


def _doubled(parts: Iterable[Sequence[str] | Conflict], *texts: str) -> set[str]:
    """Find the lines that each text has once and the merge twice, because both sides moved them."""
    found = {line for line, count in Counter(_unmarked(parts)).items() if count == 2 and line.strip()}
    for text in texts if found else ():
        counts = Counter(lines_of(text))
        found = {line for line in found if counts[line] == 1}
    return found


def _without(text: str, unwanted: set[str]) -> str:
    """Take lines out of a text. A paragraph that goes takes its blank line along."""
    kept: list[str] = []
    is_gap = False
    for line in lines_of(text):
        if line not in unwanted and not (is_gap and not line and kept[-1:] == [""]):
            kept.append(line)
        is_gap = line in unwanted
    return "\n".join(kept)


def _by_sentences(conflict: Conflict) -> list[str] | None:
    """Merge lines that both sides changed by their sentences: a paragraph is often one line. None where both
    changed the same or neighbouring ones."""
    sides = (conflict.base, conflict.one, conflict.other)
    found: list[str] = []
    for chunk in diff3(*(_SENTENCE.split("\n".join(lines)) for lines in sides)):
        if isinstance(chunk, Conflict):
            return None
        found += chunk
    return "".join(found).split("\n")
