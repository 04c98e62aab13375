"""Plan of an import: which files go to whom, and which are left out."""

import os
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import PurePath

from pkn_cli.output.amounts import count, size
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import display_width
from pkn_cli.output.wrapping import wrap
from pkn_protocol.control.work import HIDDEN, IgnoredFile, ImportSummary, PlannedFile, UnshownFile
from pkn_protocol.file_formats import NOTE_SUFFIXES, note_suffixes

MAX_LISTED_FILES = 20
"""Maximum number of files that are listed singly for one audience. More are summarised by folder."""
_MAX_SUMMARY_LINES = 12
_MAX_UNSHOWN_FILES = 100
_NAME_COLUMNS = 40
_LARGE_FILE_BYTES = 10_000_000
_PLAIN_NOTE_SUFFIXES = frozenset(NOTE_SUFFIXES) - {*note_suffixes("html"), ".asc"}
"""Suffixes of ordinary notes, which the plan does not point out as unusual.

Saved web pages and PGP files are not in this set, so the plan points them out.
"""

_AUDIENCE_HEADINGS = {
    "public": "To everybody (public)",
    "trusted": "To the people you trust (trusted)",
    "private": "Only for you (private)",
}


def plan_lines(
    plan: ImportSummary, roots: Sequence[str], columns: int, *, is_unshown_named: bool = False
) -> Iterator[str]:
    """Yield the lines of an import's plan, each at most `columns` wide.

    The files are grouped by audience, starting with the public ones. The files that are left out come last.
    `is_unshown_named` means that the user has just seen the files of `unshown_lines`.
    """
    yield from export_lines(plan)
    exports = {export.path for export in plan.exports}
    formatter = _PathFormatter(roots, columns, exports)
    files_by_audience = defaultdict[str, list[PlannedFile]](list)
    # These files have their own lines, which give the reason.
    explained = {file.path for file in plan.credentials}
    explained.update(file.path for file in plan.unshown if is_unshown_named)
    for file in plan.files:
        files_by_audience[file.audience].append(replace(file, why="") if file.path in explained else file)
    for audience in dict.fromkeys((*_AUDIENCE_HEADINGS, *sorted(files_by_audience))):
        if not (files := files_by_audience[audience]):
            continue
        yield (
            f"{_AUDIENCE_HEADINGS.get(audience, f'To {sanitized(audience)}')}, "
            f"{_format_file_count(len(files))}:"
        )
        yield from (
            _file_lines(files, formatter)
            if len(files) <= MAX_LISTED_FILES
            else _folder_summary_lines(files, formatter)
        )
    if plan.new_folder and plan.files:
        yield f'The folder "{sanitized(plan.new_folder[1:])}" is new.'
    yield from left_out_lines(plan.ignored, formatter)


def unshown_lines(files: Sequence[UnshownFile], roots: Sequence[str], columns: int) -> Iterator[str]:
    """Yield the files whose readers would get more than pkn shows, each with what it holds."""
    formatter = _PathFormatter(roots, columns)
    heading = f"Readers would get content that pkn cannot show you, in {_format_file_count(len(files))}:"
    if all(file.has_password for file in files):
        heading = f"Readers would get a password or key with {_format_file_count(len(files))}:"
    elif all(file.is_guess for file in files):
        heading = f"A line that looks like a field keeps {_format_file_count(len(files))} private:"
    yield from wrap(heading, columns)
    for file in files[:_MAX_UNSHOWN_FILES]:
        yield from formatter.file_lines(file.path, file.holds)
    if rest := files[_MAX_UNSHOWN_FILES:]:
        yield f"  and {len(rest)} more, which --dry-run --json names:"
        yield from _folder_summary_lines([PlannedFile(file.path, "") for file in rest], formatter)


def export_lines(summary: ImportSummary) -> Iterator[str]:
    """Yield a line for each imported path that another program has exported.

    The line names that program, and counts the entries in its export.
    """
    for export in summary.exports:
        yield (
            f"{sanitized(PurePath(export.path).name)}: {sanitized(export.name)}, "
            f"{count(export.entries, export.entry)}"
        )


def _file_lines(files: Iterable[PlannedFile], formatter: _PathFormatter) -> Iterator[str]:
    for file in files:
        yield from formatter.file_lines(
            file.path, ", ".join(filter(None, (file.why, _format_size_if_large(file.path))))
        )


