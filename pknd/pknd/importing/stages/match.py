"""Second stage of an import: the matches that only the whole folder reveals.

These are texts that swapped files, folders that moved, and files that were kept back under another name.
"""

from __future__ import annotations

import asyncio
from collections.abc import Container, Mapping, Sequence
from functools import partial
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.importing.file_selection import SelectedFiles
from pknd.importing.job import ImportJob
from pknd.importing.kept_back.kept_back_check import KeptBackCheck
from pknd.importing.matching.moved_folders import match_moved_folders
from pknd.importing.matching.renamed_choices import carry_over_choices
from pknd.importing.scan import ImportScan
from pknd.importing.stages.read import ReadFiles
from pknd.storage.store.sources.source_files import (
    Source,
)


@value_class
class MatchedFiles:
    """Result of matching all files to the items and files that they were before."""

    moves: Mapping[Path, Path]
    """The old path of each text that moved to a file which had another text before, by its new path."""
    relocated: Sequence[tuple[Source, Path]]
    """The stored sources of the moved texts, each with its new path."""
    matched_paths: Container[Path]
    """The stored paths of the items that have found their file."""
    discovered_sources: Sequence[Source]
    """The matches with items that this computer had not linked to a file."""
    kept_back_check: KeptBackCheck


async def match_files(job: ImportJob, read: ReadFiles) -> MatchedFiles:
    selection = job.selection
    scan = read.scan
    matcher = read.scanner.matcher
    block_files = job.env.store.files
    await job.read_store(
        partial(
            matcher.detect_moved_texts,
            files=block_files,
            known_moves=selection.moves if selection else {},
            left_out=read.left_out,
            vacated=selection.vacated if selection else (),
            reread=read.scanner.reread,
        )
    )
    former_paths = await job.read_store(lambda db: match_moved_folders(db, block_files, scan, read.scanner))
    if await job.read_store(lambda db: carry_over_choices(db, scan, selection.renamed if selection else {})):
        await job.read_store(read.scanner.apply_new_choices)
    kept_back_check = KeptBackCheck(scan, job.request, selection, allows_secrets=job.allows_secrets)
    await job.read_store(lambda db: kept_back_check.look_up_files(db, read.left_out, former_paths))
    if selection is not None:
        await asyncio.to_thread(_skip_postponed, scan, selection)
    relocated = await asyncio.to_thread(matcher.list_relocated)
    return MatchedFiles(
        matcher.moves, relocated, matcher.matched_paths, matcher.discovered_sources, kept_back_check
    )


def _skip_postponed(scan: ImportScan, selection: SelectedFiles) -> None:
    postponed_paths = selection.postponed_paths()
    for number, scanned in list(scan.files.items()):
        if str(scanned.file.path) in postponed_paths:
            scan.postpone(number)
