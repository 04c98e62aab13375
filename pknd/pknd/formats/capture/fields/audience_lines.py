"""Detection of lines that seem to set a text's audience, but are not valid front matter."""

from __future__ import annotations

import difflib
import re
from collections.abc import Callable, Sequence
from itertools import islice, takewhile

from pknd.formats.capture.fields.audience import AUDIENCE, PRIVATE, holds_back_within, is_mark, readers_of
from pknd.formats.capture.fields.lines import FENCES, bare, fence_end, first_line_at, paragraph_end
from pknd.formats.capture.fields.parsing import KEY, Field, Value, folded, visible

# Similarity at which a name counts as a typo. Ignoring `audiance` as an unknown field would publish the text.
_ALIKE = 0.8
# A fence that an editor has made typographic, that somebody made longer, or that says its language.
_LIKE_A_FENCE = re.compile(r"(?:[-–—―−]{2,}|—|\+{2,}).*")
_AUDIENCE_WORD = re.compile(
    r"[\s\"'“”„‘’\[({]*(?:private|trusted|public)[\s\"'“”‘’\])},;.]*(?:#.*)?$", re.IGNORECASE
)
_PARTS = ("aud", "dience")
_CONFLICT_MARK = re.compile(r"(?:<{7,}|={7,}|\|{7,}|>{7,})(?: .*)?")
_LIST_ENTRY = re.compile(r"\s*-\s+(\S+)\s*")
_MAX_CONFLICT_MARKS = 64

_Finder = Callable[..., int | None]


def unread_audience(entries: Sequence[Field], head: str, end: int) -> str:
    """Return an error message if a text has a misplaced or misspelled `audience` field, or else "".

    A misplaced mark such as `private: true` counts too.
    `head` is the start of the text. Its first `end` lines are front matter, parsed into `entries`.
    """
    return unread_field(entries, head, end) or _unread_mark(entries, head, end)


def _unread_mark(entries: Sequence[Field], head: str, end: int) -> str:
    has_conflict = "<<<<<<<" in head
    if not (has_conflict or any(sign in head for sign in ":=：")):
        return ""
    lines = head.splitlines(keepends=True)
    rest = first_line_at(lines, end)
    line = next((entry.line for entry in entries if holds_back_within(entry.value)), None)
    if line is None and rest is not None:
        line = _stray_line(lines, rest, _mark_line)
    if line is None and has_conflict:
        line = _in_conflict(lines)
    # A mark that is read as a field gives its own reason.
    if line is None or readers_of(entries).audience == PRIVATE:
        return ""
    return f"line {line}: this seems to keep the text private, but is not in the front matter"


def _in_conflict(lines: Sequence[str]) -> int | None:
    """Find a field at the top of either side of a merge conflict."""
    marks = (at for at, line in enumerate(lines) if _CONFLICT_MARK.fullmatch(line.rstrip()))
    for at in islice(marks, _MAX_CONFLICT_MARKS):
        if (begin := first_line_at(lines, at + 1)) is None:
            break
        if line := _stray_line(lines, begin, _mark_line) or _stray_line(lines, begin, audience_line):
            return line
    return None


def _mark_line(lines: Sequence[str], begin: int, end: int, *, word: bool = False) -> int | None:
    """Find a line like `private: true`, as `audience_line` does."""
    for at in range(begin, end):
        if (match := KEY.match(text := visible(lines[at]))) is None:
            continue
        name, value = folded(match["key"]), text[match.end() :]
        if name in ("tag", "tags") and not value.strip():
            listed = takewhile(bool, (_LIST_ENTRY.fullmatch(lines[below]) for below in range(at + 1, end)))
            value = " ".join(entry[1] for entry in listed if entry)
        if is_mark(name, value.partition(" # ")[0], in_prose=word):
            return at + 1
    return None


def unread_field(entries: Sequence[Field], head: str, end: int) -> str:
    """Look for the `audience` field alone. In data such as package.json, `private` has its own meaning."""
    folded_head = head.casefold()
    if not any(part in folded_head for part in _PARTS):
        return ""
    for entry in entries:
        if _is_within(entry.value):
            return _misplaced(entry.line)
    lines = head.splitlines(keepends=True)
    names = {entry.name: entry.line for entry in entries}
    if end and AUDIENCE not in names:
        for name, number in names.items():
            if difflib.get_close_matches(name, [AUDIENCE], cutoff=_ALIKE):
                return f'line {number}: the field {name} looks like "{AUDIENCE}"'
        if (line := audience_line(lines, 0, end)) is not None:
            return _misplaced(line)
    rest = first_line_at(lines, end)
    if rest is None or (AUDIENCE in names and not end):
        return ""
    line = _stray_line(lines, rest, audience_line)
    return "" if line is None else _misplaced(line)


def audience_line(lines: Sequence[str], begin: int, end: int, *, word: bool = False) -> int | None:
    """Return the number (from 1) of the first line like `audience: x` in `lines[begin:end]`, or None.

    If `word` is true, x must be a built-in audience such as `private`.
    """
    for at in range(begin, end):
        text = visible(lines[at])
        match = KEY.match(text)
        if match is None or folded(match["key"]) != AUDIENCE:
            continue
        if not word or _AUDIENCE_WORD.match(text, match.end()) is not None:
            return at + 1  # Line numbers start at 1.
    return None


def _stray_line(lines: Sequence[str], at: int, find: _Finder) -> int | None:
    """Find a field that was put at the top of the body instead of in the front matter.

    The body starts at `lines[at]`. Return the line's number (from 1), or None.
    """
    begin: int | None = at  # the first line of the body
    # Empty blocks are passed over.
    while begin is not None and bare(lines[begin]) in FENCES:
        at, begin = begin, first_line_at(lines, begin + 1)
    if begin is None:
        return None
    opening = bare(lines[at])
    if opening in FENCES:
        end = fence_end(lines, at)
        if end is None:
            return find(lines, begin, paragraph_end(lines, begin), word=True)
        return find(lines, begin, end)
    if _LIKE_A_FENCE.fullmatch(opening) is not None:
        begin = first_line_at(lines, at + 1)
        return None if begin is None else find(lines, begin, paragraph_end(lines, begin))
    # Fields without a line before them, or a heading before the front matter.
    end = paragraph_end(lines, at)
    following = first_line_at(lines, end)
    if following is not None and bare(lines[following]) in FENCES[:2]:
        end = paragraph_end(lines, following)
    return find(lines, at, end, word=True)


def _is_within(value: Value) -> bool:
    """Tell whether a front matter value has a nested `audience` key, as in `meta: {audience: private}`."""
    if isinstance(value, dict):
        return AUDIENCE in value or any(map(_is_within, value.values()))
    return isinstance(value, list) and any(map(_is_within, value))


def _misplaced(line: int) -> str:
    return f"line {line}: this seems to name the audience, but is not in the front matter"
