"""Items whose files are still there, but no longer allow their readers: marked, ignored or emptied ones.

Such an item goes the way of a deleted file's. All functions block.
"""

import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from pknd.formats.capture.files.folder import ExclusionScope, FoundFile
from pknd.importing.job import ImportJob
from pknd.importing.limits import Cause, Wait
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.items.sources.marks import MarkedFile
from pknd.items.sources.planning import FilePlan
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.sources.source_files import (
    GoneCause,
    Source,
    source_at,
    sources_below,
)

_BARRED = Wait(Cause.HELD_BACK, "its item is in the trash, since the file was marked, ignored or emptied")


def find_ignored(db: sqlite3.Connection, left_out: Iterable[FoundFile]) -> Iterator[tuple[Source, str]]:
    """Find the items whose files a rule excludes, each with that rule."""
    for found in left_out:
        if found.rule is not None:
            is_file = found.remember_as is ExclusionScope.FILE
            for source in filter(
                None, [source_at(db, found.path)] if is_file else sources_below(db, found.path)
            ):
                yield replace(source, cause=GoneCause.IGNORED), found.rule


def list_marked_files(scan: ImportScan, plans: Mapping[int, FilePlan]) -> dict[int, MarkedFile]:
    """List those of these files that limit their own readers, and may have had others."""
    is_upload = scan.is_upload
    marked = {}
    for number, plan in plans.items():
        scanned = scan.files[number]
        if scanned.is_private_in_doubt or scanned.export_match or not (scanned.old_audience or is_upload):
            continue
        verdict = scan.verdict(number)
        limit = verdict.mark
        if is_upload and scanned.is_attachment:
            continue  # It stays or goes with its notes.
        if verdict.shown_by == frozenset({PRIVATE}) and scan.usual_audience(scanned.file.path) != PRIVATE:
            limit = PRIVATE
        if limit is not None:
            marked[number] = MarkedFile(plan, limit, scanned.is_attachment)
    return marked


def check_barred_item(
    db: sqlite3.Connection, job: ImportJob, scan: ImportScan, scanned: ScannedFile
) -> Wait | None:
    """Let a file wait for a yes before its item returns, unless it was emptied on this computer."""
    source = scanned.source
    if source is None or not (source.gone or scanned.is_changed) or source.cause is GoneCause.EMPTIED:
        return None
    state = state_of(db, source.item)
    if not (state.waits_for_file and state.trash.is_barred):
        return None
    is_private = scan.verdict(scanned.number).audience == PRIVATE
    if is_private and (source.cause or scanned.old_audience != PRIVATE):
        return None
    request = job.request
    path = scanned.file.path
    allowed = {*map(Path, request.also), *(job.selection.allowed if job.selection else ())}
    is_named = path in scan.named_paths or not allowed.isdisjoint((path, *path.parents))
    return None if is_named or request.share_kept or request.everything or request.again else _BARRED
