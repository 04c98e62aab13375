"""Last stage of an import: the summary of what was done, or in a dry run of what would be done."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncGenerator, Mapping, Sequence
from pathlib import Path

from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    ImportSummary,
    PlannedFile,
    Progress,
)
from pkn_protocol.file_formats import STRUCTURED_SUFFIXES, suffix_of
from pkn_protocol.records.ids import parse_cid
from pknd.base.errors import DomainError
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import format_path
from pknd.library.publishing.publisher import Publisher
from pknd.library.sources.erased_words import ERASED_NOTICE
from pknd.library.sources.planning import FilePlan
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.transfer.importing.file_selection import ignored_files, waiting_folders
from pknd.transfer.importing.job import ImportJob
from pknd.transfer.importing.reporting.account import build_import_report
from pknd.transfer.importing.reporting.left_behind import (
    describe_left_item,
    describe_old_items,
)
from pknd.transfer.importing.reporting.missing_files import find_missing_files
from pknd.transfer.importing.reporting.sent_copies import sent_copy_notes
from pknd.transfer.importing.reporting.unmarked_notes import warn_of_unmarked_notes
from pknd.transfer.importing.reporting.withheld import (
    narrow_audience_notes,
)
from pknd.transfer.importing.scan import ImportScan, describe_failure
from pknd.transfer.importing.stages.apply import AppliedImport
from pknd.transfer.importing.stages.decide import Action, ImportPlan
from pknd.transfer.importing.stages.match import MatchedFiles
from pknd.transfer.importing.stages.read import ReadFiles
from pknd.transfer.importing.structure.relinking import dead_link_notes


async def preview(
    job: ImportJob, read: ReadFiles, plan: ImportPlan
) -> AsyncGenerator[Progress | AppliedImport, None]:
    """Yield progress, and last the result that applying a plan would have."""
    to_write = plan.select_plans(Action.PUBLISH)
    notes = []
    for checked_count, (number, file_plan) in enumerate(to_write.items() if job.selection is None else (), 1):
        path = file_plan.file.path
        if file_plan.audience != PRIVATE and suffix_of(path.name) in STRUCTURED_SUFFIXES:
            notes += await asyncio.to_thread(_hidden_part_warnings, read.scan, number, job.publisher)
            yield Progress(checked_count, len(to_write), format_path(path))
    yield AppliedImport(to_write, plan.replaced, notes)


def report(
    job: ImportJob, read: ReadFiles, matched: MatchedFiles, plan: ImportPlan, applied: AppliedImport
) -> ImportSummary:
    """Build the summary of an import. Blocking."""
    people = job.people
    scan = read.scan
    store = job.env.store
    left_out = read.found.left_out
    imported = applied.published
    unchanged = plan.select_plans(Action.KEEP)
    folder_plan = plan.folder_plan
    missing_files, empty_folder_notes = find_missing_files(
        job.env,
        job.converted.without_exports(job.roots) if job.selection is None else (),
        [*read.found.paths, *(file.path for file in left_out)],
        plan.old_paths,
    )
    gone_items = {file.path: parse_cid(file.id) for file in missing_files}
    notes = (
        *_scan_notices(scan, imported),
        *plan.withheld,
        *scan.notes,
        *matched.kept_back_check.shared_by_script,
        *narrow_audience_notes(scan, {**unchanged, **imported}, people),
        *(note for note in applied.notes if not _repeats_page_warning(note, plan.picture_warnings)),
        *empty_folder_notes,
        *store.read_blocking(lambda db: sent_copy_notes(db, people, gone_items)),
        *folder_plan.notes,
        *store.read_blocking(lambda db: list(dead_link_notes(db, people, scan, imported))),
    )
    keeps_metadata = job.request.keep_metadata or job.publisher.keep_metadata
    return ImportSummary(
        imported=len(imported),
        unchanged=len(unchanged),
        failed=(*_describe_walk_failures(left_out), *scan.failed, *applied.failed),
        by_audience=dict(Counter(audience_label(people, file.audience) for file in imported.values())),
        dry_run=job.request.dry_run,
        skipped=tuple(plan.list_notes(Action.SKIP)),
        notes=notes,
        left=tuple(
            describe_left_item(left_item, people, moves=number in applied.redirected)
            for number, left_item in describe_old_items(imported).items()
        ),
        linked=applied.relinked_count,
        gone=tuple(missing_files),
        files=_describe_planned_files(imported, people) if job.request.dry_run else (),
        folders=tuple(sorted(folder_plan.shared_folders)),
        moved=len(folder_plan.moves),
        unasked=tuple(folder_plan.awaiting_consent),
        doubled=tuple(folder_plan.name_clashes),
        ignored=ignored_files(left_out),
        withheld=tuple(note.path for note in plan.withheld),
        with_place=0 if keeps_metadata else _count_shared_geotagged_files(scan, imported),
        continued=tuple(plan.continued.values()),
        unconfirmed=tuple(plan.unconfirmed),
        cautions=_list_cautions(scan, plan, imported),
        account=store.read_blocking(
            lambda db: build_import_report(db, scan, {**unchanged, **imported}, people)
        ),
        kept_back=(*plan.list_notes(Action.WAIT), *waiting_folders(left_out)),
    )


def _list_cautions(
    scan: ImportScan, plan: ImportPlan, imported: Mapping[int, FilePlan]
) -> tuple[FileNote, ...]:
    to_write = plan.select_plans(Action.PUBLISH).values()
    all_plans = (*to_write, *plan.select_plans(Action.KEEP).values())
    shared_files = (scan.path(number) for number, file in imported.items() if file.audience != PRIVATE)
    return (
        *warn_of_unmarked_notes(() if scan.keeps_audience else shared_files),
        *plan.picture_warnings,
        *(FileNote(format_path(file.file.path), ERASED_NOTICE) for file in to_write if file.is_erased),
        *(FileNote(format_path(file.file.path), file.caution) for file in all_plans if file.caution),
    )


def _repeats_page_warning(note: FileNote, cautions: Sequence[FileNote]) -> bool:
    """Tell whether a warning about a page's attached original document repeats a warning about the page."""
    return any(
        note.note == caution.note and Path(note.path).name == Path(caution.path).name for caution in cautions
    )


