"""Merge conflicts in a text: finding them by their markers, and resolving them by the user's choice."""

import re
from collections import defaultdict
from collections.abc import Sequence
from hashlib import blake2b

from pkn_protocol.values import value_class

BEGIN_MARKER = "<" * 7
MIDDLE_MARKER = "=" * 7
END_MARKER = ">" * 7
MAX_WORDINGS = 16
"""Limit on the alternative wordings in one conflict, and on how deeply conflicts nest.

No merge involves more versions than this.
"""
_LINE = re.compile(r"[^\r\n]*(?:\r\n?|\n)|[^\r\n]+")
NAMED_MARKER = re.compile(rf"^({BEGIN_MARKER}|{END_MARKER}) (.*)", re.MULTILINE)
"""Matches a conflict marker that is followed by an author's name.

Such markers are written by a merge that the user asks for. In a stored text, such a line is only a quotation
and does not mark a conflict.
"""
_Wordings = list[list[int]]


@value_class
class ConflictBlock:
    """One merge conflict: the lines from `begin` up to but not including `end`, markers included.

    Each of the competing `wordings` is a list of line numbers.
    """

    begin: int
    end: int
    wordings: Sequence[Sequence[int]]


def split_lines(text: str) -> list[str]:
    """Split a text into lines as Markdown does. The lines keep their line endings."""
    return _LINE.findall(text)


def find_conflicts(lines: Sequence[str]) -> list[ConflictBlock]:
    """Find the merge conflicts in a text.

    A merge of three versions can leave nested markers. These count as one conflict.
    """
    conflicts: list[ConflictBlock] = []
    # Each open block has its first line and its sides. A side is one wording, unless it has a nested
    # conflict.
    open_blocks: list[tuple[int, list[_Wordings]]] = []
    lines_without_endings = [line.rstrip("\r\n") for line in lines]
    separators = _find_separators(lines_without_endings)
    for number, line_without_ending in enumerate(lines_without_endings):
        if line_without_ending == BEGIN_MARKER and len(open_blocks) < MAX_WORDINGS:
            open_blocks.append((number, [[[]]]))
        elif open_blocks and number in separators:
            open_blocks[-1][1].append([[]])
        elif open_blocks and line_without_ending == END_MARKER:
            begin, sides = open_blocks.pop()
            wordings = [wording for side in sides for wording in side]
            # A text that only lists the markers has no words between them.
            is_conflict = len(sides) > 1 and len(wordings) <= MAX_WORDINGS and any(wordings)
            if is_conflict:
                while conflicts and conflicts[-1].begin > begin:
                    conflicts.pop()
                conflicts.append(ConflictBlock(begin, number + 1, wordings))
            if open_blocks:
                _extend_wordings(
                    open_blocks[-1][1][-1], wordings if is_conflict else [list(range(begin, number + 1))]
                )
        elif open_blocks:
            _extend_wordings(open_blocks[-1][1][-1], [[number]])
    return conflicts


def find_two_way_conflicts(lines: Sequence[str]) -> list[tuple[ConflictBlock, list[str]]]:
    """Find the conflicts with two wordings, each with the authors' names from its markers.

    A conflict is skipped if a wording has a line that looks like a marker.
    """
    normalised_lines = [NAMED_MARKER.sub(r"\1", line).rstrip("\r\n") for line in lines]
    return [
        (
            conflict,
            [lines[index][len(BEGIN_MARKER) :].strip() for index in (conflict.begin, conflict.end - 1)],
        )
        for conflict in find_conflicts(normalised_lines)
        if normalised_lines[conflict.begin : conflict.end].count(MIDDLE_MARKER) == 1
    ]


def name_marks(text: str, first: str, last: str) -> str:
    """Write the names of the first and the last wording on the marks of each conflict."""
    lines = split_lines(text)
    for conflict in find_conflicts(lines):
        lines[conflict.begin] = lines[conflict.begin].replace(BEGIN_MARKER, f"{BEGIN_MARKER} {first}")
        lines[conflict.end - 1] = lines[conflict.end - 1].replace(END_MARKER, f"{END_MARKER} {last}")
    return "".join(lines)


