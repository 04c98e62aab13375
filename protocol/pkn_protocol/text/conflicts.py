"""The places where a merged text has several wordings between marks, and the text after a choice."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from hashlib import blake2b

from pkn_protocol.values import value_class

BEGIN, MIDDLE, END = "<" * 7, "=" * 7, ">" * 7
MAX_WORDINGS = 16
"""Wordings in one place, and places within each other. No merge has more versions."""
_LINE = re.compile(r"[^\r\n]*(?:\r\n?|\n)|[^\r\n]+")
NAMED_MARK = re.compile(rf"^({BEGIN}|{END}) (.*)", re.MULTILINE)
"""A merge that the user asks for names the authors at its marks. In a stored text, such a line is quoted."""
_Wordings = list[list[int]]


@value_class
class Dispute:
    """The lines from `begin` to before `end`, marks included. Each wording is the numbers of its lines."""

    begin: int
    end: int
    wordings: Sequence[Sequence[int]]


def split_lines(text: str) -> list[str]:
    """Split a text as Markdown does. The lines keep their ends."""
    return _LINE.findall(text)


def disputes_in(lines: Sequence[str]) -> list[Dispute]:
    """Find the places with several wordings. The marks of three versions nest, and count as one place."""
    found: list[Dispute] = []
    # Each open place has its first line and its sides. A side is one wording, unless it has a place within.
    opened: list[tuple[int, list[_Wordings]]] = []
    marks = [line.rstrip("\r\n") for line in lines]
    middles = _middles(marks)
    for number, mark in enumerate(marks):
        if mark == BEGIN and len(opened) < MAX_WORDINGS:
            opened.append((number, [[[]]]))
        elif opened and number in middles:
            opened[-1][1].append([[]])
        elif opened and mark == END:
            begin, sides = opened.pop()
            wordings = [one for side in sides for one in side]
            # A text that only lists the marks has no words between them.
            is_place = len(sides) > 1 and len(wordings) <= MAX_WORDINGS and any(wordings)
            if is_place:
                while found and found[-1].begin > begin:
                    found.pop()
                found.append(Dispute(begin, number + 1, wordings))
            if opened:
                _extend(opened[-1][1][-1], wordings if is_place else [list(range(begin, number + 1))])
        elif opened:
            _extend(opened[-1][1][-1], [[number]])
    return found


def pairs_in(lines: Sequence[str]) -> list[tuple[Dispute, list[str]]]:
    """Find the places with two wordings and their authors, unless a wording has a line like a mark."""
    marks = [NAMED_MARK.sub(r"\1", line).rstrip("\r\n") for line in lines]
    return [
        (place, [lines[at][len(BEGIN) :].strip() for at in (place.begin, place.end - 1)])
        for place in disputes_in(marks)
        if marks[place.begin : place.end].count(MIDDLE) == 1
    ]


def _middles(marks: Sequence[str]) -> set[int]:
    """Find the lines that part wordings. Underlines and the marks of quoted conflicts look the same."""
    found, is_quoted = set[int](), False
    opened: list[dict[int, bool]] = []
    for number, mark in enumerate(marks):
        if mark == BEGIN:
            opened.append({})
        elif opened and mark == MIDDLE:
            above = marks[number - 1]
            opened[-1][number] = is_quoted or (len(above) == len(MIDDLE) and above[0].isalnum())
        elif opened and mark == END:
            is_text = opened.pop()
            found.update([at for at in is_text if not is_text[at]] or is_text)
        is_quoted = mark.startswith(f"{BEGIN} ") or (is_quoted and mark not in (BEGIN, MIDDLE, END))
    return found


def _extend(side: _Wordings, further: _Wordings) -> None:
    side += [list(side[-1]) for _ in further[len(side) :]]
    for at, wording in enumerate(side):
        wording += further[min(at, len(further) - 1)]


def named_disputes(lines: Sequence[str]) -> dict[str, Dispute]:
    """Name each place by its words and its turn among equal ones, so that a choice finds it after edits."""
    alike = defaultdict(list)
    for one in disputes_in(lines):
        words = "".join(lines[one.begin : one.end]).rstrip().encode(errors="replace")
        alike[blake2b(words, digest_size=6).hexdigest()].append(one)
    return {f"{name}-{at}-{len(same)}": one for name, same in alike.items() for at, one in enumerate(same)}


def after_choice(text: str, name: str, kept: int | None) -> str | None:
    """Keep one wording of a place, or with None all of them. Return None if the text lacks it."""
    lines = split_lines(text)
    place = named_disputes(lines).get(name)
    if place is None or not (kept is None or 0 <= kept < len(place.wordings)):
        return None
    return after_choices(lines, [(place, kept)])


def after_choices(lines: Sequence[str], choices: Sequence[tuple[Dispute, int | None]]) -> str:
    """Keep one wording of each place, or with None all of them. The places are in order."""
    left = list(lines)
    for place, kept in reversed(choices):
        left[place.begin : place.end] = _chosen(lines, place, kept)
    return "".join(left)


def _chosen(lines: Sequence[str], place: Dispute, kept: int | None) -> list[str]:
    numbers = sorted({at for one in place.wordings for at in one}) if kept is None else place.wordings[kept]
    if kept is None and _is_paragraph(lines, place):
        # Otherwise two paragraphs would become one.
        firsts = {one[0] for one in place.wordings if one} - set(numbers[:1])
        return ["\n" * (at in firsts) + lines[at] for at in numbers]
    return [lines[at] for at in numbers]


def _is_paragraph(lines: Sequence[str], place: Dispute) -> bool:
    around = (*lines[max(place.begin - 1, 0) : place.begin], *lines[place.end : place.end + 1])
    is_prose = all(lines[at][:1].isalpha() for one in place.wordings for at in one[:1])
    return is_prose and not "".join(around).strip()
