"""Plan of an import: which files go to whom, and which are left out."""

from __future__ import annotations

import os
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from pathlib import PurePath

from pkn_cli.output.amounts import count, size
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.terminal import display_width
from pkn_cli.output.wrapping import wrap
from pkn_protocol.control.work import HIDDEN, IgnoredFile, ImportSummary, PlannedFile
from pkn_protocol.file_formats import NOTE_SUFFIXES, note_suffixes

MAX_LISTED_FILES = 20
"""Most files of one audience that are named one by one. More are shown by folder."""
_MAX_LINES = 12
_NAME_COLUMNS = 40
_LARGE_BYTES = 10_000_000
_NOTES = frozenset(NOTE_SUFFIXES) - {*note_suffixes("html"), ".asc"}
"""Saved pages and PGP files are worth a mention."""

_HEADINGS = {
    "public": "To everybody (public)",
    "trusted": "To the people you trust (trusted)",
    "private": "Only for you (private)",
}


def plan_lines(planned: ImportSummary, roots: Sequence[str], columns: int) -> Iterator[str]:
    """Yield the files for each audience, the widest first, then what is left out; at most `columns` wide."""
    yield from export_lines(planned)
    exports = {one.path for one in planned.exports}
    places = _Places(roots, columns, exports)
    by_audience = defaultdict[str, list[PlannedFile]](list)
    for one in planned.files:
        by_audience[one.audience].append(one)
    for audience in dict.fromkeys((*_HEADINGS, *sorted(by_audience))):
        if not (files := by_audience[audience]):
            continue
        yield f"{_HEADINGS.get(audience, f'To {sanitized(audience)}')}, {_files(len(files))}:"
        yield from _named(files, places) if len(files) <= MAX_LISTED_FILES else _grouped(files, places)
    yield from left_out_lines(planned.ignored, places)


def export_lines(summary: ImportSummary) -> Iterator[str]:
    """Yield a line for each file of another program: which program, and how much is in it."""
    for one in summary.exports:
        yield f"{sanitized(PurePath(one.path).name)}: {sanitized(one.name)}, {count(one.entries, one.entry)}"


def _named(files: Iterable[PlannedFile], places: _Places) -> Iterator[str]:
    for one in files:
        yield from places.lines(one.path, ", ".join(filter(None, (one.why, _large(one.path)))))


def _grouped(files: Sequence[PlannedFile], places: _Places) -> Iterator[str]:
    """Yield folders with counts, then each unusual file."""
    folders = Counter(places.folder(one.path) for one in files)
    most = _MAX_LINES if len(folders) <= _MAX_LINES else _MAX_LINES - 1
    shown = sorted(folders.most_common(most))
    for folder, number in shown:
        yield places.row(folder or "not in a folder", number)
    if len(folders) > len(shown):
        rest = len(files) - sum(number for _, number in shown)
        yield places.row(f"{len(folders) - len(shown)} other folders", rest)
    kinds = Counter(PurePath(one.path).suffix.lower() for one in files)
    others = {suffix: number for suffix, number in kinds.items() if suffix not in _NOTES}
    unusual = {one.path: one.why for one in files if one.why}
    for one in files:
        if (large := _large(one.path)) is not None:
            unusual[one.path] = ", ".join(filter(None, (one.why, large)))
    if sum(others.values()) <= _MAX_LINES:
        strange = [one.path for one in files if PurePath(one.path).suffix.lower() in others]
        unusual = {**dict.fromkeys(strange, "no note"), **unusual}
    elif others:
        listed = sorted(others.items(), key=lambda item: -item[1])
        words = [f"{number} {sanitized(suffix) or 'without a suffix'}" for suffix, number in listed[:6]]
        yield from places.wrapped(f"among them {', '.join(words)}{' and others' if len(listed) > 6 else ''}")
    yield from _some(unusual, places)


def _some(files: Mapping[str, str], places: _Places) -> Iterator[str]:
    for path, why in list(files.items())[:MAX_LISTED_FILES]:
        yield from places.lines(path, why)
    if len(files) > MAX_LISTED_FILES:
        yield f"  and {len(files) - MAX_LISTED_FILES} more like these; --dry-run --json names all"


def left_out_lines(ignored: Sequence[IgnoredFile], places: _Places) -> Iterator[str]:
    """Yield secrets first, each with its reason. Hidden files are only counted."""
    if not ignored:
        return
    yield f"Left out, {count(len(ignored), 'file or folder', 'files and folders')}:"
    told = sorted((one for one in ignored if one.note != HIDDEN), key=lambda one: not one.secret)
    yield from _some({one.path: one.note for one in told}, places)
    if hidden := len(ignored) - len(told):
        yield f"  {count(hidden, 'hidden file or folder', 'hidden files and folders')}"


def _files(number: int) -> str:
    return count(number, "file")


def _large(path: str) -> str | None:
    try:
        found = os.stat(path).st_size  # noqa: PTH116
    except (OSError, UnicodeEncodeError):
        return None
    return size(found) if found >= _LARGE_BYTES else None


class _Places:
    """Paths as the plan shows them: relative to the imported folder, and never wider than the terminal."""

    def __init__(self, roots: Sequence[str], columns: int, exports: Container[str] = ()) -> None:
        folders = [
            root if root in exports or not os.path.isfile(root) else os.path.dirname(root)  # noqa: PTH113, PTH120
            for root in roots
        ]
        try:
            self._base = os.path.realpath(os.path.commonpath(folders))
        except ValueError:  # there are none, or they are on several drives
            self._base = "/"
        self._columns = columns

    def shown(self, path: str) -> str:
        return sanitized(os.path.relpath(path, self._base) if path.startswith(self._base + os.sep) else path)

    def folder(self, path: str) -> str:
        first, slash, _ = self.shown(path).partition(os.sep)
        return first + os.sep if slash else ""

    def lines(self, path: str, about: str) -> Iterator[str]:
        """Yield a file and a remark about it, on two lines if they do not fit on one."""
        name, about = self.shown(path), sanitized(about)
        room = self._columns - 2
        if about and display_width(name) + display_width(about) + 3 <= room:
            yield f"  {name} ({about})"
            return
        yield f"  {_tail(name, room)}"
        yield from self.wrapped(about, indent="      ")

    def row(self, name: str, files: int) -> str:
        width = min(_NAME_COLUMNS, self._columns - 16)
        name = _tail(name, width)
        return f"  {name}{' ' * (width - display_width(name))}{_files(files):>14}"

    def wrapped(self, text: str, *, indent: str = "  ") -> Iterator[str]:
        if text:
            yield from (indent + line for line in wrap(text, self._columns - len(indent)))


def _tail(text: str, most: int) -> str:
    """Return the end of a path in at most `most` columns, because names differ there."""
    if display_width(text) <= most:
        return text
    while display_width(text) > most - 1:
        text = text[1:]
    return f"…{text}"