def _find_separators(bare_lines: Sequence[str]) -> set[int]:
    """Find the numbers of the `=======` lines that separate the wordings of a conflict.

    Not every such line is a separator: it may also underline a heading, or belong to a quoted conflict.
    """
    separators = set[int]()
    is_in_quoted_conflict = False
    open_blocks: list[dict[int, bool]] = []
    for number, line_without_ending in enumerate(bare_lines):
        if line_without_ending == BEGIN_MARKER:
            open_blocks.append({})
        elif open_blocks and line_without_ending == MIDDLE_MARKER:
            previous_line = bare_lines[number - 1]
            open_blocks[-1][number] = is_in_quoted_conflict or (
                len(previous_line) == len(MIDDLE_MARKER) and previous_line[0].isalnum()
            )
        elif open_blocks and line_without_ending == END_MARKER:
            is_literal_by_line = open_blocks.pop()
            separators.update(
                [index for index in is_literal_by_line if not is_literal_by_line[index]] or is_literal_by_line
            )
        is_in_quoted_conflict = line_without_ending.startswith(f"{BEGIN_MARKER} ") or (
            is_in_quoted_conflict and line_without_ending not in (BEGIN_MARKER, MIDDLE_MARKER, END_MARKER)
        )
    return separators


def _extend_wordings(side: _Wordings, additions: _Wordings) -> None:
    side += [list(side[-1]) for _ in additions[len(side) :]]
    for index, wording in enumerate(side):
        wording += additions[min(index, len(additions) - 1)]


def conflicts_by_name(lines: Sequence[str]) -> dict[str, ConflictBlock]:
    """Map a stable name to each conflict, so that the conflict can be found again after other edits.

    The name consists of a hash of the conflict's text, and the conflict's position among identical conflicts.
    """
    conflicts_by_digest = defaultdict(list)
    for conflict in find_conflicts(lines):
        content = "".join(lines[conflict.begin : conflict.end]).rstrip().encode(errors="replace")
        conflicts_by_digest[blake2b(content, digest_size=6).hexdigest()].append(conflict)
    return {
        f"{digest}-{index}-{len(duplicates)}": conflict
        for digest, duplicates in conflicts_by_digest.items()
        for index, conflict in enumerate(duplicates)
    }


def resolve_conflict(text: str, name: str, choice: int | None) -> str | None:
    """Return the text with the named conflict resolved, or None if that conflict or wording is missing.

    `choice` is the index of the wording to keep. None keeps all wordings.
    """
    lines = split_lines(text)
    conflict = conflicts_by_name(lines).get(name)
    if conflict is None or not (choice is None or 0 <= choice < len(conflict.wordings)):
        return None
    return resolve_conflicts(lines, [(conflict, choice)])


def resolve_conflicts(lines: Sequence[str], choices: Sequence[tuple[ConflictBlock, int | None]]) -> str:
    """Return the text with several conflicts resolved.

    `choices` must list the conflicts in the order of the text. Each conflict is paired with the index of the
    wording to keep, or with None to keep all wordings.
    """
    resolved_lines = list(lines)
    for conflict, choice in reversed(choices):
        resolved_lines[conflict.begin : conflict.end] = kept_lines(lines, conflict, choice)
    return "".join(resolved_lines)


def kept_lines(lines: Sequence[str], conflict: ConflictBlock, choice: int | None) -> list[str]:
    """Return the lines that replace a conflict: those of one wording, or with None those of all."""
    numbers = (
        sorted({index for wording in conflict.wordings for index in wording})
        if choice is None
        else conflict.wordings[choice]
    )
    if choice is None and _is_conflict_whole_paragraph(lines, conflict):
        # Otherwise two paragraphs would become one.
        paragraph_starts = {wording[0] for wording in conflict.wordings if wording} - set(numbers[:1])
        return ["\n" * (index in paragraph_starts) + lines[index] for index in numbers]
    return [lines[index] for index in numbers]


def _is_conflict_whole_paragraph(lines: Sequence[str], conflict: ConflictBlock) -> bool:
    adjacent_lines = (
        *lines[max(conflict.begin - 1, 0) : conflict.begin],
        *lines[conflict.end : conflict.end + 1],
    )
    is_prose = all(lines[index][:1].isalpha() for wording in conflict.wordings for index in wording[:1])
    return is_prose and not "".join(adjacent_lines).strip()
