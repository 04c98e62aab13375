"""Second stage of an import: the matches that only the whole folder reveals.

These are files that were renamed, swapped or deleted, folders that moved, and files that were held back.
"""

import os
import sqlite3
from collections.abc import Container, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.work import FailedFile, FileNote
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pkn_system import presence
from pknd.formats.capture.files.reading import format_path
from pknd.importing.file_selection import SelectedFiles
from pknd.importing.held_back.barred_items import find_ignored
from pknd.importing.held_back.held_back_check import HeldBackCheck
from pknd.importing.job import ImportJob
from pknd.importing.matching.missing_files import find_freed_names, find_missing_paths
from pknd.importing.matching.moved_folders import match_moved_folders
from pknd.importing.matching.renamed_choices import carry_over_choices
from pknd.importing.pruning import returns_from_trash
from pknd.importing.scan import ImportScan
from pknd.importing.stages.read import ReadFiles
from pknd.storage.store.sources.source_files import GoneCause, Source, source_at

_EMPTY_FOLDER_NOTICE = (
    "no files are there, and {} were published from it before; they stay in pkn, because the volume of the"
    " files may be away"
)


@value_class
class MatchedFiles:
    """Result of matching all files to the items and files that they were before."""

    reassigned: Container[Path]
    """The files that do not keep the item of their path, or get one that another path had."""
    missing: Sequence[Source]
    """The files that count as gone from now on."""
    ignored: Sequence[Source]
    """The ignored files that do not, since the import is not told to prune."""
    claimed_items: AbstractSet[Cid]
    """The items that have found a file, even if that is not imported now."""
    may_be_incomplete: bool
    """Whether a missing file may be among the files that could not be read."""
    vacated_bans: AbstractSet[bytes]
    matched_paths: Container[Path]
    """The stored paths of the items that have found their file."""
    discovered_sources: Sequence[Source]
    """The matches with items that this computer had not linked to a file."""
    resumed_paths: Container[Path]
    """The files that go back to an earlier item, whose readers the user has named."""
    held_back_check: HeldBackCheck


async def match_files(job: ImportJob, read: ReadFiles) -> MatchedFiles:
    return await job.read_store(lambda db: _match_files(db, job, read))


def _match_files(db: sqlite3.Connection, job: ImportJob, read: ReadFiles) -> MatchedFiles:
    selection = job.selection
    scan = read.scan
    matcher = read.scanner.matcher
    missing_paths, vacated_bans = _find_missing(db, job, read)
    missing = [source for path in sorted(missing_paths) if (source := source_at(db, path))]
    renamed, former_paths = match_moved_folders(db, scan, skips_retracted=read.scanner.skips_retracted)
    emptied = _find_emptied(db, job, read)
    matcher.match_together(
        db, [*missing, *emptied], renamed, _list_later_paths(job, read), read.scanner.reread
    )
    later_moves = {path: source.path for path, source in matcher.later_matches.items() if source.path != path}
    if carry_over_choices(db, scan, later_moves):
        read.scanner.apply_new_choices(db)
    held_back_check = HeldBackCheck(scan, job.request, selection, allows_secrets=job.allows_secrets)
    held_back_check.look_up_files(db, read.left_out, former_paths, later_moves)
    claimed_items = {file.source.item for file in scan.files.values() if file.source}
    claimed_items.update(source.item for source in matcher.later_matches.values())
    if selection is not None:
        _skip_postponed(scan, selection)
    if job.has_restored:
        _skip_unrestored(db, scan)
    has_rested = selection is None or selection.missing is None or selection.have_missing_rested
    ignored = _find_ignored(db, job, read)
    gone = [*missing, *(ignored if job.request.prune else ())] if has_rested else []
    return MatchedFiles(
        matcher.assigned,
        [source for source in (*gone, *emptied) if source.item not in claimed_items],
        () if job.request.prune or scan.keeps_audience else ignored,
        claimed_items,
        matcher.has_unreadable_files,
        vacated_bans,
        matcher.matched_paths,
        matcher.discovered_sources,
        matcher.resumed_paths,
        held_back_check,
    )


def _find_missing(db: sqlite3.Connection, job: ImportJob, read: ReadFiles) -> tuple[set[Path], set[bytes]]:
    """Find the missing files of items, and the hashed paths of retracted files that are missing too."""
    if job.selection is not None and job.selection.missing is not None:
        return {path for path in job.selection.missing if presence.is_surely_gone(path)}, set()
    missing: set[Path] = set()
    vacated_bans: set[bytes] = set()
    present = [*read.found.paths, *(file.path for file in read.left_out)]
    for root in job.folders:
        paths = find_missing_paths(db, root, present)
        if any(path.is_relative_to(root) for path in read.found.paths):
            missing |= paths
            vacated_bans |= find_freed_names(db, root, read.found.paths, read.left_out)
        elif paths:
            read.scan.notes.append(FileNote(format_path(root), _EMPTY_FOLDER_NOTICE.format(len(paths))))
    return missing, vacated_bans


def _find_emptied(db: sqlite3.Connection, job: ImportJob, read: ReadFiles) -> list[Source]:
    # A file is empty for a moment while an editor saves it.
    postponed = job.selection.postponed_paths() if job.selection and read.emptied else ()
    sources = (source_at(db, path) for path in read.emptied if str(path) not in postponed)
    return [replace(source, cause=GoneCause.EMPTIED) for source in sources if source]


def _find_ignored(db: sqlite3.Connection, job: ImportJob, read: ReadFiles) -> list[Source]:
    if job.selection is not None and job.selection.keeps_audience:
        return [source for source in job.selection.newly_ignored if source_at(db, source.path) == source]
    return [source for source, _ in find_ignored(db, read.left_out)]


def _list_later_paths(job: ImportJob, read: ReadFiles) -> list[Path]:
    """List the new and changed files that this import leaves for later, or has failed to read."""
    scan = read.scan
    paths = [Path(path) for number, path in enumerate(scan.name_index.paths) if number not in scan.files]
    paths += (file.path for file in read.left_out if file.cause and os.path.isfile(file.path))  # noqa: PTH113
    return [*dict.fromkeys((*paths, *(job.selection.later_files if job.selection else ())))]


def _skip_unrestored(db: sqlite3.Connection, scan: ImportScan) -> None:
    for number, scanned in list(scan.files.items()):
        if returns_from_trash(db, scanned.source):
            verdict = scan.verdict(number)
            if not (verdict.wait or verdict.skip):
                problem = "its item could not leave the trash; restore it there"
                scan.failed.append(FailedFile(format_path(scanned.file.path), problem))
                scan.postpone(number)


def _skip_postponed(scan: ImportScan, selection: SelectedFiles) -> None:
    postponed_paths = selection.postponed_paths()
    for number, scanned in list(scan.files.items()):
        on_disk = scan.converted.conversions.path_on_disk(scan.path(number))
        if str(scanned.file.path) in postponed_paths or str(on_disk) in postponed_paths:
            scan.postpone(number)
