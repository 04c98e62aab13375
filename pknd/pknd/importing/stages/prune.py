"""The stage of an import that follows the writing: what becomes of the items whose files are gone.

A file that is marked, ignored or emptied counts as gone too.
"""

import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from pknd.importing.held_back.barred_items import list_marked_files
from pknd.importing.job import ImportJob
from pknd.importing.matching.missing_files import is_on_absent_drive
from pknd.importing.pruning import Pruned, Pruner, split_by_writers
from pknd.importing.scan import ImportScan
from pknd.importing.stages.match import MatchedFiles
from pknd.items.sources.marks import find_marked
from pknd.items.sources.planning import FilePlan
from pknd.storage.store.sources.gone_files import add_marked, gone_from, select_live, with_fate
from pknd.storage.store.sources.source_files import Fate, GoneCause, Source, sources_below, sources_of

_MAX_UNASKED_FILES = 10
"""If more files go at once, a drive, a sync program or a checkout may be the cause, rather than the user."""
_MIN_FILES_OF_MAJORITY = 5
"""From this number on, files are also many if they were most of their folder."""


def plan_gone_files(
    db: sqlite3.Connection,
    job: ImportJob,
    scan: ImportScan,
    matched: MatchedFiles,
    plans: Mapping[int, FilePlan],
) -> Pruned:
    """Decide which items of gone files go into the trash, and which stay. Blocking.

    A dry run, which has stored nothing, passes the `plans` of the files that would be up to date.
    """
    request = job.request
    sources = _list_undecided(db, job, scan)
    if request.dry_run:
        displaced = (
            file.stored_source for file in scan.files.values() if file.file.path in matched.reassigned
        )
        left = (*matched.missing, *filter(None, displaced))
        sources += (source for source in left if len(sources_of(db, source.item)) == 1)
        sources += _find_marked(db, job, scan, plans)
    gone = [
        source
        for source in select_live(db, sources)
        if source.cause is GoneCause.MARKED or source.item not in matched.claimed_items
    ]
    if request.prune and request.prune_all:
        return Pruned(gone)
    if job.selection and scan.keeps_audience and not job.selection.have_missing_rested:
        # Files that were changed in a row come in several imports, and must be counted together.
        gone = [source for source in gone if not (source.cause and source.fate is Fate.OPEN)]
    recent = [source for source in gone if source.fate in (None, Fate.OPEN) and _is_due(job, source)]

    def is_certain(source: Source) -> bool:
        may_be_elsewhere = matched.may_be_incomplete or is_on_absent_drive(db, source.path, job.folders)
        return source.cause is not None or not may_be_elsewhere

    certain = [] if _are_many(db, job, recent) else filter(is_certain, recent)
    unasked = split_by_writers(db, job.people, certain).trashed
    return Pruned(unasked, [source for source in gone if source not in unasked])


async def prune(
    job: ImportJob, scan: ImportScan, matched: MatchedFiles, plans: Mapping[int, FilePlan], pruner: Pruner
) -> Pruned:
    """Carry out the fates. `plans` has the files whose items are up to date now."""
    if marked := await job.read_store(lambda db: _find_marked(db, job, scan, plans)):
        await job.env.store.write(partial(add_marked, sources=marked, now=job.env.now()))
    planned = await job.read_store(lambda db: plan_gone_files(db, job, scan, matched, {}))
    done = await pruner.trash(planned.trashed)
    staying = [*planned.staying, *done.staying]
    asked = (source for source in staying if _is_due(job, source) and (scan.keeps_audience or source.cause))
    await pruner.set_fate(asked, Fate.ASKED)

    def find_trashed(db: sqlite3.Connection) -> set[Source]:
        undecided = {
            file for file in _list_undecided(db, job, scan) if file.item not in matched.claimed_items
        }
        return undecided.difference(select_live(db, undecided))

    if job.request.prune and scan.keeps_audience:
        await pruner.set_fate(await job.read_store(find_trashed), Fate.SETTLED)
    return replace(done, staying=staying)


def _find_marked(
    db: sqlite3.Connection, job: ImportJob, scan: ImportScan, plans: Mapping[int, FilePlan]
) -> list[Source]:
    return find_marked(db, job.people, list_marked_files(scan, plans).values())


def _is_due(job: ImportJob, source: Source) -> bool:
    """Tell whether an import decides on a gone file. Every import obeys a mark."""
    return job.request.prune or source.cause is GoneCause.MARKED


def _list_undecided(db: sqlite3.Connection, job: ImportJob, scan: ImportScan) -> list[Source]:
    # A follower asks only once.
    fates = (Fate.OPEN, Fate.OLD) if scan.keeps_audience else (Fate.OPEN, Fate.OLD, Fate.ASKED)
    sources = [source for folder in job.folders for source in with_fate(db, folder, *fates)]
    # A single file or an export's entry is never missing, but may be marked or emptied.
    others = [source for path in job.roots for source in gone_from(db, path)]
    others += (source for root in job.converted.stable_roots for source in with_fate(db, root, *fates))
    return list(dict.fromkeys((*sources, *(file for file in others if file.cause and file.fate in fates))))


def _are_many(db: sqlite3.Connection, job: ImportJob, gone: Sequence[Source]) -> bool:
    if not (job.folders and _MIN_FILES_OF_MAJORITY <= len(gone) <= _MAX_UNASKED_FILES):
        return len(gone) > _MAX_UNASKED_FILES
    barred_paths = {source.path for source in gone if source.cause}
    present = (source for folder in job.folders for source in sources_below(db, folder, 2 * len(gone)))
    others = {source.item for source in present if source.path not in barred_paths}
    return len(others.difference(source.item for source in gone)) < len(gone)
