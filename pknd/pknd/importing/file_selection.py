"""Selection of files for an import."""

from collections.abc import Callable, Collection, Container, Iterable, Sequence
from pathlib import Path

from pkn_protocol.control.work import FileNote, IgnoredFile, ImportRequest
from pkn_protocol.values import value_class
from pknd.formats.capture.files.folder import FoundFile, walk
from pknd.formats.capture.files.reading import format_path
from pknd.storage.store.sources.source_files import Source


@value_class
class SelectedFiles:
    """Files of a followed folder that a scan has already found, so that the import need not search again."""

    files: Sequence[FoundFile]
    default_audience: str
    """The audience of a file for which nothing else states one."""
    keeps_audience: bool = False
    """If true, an item keeps its audience unless its file states one, whatever the request asks for."""
    postponed_paths: Callable[[], Container[str]] = frozenset
    """Callback that names the files to leave for the next import. It is called after all files are read."""
    left_out: Sequence[FoundFile] = ()
    """Ignored files and folders that are not among `files`."""
    allowed: Sequence[Path] = ()
    """Files and folders that waited for the user's approval, and that the user has now agreed to share."""
    prose_paths: Container[Path] = ()
    """The allowed files whose lines that look like a mark for private notes the user has overruled."""
    later_files: Sequence[Path] = ()
    """Changed files that wait for a later import. They help to recognise renamed files and folders."""
    missing: Collection[Path] | None = None
    """The imported files that are not at their paths. None means that `files` are all files of the folder."""
    have_missing_rested: bool = False
    """Whether those files have been missing for so long that they count as gone."""
    newly_ignored: Sequence[Source] = ()
    """The files that a new rule excludes, each with its cause and fate. They rest with the missing ones."""


def walk_request(request: ImportRequest, *, allows_secrets: bool) -> Iterable[FoundFile]:
    """Walk the files and folders that a request names; blocking."""
    roots = [Path(path) for path in request.paths]
    forced_paths = frozenset(map(Path, request.also))
    if allows_secrets or not request.everything:
        return walk(roots, include_all=request.everything, included_paths=forced_paths)
    # Everything but secrets. A folder that is let in may have further files that are left out.
    while True:
        found = list(walk(roots, included_paths=forced_paths))
        harmless = {file.path for file in found if file.skip_reason is not None and not file.is_secret}
        if harmless <= forced_paths:
            return found
        forced_paths |= harmless


def ignored_files(found_files: Iterable[FoundFile]) -> tuple[IgnoredFile, ...]:
    """List the ignored files and folders, for the summary of an import."""
    return tuple(
        IgnoredFile(format_path(file.path), file.skip_reason, file.is_secret)
        for file in found_files
        if file.skip_reason is not None and not file.is_held_back
    )


def waiting_folders(found_files: Iterable[FoundFile]) -> list[FileNote]:
    """List the folders whose whole contents are not shared until the user approves."""
    return [
        FileNote(format_path(folder.path), folder.skip_reason or "")
        for folder in found_files
        if folder.is_held_back
    ]