def _describe_walk_failures(found_files: Sequence[FoundFile]) -> list[FailedFile]:
    return [describe_failure(file.path, file.problem) for file in found_files if file.problem is not None]


def _scan_notices(scan: ImportScan, plans: Mapping[int, FilePlan]) -> list[FileNote]:
    return [
        FileNote(format_path(plan.file.path), note)
        for number, plan in plans.items()
        for note in scan.files[number].notices
    ]


def _hidden_part_warnings(scan: ImportScan, number: int, publisher: Publisher) -> list[FileNote]:
    """List warnings about the hidden parts of a document, before it is shared."""
    try:
        warnings = publisher.with_media_details(scan.parsed_content(number)).warnings
    except DomainError as error:
        warnings = (error.line(),)
    path = format_path(scan.converted.conversions.path_on_disk(scan.path(number)))
    return [FileNote(path, warning) for warning in warnings if warning not in scan.files[number].notices]


def _count_shared_geotagged_files(scan: ImportScan, plans: Mapping[int, FilePlan]) -> int:
    """Count the shared pictures and videos that may reveal where they were taken."""
    return sum(scan.files[number].has_location and plan.audience != PRIVATE for number, plan in plans.items())


def _describe_planned_files(plans: Mapping[int, FilePlan], people: PeopleView) -> tuple[PlannedFile, ...]:
    return tuple(
        PlannedFile(format_path(plan.file.path), audience_label(people, plan.audience), plan.reason)
        for plan in plans.values()
    )
