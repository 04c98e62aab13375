"""Three-way merge of two edited versions of a text.

A change that one side made is taken. Where both changed the same place, both wordings stay between conflict
markers. The merge by lines counts if every line keeps what it stood under (SPEC, Pages, Two texts).
"""

import re
from collections.abc import Sequence
from dataclasses import field

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.conflicts import BEGIN_MARKER, END_MARKER, MIDDLE_MARKER, find_conflicts, split_lines
from pkn_protocol.text.diff3 import Conflict
from pkn_protocol.text.edits import Edits
from pkn_protocol.text.labels import relabel
from pkn_protocol.text.line_merge import Parts, merge_chunks, merge_lines
from pkn_protocol.text.matching import TooDifferent, lines_of
from pkn_protocol.text.merge_check import have_changed_one_row, is_sound, mark_returned_lines
from pkn_protocol.text.outline import OutlineReader
from pkn_protocol.text.outline_merge import conflict_of_blocks, merge_outlines
from pkn_protocol.values import value_class

_CONFLICT_MARKER = lazy_pattern(rf"^(?:{BEGIN_MARKER}|{END_MARKER})(?: .*)?$", re.MULTILINE)
_CONFLICT_PLACEHOLDER = "\0 no version has this line"


@value_class
class MergedText:
    """The result of a merge: the text, and the number of conflicts that are marked in it."""

    text: str
    conflicts: int = 0
    is_by_outline: bool = field(default=False, compare=False)
    """Whether a merge by lines alone gives another text."""


def merge_texts(
    base: str | None, this: str, other: str, names: tuple[str, str] = ("one version", "the other")
) -> MergedText:
    """Merge two texts that were both edited from the text `base`. `names` label the conflict markers.

    If `base` is None, nothing shows who changed a line, so every difference becomes a conflict.

    Raises:
        TooDifferent: comparing the texts would take too long.
    """
    by_lines = merge_lines(base, this, other)
    parts = by_lines if base is None else _merge_soundly(by_lines, base, this, other)
    lines: list[str] = []
    begin = f"{BEGIN_MARKER} {names[0]}".rstrip()
    end = f"{END_MARKER} {names[1]}".rstrip()
    for part in parts:
        lines += (
            [begin, *part.this, MIDDLE_MARKER, *part.other, end] if isinstance(part, Conflict) else [part]
        )
    return MergedText("\n".join(lines), sum(isinstance(part, Conflict) for part in parts), parts != by_lines)


def _merge_soundly(by_lines: Parts, base: str, this: str, other: str) -> Parts:
    """Take the merge by lines or that by the outline, whichever is sound and leaves less to decide."""
    if base in (this, other) or this == other:
        return by_lines
    try:
        return _choose_sound_merge(by_lines, base, this, other)
    except TooDifferent:
        return conflict_of_blocks(*(OutlineReader().read(lines_of(text)) for text in (this, other)))


def _choose_sound_merge(by_lines: Parts, base: str, this: str, other: str) -> Parts:
    edits = Edits(base, this, other)
    if (relabelled := relabel(edits)) is not None:
        edits = Edits(base, this, relabelled)
        by_lines = merge_lines(base, this, relabelled)
    by_lines = mark_returned_lines(by_lines, edits)
    is_line_merge_sound = is_sound(by_lines, edits) and not have_changed_one_row(edits)
    if is_line_merge_sound and not _count_disputed_lines(by_lines):
        return by_lines
    # The marks of an earlier conflict belong to no block.
    has_marks = any(map(_CONFLICT_MARKER.search, (base, this, other)))
    by_outline = by_lines if has_marks else mark_returned_lines(merge_outlines(edits), edits)
    if is_line_merge_sound and _count_disputed_lines(by_lines) <= _count_disputed_lines(by_outline):
        return by_lines
    if is_sound(by_outline, edits):
        return by_outline
    return by_lines if is_line_merge_sound else conflict_of_blocks(edits.this.lines, edits.other.lines)


def _count_disputed_lines(parts: Parts) -> int:
    return sum(len(part.this) + len(part.other) for part in parts if isinstance(part, Conflict))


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
    parts = merge_chunks(base, this, other)
    return "\n".join(_CONFLICT_PLACEHOLDER if isinstance(part, Conflict) else part for part in parts)


def marks_left(text: str, sources: Sequence[str]) -> int:
    """Count the conflict markers in a text, except for those that one of its `sources` already had."""
    markers_in_sources = {mark for source in sources for mark in _CONFLICT_MARKER.findall(source)}
    return sum(mark not in markers_in_sources for mark in _CONFLICT_MARKER.findall(text))


def merge_values[Value](base: Value | None, values: Sequence[Value]) -> tuple[Value, bool]:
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
