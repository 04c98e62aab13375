"""Three-way merge of two edited versions of a text.

A change that one side made is taken. Where both changed the same place, both wordings stay between conflict
markers.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.conflicts import BEGIN_MARKER, END_MARKER, MIDDLE_MARKER, find_conflicts, split_lines
from pkn_protocol.text.diff3 import Conflict, diff3, narrowed
from pkn_protocol.text.matching import TooDifferent, lines_of
from pkn_protocol.text.neighbours import merge_neighbours
from pkn_protocol.values import value_class

_CONFLICT_MARKER = lazy_pattern(rf"^(?:{BEGIN_MARKER}|{END_MARKER})(?: .*)?$", re.MULTILINE)
_SENTENCE_BOUNDARY = lazy_pattern(r"(?<=[.!?…])(?= )|(?<=[。！？\n])")
_CONFLICT_PLACEHOLDER = "\0 no version has this line"

_Value = TypeVar("_Value")


@value_class
class MergedText:
    """The result of a merge: the text, and the number of conflicts that are marked in it."""

    text: str
    conflicts: int = 0


def merge_texts(
    base: str | None, this: str, other: str, names: tuple[str, str] = ("one version", "the other")
) -> MergedText:
    """Merge two texts that were both edited from the text `base`. `names` label the conflict markers.

    If `base` is None, nothing shows who changed a line, so every difference becomes a conflict.

    Raises:
        TooDifferent: comparing the texts would take too long.
    """
    parts = list(_merge_chunks(base, this, other))
    if base is not None and (duplicated_lines := _find_duplicated_lines(parts, base, this, other)):
        retried_parts = list(_merge_chunks(base, _remove_lines(this, duplicated_lines), other))
        # A line must never vanish for this.
        parts = retried_parts if duplicated_lines <= set(_conflict_free_lines(retried_parts)) else parts
    lines: list[str] = []
    begin = f"{BEGIN_MARKER} {names[0]}".rstrip()
    end = f"{END_MARKER} {names[1]}".rstrip()
    for part in parts:
        lines += [begin, *part.this, MIDDLE_MARKER, *part.other, end] if isinstance(part, Conflict) else part
    return MergedText("\n".join(lines), sum(isinstance(part, Conflict) for part in parts))


def count_conflicts(text: str) -> int:
    """Count the merge conflicts in a text. Only conflicts whose markers carry no names are counted."""
    return len(find_conflicts(split_lines(text))) if BEGIN_MARKER in text else 0


def merge_cleanly(base: str, this: str, other: str) -> str | None:
    """Merge two texts; None if they conflict, or are too different to compare."""
    try:
        merged = merge_texts(base, this, other)
    except TooDifferent:
        return None
    return None if merged.conflicts else merged.text


def merge_bases(base: str | None, this: str, other: str) -> str:
    """Merge two common ancestors into one text, which serves as the base of a further merge.

    A conflict is replaced by a placeholder line that no real version has. In the further merge, both sides
    therefore count as having changed that line, whatever their wording.
    """
    lines: list[str] = []
    for part in _merge_chunks(base, this, other):
        lines += [_CONFLICT_PLACEHOLDER] if isinstance(part, Conflict) else part
    return "\n".join(lines)


def marks_left(text: str, sources: Sequence[str]) -> int:
    """Count the conflict markers in a text, except for those that one of its `sources` already had."""
    markers_in_sources = {mark for source in sources for mark in _CONFLICT_MARKER.findall(source)}
    return sum(mark not in markers_in_sources for mark in _CONFLICT_MARKER.findall(text))


def merge_values(base: _Value | None, values: Sequence[_Value]) -> tuple[_Value, bool]:
    """Merge one field of several versions, given oldest first. The newest changed value wins.

    Return that value, and whether the changed values disagree.
    """
    changed_values = [value for value in values if value != base]
    if not changed_values:
        return values[-1], False
    return changed_values[-1], any(value != changed_values[-1] for value in changed_values)


def merge_tags(base: Sequence[str], versions: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """Merge the tags of several versions that were edited from the tags `base`.

    A tag that any version added is kept. A tag that any version removed is dropped.
    """
    all_tags = dict.fromkeys(tag for tags in versions for tag in tags)
    return tuple(tag for tag in all_tags if tag not in base or all(tag in tags for tags in versions))


def _merge_chunks(base: str | None, left: str, right: str) -> Iterator[Sequence[str] | Conflict]:
    left_lines = lines_of(left)
    right_lines = lines_of(right)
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
    """Find the lines that occur twice in the merge result, but only once in each of `texts`.

    Such a line is duplicated because both sides moved it.
    """
    duplicated = {
        line for line, count in Counter(_conflict_free_lines(parts)).items() if count == 2 and line.strip()
    }
    for text in texts if duplicated else ():
        counts = Counter(lines_of(text))
        duplicated = {line for line in duplicated if counts[line] == 1}
    return duplicated


def _remove_lines(text: str, unwanted: set[str]) -> str:
    """Remove lines from a text. A removed paragraph takes its blank line with it."""
    kept_lines: list[str] = []
    follows_removed_line = False
    for line in lines_of(text):
        if line not in unwanted and not (follows_removed_line and not line and kept_lines[-1:] == [""]):
            kept_lines.append(line)
        follows_removed_line = line in unwanted
    return "\n".join(kept_lines)


def _merge_by_sentences(conflict: Conflict) -> list[str] | None:
    """Try to merge a conflict sentence by sentence, since a paragraph is often one line.

    Return None if both sides changed the same or adjacent sentences.
    """
    sides = (conflict.base, conflict.this, conflict.other)
    sentences: list[str] = []
    for chunk in diff3(*(_SENTENCE_BOUNDARY.split("\n".join(lines)) for lines in sides)):
        if isinstance(chunk, Conflict):
            return None
        sentences += chunk
    return "".join(sentences).split("\n")
