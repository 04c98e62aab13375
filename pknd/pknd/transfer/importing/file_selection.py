"""Selection of files for an import."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import field
from pathlib import Path

from pkn_protocol.control.work import FileNote, IgnoredFile, ImportRequest
from pkn_protocol.values import value_class
from pknd.formats.capture.files.folder import FoundFile, walk
from pknd.formats.capture.files.reading import format_path


@value_class
class SelectedFiles:
    """Files of a followed folder that an earlier walk found. An import takes them without walking again.

    A file gets `default_audience` if nothing states another one. With `keeps_audience`, an item keeps its
    audience unless the file states one, whatever the request asks for. `renamed` has the earlier paths of
    files. `postponed_paths` is called after all files are read, and names the files to leave for the next
    import.
    """

    files: Sequence[FoundFile]
    default_audience: str
    keeps_audience: bool = False
    renamed: Mapping[Path, Path] = field(default_factory=dict)
    postponed_paths: Callable[[], Container[str]] = frozenset
    left_out: Sequence[FoundFile] = ()
    """Ignored files and folders that are not among `files`."""
    maybe_renamed: Container[Path] = ()
    """New files that may be renamed notes for fewer readers. They stay private unless they state readers."""
    moves: Mapping[Path, Path] = field(default_factory=dict)
    """Earlier paths of moved texts, where another file has the old path or had the new one."""
    allowed: Sequence[Path] = ()
    """Kept-back files and folders that the user has agreed to share."""


def walk_request(request: ImportRequest) -> Iterator[FoundFile]:
    """Walk the files and folders that a request names; blocking."""
    also = frozenset(map(Path, request.also))
    return walk([Path(path) for path in request.paths], include_all=request.everything, included_paths=also)


def ignored_files(found_files: Iterable[FoundFile]) -> tuple[IgnoredFile, ...]:
    """List the ignored files and folders, for the summary of an import."""
    return tuple(
        IgnoredFile(format_path(file.path), file.skip_reason, file.is_secret, file.is_newly_skipped)
        for file in found_files
        if file.skip_reason is not None and not file.is_kept_back
    )


def waiting_folders(found_files: Iterable[FoundFile]) -> list[FileNote]:
    """List the folders that are kept back as a whole, until the user agrees to share them."""
    return [
        FileNote(format_path(folder.path), folder.skip_reason or "")
        for folder in found_files
        if folder.is_kept_back
    ]