def _folder_summary_lines(files: Sequence[PlannedFile], formatter: _PathFormatter) -> Iterator[str]:
    """Yield each top folder with its number of files, then a line for each unusual file."""
    folders = Counter(formatter.top_folder(file.path) for file in files)
    limit = _MAX_SUMMARY_LINES if len(folders) <= _MAX_SUMMARY_LINES else _MAX_SUMMARY_LINES - 1
    listed_folders = sorted(folders.most_common(limit))
    for folder, number in listed_folders:
        yield formatter.folder_row(folder or "not in a folder", number)
    if len(folders) > len(listed_folders):
        rest = len(files) - sum(number for _, number in listed_folders)
        yield formatter.folder_row(f"{len(folders) - len(listed_folders)} other folders", rest)
    suffix_counts = Counter(PurePath(file.path).suffix.lower() for file in files)
    other_suffixes = {
        suffix: number for suffix, number in suffix_counts.items() if suffix not in _PLAIN_NOTE_SUFFIXES
    }
    remarks_by_path = {file.path: file.why for file in files if file.why}
    for file in files:
        if (large_size_text := _format_size_if_large(file.path)) is not None:
            remarks_by_path[file.path] = ", ".join(filter(None, (file.why, large_size_text)))
    if sum(other_suffixes.values()) <= _MAX_SUMMARY_LINES:
        non_note_paths = [file.path for file in files if PurePath(file.path).suffix.lower() in other_suffixes]
        remarks_by_path = {**dict.fromkeys(non_note_paths, "no note"), **remarks_by_path}
    elif other_suffixes:
        listed = sorted(other_suffixes.items(), key=lambda pair: -pair[1])
        parts = [f"{number} {sanitized(suffix) or 'without a suffix'}" for suffix, number in listed[:6]]
        yield from formatter.wrap_text(
            f"among them {', '.join(parts)}{' and others' if len(listed) > 6 else ''}"
        )
    yield from _format_paths_with_remarks(remarks_by_path, formatter)


def _format_paths_with_remarks(remarks: Mapping[str, str], formatter: _PathFormatter) -> Iterator[str]:
    """Yield the first few paths, each with the plan's note about it, and count the rest."""
    for path, remark in list(remarks.items())[:MAX_LISTED_FILES]:
        yield from formatter.file_lines(path, remark)
    if len(remarks) > MAX_LISTED_FILES:
        yield f"  and {len(remarks) - MAX_LISTED_FILES} more like these; --dry-run --json names all"


def left_out_lines(ignored: Sequence[IgnoredFile], formatter: _PathFormatter) -> Iterator[str]:
    """Yield the ignored files with their reasons, secrets first. Hidden files are only counted."""
    if not ignored:
        return
    yield f"Left out, {count(len(ignored), 'file or folder', 'files and folders')}:"
    listed_files = sorted((file for file in ignored if file.note != HIDDEN), key=lambda file: not file.secret)
    yield from _format_paths_with_remarks({file.path: file.note for file in listed_files}, formatter)
    if hidden_file_count := len(ignored) - len(listed_files):
        yield f"  {count(hidden_file_count, 'hidden file or folder', 'hidden files and folders')}"


def _format_file_count(number: int) -> str:
    return count(number, "file")


def _format_size_if_large(path: str) -> str | None:
    try:
        size_bytes = os.stat(path).st_size  # noqa: PTH116
    except OSError, UnicodeEncodeError:
        return None
    return size(size_bytes) if size_bytes >= _LARGE_FILE_BYTES else None


class _PathFormatter:
    """Formatter of the plan's paths: relative to the imported folder, and never wider than the terminal."""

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

    def display_path(self, path: str) -> str:
        return sanitized(os.path.relpath(path, self._base) if path.startswith(self._base + os.sep) else path)

    def top_folder(self, path: str) -> str:
        first, slash, _ = self.display_path(path).partition(os.sep)
        return first + os.sep if slash else ""

    def file_lines(self, path: str, remark: str) -> Iterator[str]:
        """Yield a file's path and the plan's note about it, on two lines if they do not fit on one."""
        name = self.display_path(path)
        remark = sanitized(remark)
        width = self._columns - 2
        if remark and display_width(name) + display_width(remark) + 3 <= width:
            yield f"  {name} ({remark})"
            return
        yield f"  {_truncate_from_left(name, width)}"
        yield from self.wrap_text(remark, indent="      ")

    def folder_row(self, name: str, file_count: int) -> str:
        width = min(_NAME_COLUMNS, self._columns - 16)
        name = _truncate_from_left(name, width)
        return f"  {name}{' ' * (width - display_width(name))}{_format_file_count(file_count):>14}"

    def wrap_text(self, text: str, *, indent: str = "  ") -> Iterator[str]:
        if text:
            yield from (indent + line for line in wrap(text, self._columns - len(indent)))


def _truncate_from_left(text: str, width: int) -> str:
    """Shorten a path to `width` columns by removing its start.

    The end is kept, because that is where the paths of a list differ.
    """
    if display_width(text) <= width:
        return text
    while display_width(text) > width - 1:
        text = text[1:]
    return f"…{text}"
