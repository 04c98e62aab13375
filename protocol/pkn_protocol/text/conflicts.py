"""The places where a merged text has several wordings between marks, and the text after a choice."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from hashlib import blake2b

from pkn_protocol.values import value_class

BEGIN_MARKER, MIDDLE_MARKER, END_MARKER = "<" * 7, "=" * 7, ">" * 7
MAX_WORDINGS = 16
"""Wordings in one place, and places within each other. No merge has more versions."""
_LINE = re.compile(r"[^\r\n]*(?:\r\n?|\n)|[^\r\n]+")
NAMED_MARKER = re.compile(rf"^({BEGIN_MARKER}|{END_MARKER}) (.*)", re.MULTILINE)
"""A merge that the user asks for names the authors at its marks. In a stored text, such a line is quoted."""
_Wordings = list[list[int]]


@value_class
class ConflictBlock:
    """The lines from `begin` to before `end`, marks included. Each wording is the numbers of its lines."""

    begin: int
    end: int
    wordings: Sequence[Sequence[int]]


def split_lines(text: str) -> list[str]:
    """Split a text as Markdown does. The lines keep their ends."""
    return _LINE.findall(text)


def find_conflicts(lines: Sequence[str]) -> list[ConflictBlock]:
    """Find the places with several wordings. The marks of three versions nest, and count as one place."""
    conflicts: list[ConflictBlock] = []
    # Each open place has its first line and its sides. A side is one wording, unless it has a place within.
    open_blocks: list[tuple[int, list[_Wordings]]] = []
    bare_lines = [line.rstrip("\r\n") for line in lines]
    separators = _find_separators(bare_lines)
    for number, bare_line in enumerate(bare_lines):
        if bare_line == BEGIN_MARKER and len(open_blocks) < MAX_WORDINGS:
            open_blocks.append((number, [[[]]]))
        elif open_blocks and number in separators:
            open_blocks[-1][1].append([[]])
        elif open_blocks and bare_line == END_MARKER:
            begin, sides = open_blocks.pop()
            wordings = [wording for side in sides for wording in side]
            # A text that only lists the marks has no words between them.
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
    """Find the places with two wordings and their authors, unless a wording has a line like a mark."""
    bare_lines = [NAMED_MARKER.sub(r"\1", line).rstrip("\r\n") for line in lines]
    return [
        (
            conflict,
            [lines[index][len(BEGIN_MARKER) :].strip() for index in (conflict.begin, conflict.end - 1)],
        )
        for conflict in find_conflicts(bare_lines)
        if bare_lines[conflict.begin : conflict.end].count(MIDDLE_MARKER) == 1
    ]


def _find_separators(bare_lines: Sequence[str]) -> set[int]:
    """Find the lines that part wordings. Underlines and the marks of quoted conflicts look the same."""
    separators, is_quoted = set[int](), False
    open_blocks: list[dict[int, bool]] = []
    for number, bare_line in enumerate(bare_lines):
        if bare_line == BEGIN_MARKER:
            open_blocks.append({})
        elif open_blocks and bare_line == MIDDLE_MARKER:
            above = bare_lines[number - 1]
            open_blocks[-1][number] = is_quoted or (len(above) == len(MIDDLE_MARKER) and above[0].isalnum())
        elif open_blocks and bare_line == END_MARKER:
            is_text = open_blocks.pop()
            separators.update([index for index in is_text if not is_text[index]] or is_text)
        is_quoted = bare_line.startswith(f"{BEGIN_MARKER} ") or (
            is_quoted and bare_line not in (BEGIN_MARKER, MIDDLE_MARKER, END_MARKER)
        )
    return separators


def _extend_wordings(side: _Wordings, additions: _Wordings) -> None:
    side += [list(side[-1]) for _ in additions[len(side) :]]
    for index, wording in enumerate(side):
        wording += additions[min(index, len(additions) - 1)]


def conflicts_by_name(lines: Sequence[str]) -> dict[str, ConflictBlock]:
    """Name each place by its words and its turn among equal ones, so that a choice finds it after edits."""
    by_digest = defaultdict(list)
    for conflict in find_conflicts(lines):
        content = "".join(lines[conflict.begin : conflict.end]).rstrip().encode(errors="replace")
        by_digest[blake2b(content, digest_size=6).hexdigest()].append(conflict)
    return {
        f"{digest}-{index}-{len(duplicates)}": conflict
        for digest, duplicates in by_digest.items()
        for index, conflict in enumerate(duplicates)
    }


def resolve_conflict(text: str, name: str, choice: int | None) -> str | None:
    """Keep one wording of a place, or with None all of them. Return None if the text lacks it."""
    lines = split_lines(text)
    conflict = conflicts_by_name(lines).get(name)
    if conflict is None or not (choice is None or 0 <= choice < len(conflict.wordings)):
        return None
    return resolve_conflicts(lines, [(conflict, choice)])


def resolve_conflicts(lines: Sequence[str], choices: Sequence[tuple[ConflictBlock, int | None]]) -> str:
    """Keep one wording of each place, or with None all of them. The places are in order."""
    resolved = list(lines)
    for conflict, choice in reversed(choices):
        resolved[conflict.begin : conflict.end] = _chosen_lines(lines, conflict, choice)
    return "".join(resolved)


def _chosen_lines(lines: Sequence[str], conflict: ConflictBlock, choice: int | None) -> list[str]:
    numbers = (
        sorted({index for wording in conflict.wordings for index in wording})
        if choice is None
        else conflict.wordings[choice]
    )
    if choice is None and _is_paragraph(lines, conflict):
        # Otherwise two paragraphs would become one.
        paragraph_starts = {wording[0] for wording in conflict.wordings if wording} - set(numbers[:1])
        return ["\n" * (index in paragraph_starts) + lines[index] for index in numbers]
    return [lines[index] for index in numbers]


def _is_paragraph(lines: Sequence[str], conflict: ConflictBlock) -> bool:
    adjacent_lines = (
        *lines[max(conflict.begin - 1, 0) : conflict.begin],
        *lines[conflict.end : conflict.end + 1],
    )
    is_prose = all(lines[index][:1].isalpha() for wording in conflict.wordings for index in wording[:1])
    return is_prose and not "".join(adjacent_lines).strip()
