"""Last stage of an import: the summary of what was done, or in a dry run of what would be done."""

import sqlite3
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path

from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    ImportSummary,
    PlannedFile,
)
from pkn_protocol.records.paths import TOP
from pknd.base.errors import DomainError
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES
from pknd.formats.hidden_content import HiddenContent, describe_asides, hidden_content_warning
from pknd.importing.batches import signing_order
from pknd.importing.file_selection import ignored_files, waiting_folders
from pknd.importing.held_back.guessed_notes import narrowing_notes
from pknd.importing.job import ImportJob
from pknd.importing.pruning import Pruned, describe_gone
from pknd.importing.reporting.account import build_import_report
from pknd.importing.reporting.left_behind import (
    describe_left_item,
    describe_old_items,
)
from pknd.importing.reporting.restricted import (
    narrow_audience_notes,
)
from pknd.importing.reporting.sent_copies import sent_copy_notes
from pknd.importing.scan import ImportScan, describe_failure
from pknd.importing.stages.apply import AppliedImport
from pknd.importing.stages.decide import Action, ImportPlan
from pknd.importing.stages.read import ReadFiles
from pknd.importing.structure.relinking import dead_link_notes, stored_dead_links
from pknd.importing.unchosen import explain_private_files, find_unchosen_paths
from pknd.items.contents.findings import UNCLEANED
from pknd.items.sources.erased_words import ERASED_NOTICE
from pknd.items.sources.planning import FilePlan
from pknd.items.versions.editors import lets_readers_edit
from pknd.social.circles.members.offered_teams import list_offered_teams
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.ties import describe_blocked_readers
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.staging import no_room_error, room_for_copies
from pknd.storage.store.sources.gone_files import select_live
from pknd.storage.store.sources.source_files import Source, audience_of_source

_MAX_NAMED_UNSHOWN = 20


def preview(job: ImportJob, read: ReadFiles, plan: ImportPlan) -> AppliedImport:
    """Return the result that applying a plan would have. Blocking."""

    @cache
    def refusal_of(audience: str, folder: str) -> DomainError | None:
        try:
            job.env.store.read_blocking(lambda db: job.publisher.check_folder(db, audience, folder))
        except DomainError as error:
            return error
        return None

    scan = read.scan
    planned = plan.select_plans(Action.PUBLISH)
    unfit = {}
    room = room_for_copies(job.env.store.files)
    for number in signing_order({number: scan.files[number].links for number in planned}):
        size = _needed_bytes(scan, number, planned[number])
        folder = plan.folder_plan.paths.get(number, TOP)
        if error := refusal_of(planned[number].audience, folder):
            unfit[number] = describe_failure(planned[number].file.path, error)
        elif size > max(room, LARGE_FILE_BYTES):
            unfit[number] = describe_failure(planned[number].file.path, no_room_error(size, max(room, 0)))
        else:
            room -= size
    to_write = {number: file_plan for number, file_plan in planned.items() if number not in unfit}
    notes = [
        FileNote(format_path(scan.converted.conversions.path_on_disk(scan.path(number))), warning)
        for number, file_plan in to_write.items()
        if file_plan.audience != PRIVATE
        for warning in scan.files[number].document_warnings
    ]
    return AppliedImport(to_write, plan.replaced, notes, list(unfit.values()))


def _needed_bytes(scan: ImportScan, number: int, plan: FilePlan) -> int:
    """Return the room that a file's content takes. A large file that was only renamed takes none."""
    size = scan.files[number].size
    is_known = plan.has_moved and plan.source and plan.source.file.content == plan.file.content
    return 0 if is_known and plan.left is None and size > LARGE_FILE_BYTES else size


def report(
    job: ImportJob,
    read: ReadFiles,
    plan: ImportPlan,
    applied: AppliedImport,
    pruned: Pruned,
    ignored: Sequence[Source],
) -> ImportSummary:
    """Build the summary of an import. The items of the `ignored` files were left alone. Blocking."""
    people = job.people
    scan = read.scan
    store = job.env.store
    left_out = read.found.left_out
    imported = applied.published
    unchanged = plan.select_plans(Action.KEEP)
    folder_plan = plan.folder_plan
    gone_items = {format_path(source.path): source.item for source in (*pruned.trashed, *pruned.staying)}
    waiting = plan.list_notes(Action.WAIT)
    credentials = _list_credentials(imported, waiting)
    unchosen = find_unchosen_paths(job, scan)
    notes = (
        *explain_private_files(job, scan, unchosen),
        *credentials,
        *narrowing_notes(job, scan, imported if scan.keeps_audience else {**unchanged, **imported}),
        *_describe_asides(scan, imported),
        *folder_plan.notes,
        *_scan_notices(scan, imported),
        *plan.restricted,
        *scan.notes,
        *narrow_audience_notes(scan, {**unchanged, **imported}, people),
        *(note for note in applied.notes if not _repeats_page_warning(note, plan.picture_warnings)),
        *store.read_blocking(lambda db: sent_copy_notes(db, people, gone_items)),
        *store.read_blocking(lambda db: list(dead_link_notes(db, people, scan, imported))),
    )
    if job.request.dry_run and not imported:
        # The import that brought these files has only counted their broken links, and has named the dry run.
        notes += store.read_blocking(
            lambda db: tuple(
                note for root in job.folders for note in stored_dead_links(db, store.files, root)
            )
        )
    audiences = {file.audience for file in imported.values()}
    keeps_metadata = job.request.keep_metadata or job.publisher.keep_metadata
    return ImportSummary(
        imported=len(imported),
        unchanged=len(unchanged) + len(scan.unread),
        failed=(*_describe_walk_failures(left_out), *scan.failed, *applied.failed, *pruned.failed),
        by_audience=dict(Counter(audience_label(people, file.audience) for file in imported.values())),
        dry_run=job.request.dry_run,
        skipped=tuple(plan.list_notes(Action.SKIP)),
        notes=_with_one_unshown_warning(job, scan, plan, notes),
        left=tuple(
            describe_left_item(left_item, people, moves=number in applied.redirected)
            for number, left_item in describe_old_items(imported).items()
        ),
        linked=applied.relinked_count,
        gone=store.read_blocking(
            lambda db: describe_gone(db, [*pruned.staying, *_select_shared(db, ignored)])
        ),
        trashed=store.read_blocking(lambda db: describe_gone(db, pruned.trashed)),
        files=_describe_planned_files(imported, people) if job.request.dry_run else (),
        folders=tuple(sorted(folder_plan.shared_folders)),
        moved=len(folder_plan.moves),
        unasked=tuple(folder_plan.awaiting_consent),
        doubled=tuple(folder_plan.name_clashes),
        ignored=ignored_files(left_out),
        withheld=tuple(note.path for note in plan.restricted),
        with_place=0 if keeps_metadata else _count_shared_geotagged_files(scan, imported),
        continued=tuple(plan.continued.values()),
        unconfirmed=tuple(plan.unconfirmed),
        cautions=_list_cautions(plan),
        account=store.read_blocking(
            lambda db: build_import_report(db, scan, {**unchanged, **imported}, people)
        ),
        kept_back=(*(note for note in waiting if not _names_credential(note)), *waiting_folders(left_out)),
        unshown=tuple(plan.unshown.values()),
        places={format_path(folder): place for folder, place in folder_plan.places.items()},
        credentials=credentials,
        editing_audiences=tuple(
            audience_label(people, name) for name in sorted(audiences) if lets_readers_edit(name, people)
        ),
        unchosen=tuple(map(format_path, unchosen)) if job.request.dry_run else (),
        has_unchosen_files=job.request.dry_run and bool(unchosen) and not any(map(Path.is_dir, job.roots)),
        needed_bytes=sum(_needed_bytes(scan, number, file) for number, file in imported.items()),
        offered_teams=list_offered_teams(people),
        blocked_readers=tuple(
            clause
            for name in sorted(audiences)
            for clause in describe_blocked_readers(people, name, people.me)
        ),
    )


def _select_shared(db: sqlite3.Connection, sources: Sequence[Source]) -> list[Source]:
    return [source for source in select_live(db, sources) if audience_of_source(db, source) != PRIVATE]


def _names_credential(note: FileNote) -> bool:
    return NoticeCode.CREDENTIAL_IN_CHANGE.matches(note.note)


def _list_credentials(imported: Mapping[int, FilePlan], waiting: Sequence[FileNote]) -> tuple[FileNote, ...]:
    private_files = (
        FileNote(
            format_path(plan.file.path),
            Notice(f"{plan.reason}, so it stays private", code=NoticeCode.CREDENTIAL),
        )
        for plan in imported.values()
        if NoticeCode.CREDENTIAL.matches(plan.reason) and plan.audience == PRIVATE
    )
    return (*filter(_names_credential, waiting), *private_files)


def _list_cautions(plan: ImportPlan) -> tuple[FileNote, ...]:
    to_write = plan.select_plans(Action.PUBLISH).values()
    all_plans = (*to_write, *plan.select_plans(Action.KEEP).values())
    return (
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


def _describe_asides(scan: ImportScan, plans: Mapping[int, FilePlan]) -> list[FileNote]:
    """Say in one line which shared documents have speaker's notes or comments."""
    conversions = scan.converted.conversions
    files = []
    for number, plan in plans.items():
        if not (asides := scan.files[number].asides) or plan.audience == PRIVATE:
            continue
        path = scan.path(number)
        if conversions.is_in_mail(path):
            files.append((conversions.shown_path(path), asides))
        elif path not in conversions.attachment_paths:  # A converted document is named by its page.
            files.append((plan.file.path, asides))
    names = [(path.name if index else "this file", asides) for index, (path, asides) in enumerate(files)]
    return [FileNote(format_path(files[0][0]), text) for text in describe_asides(names)]


def _with_one_unshown_warning(
    job: ImportJob, scan: ImportScan, plan: ImportPlan, notes: Sequence[FileNote]
) -> tuple[FileNote, ...]:
    """Replace the warnings about single files' unshown data by one about all that lack a yes of their own."""
    # By name, since the original of a converted page has another path.
    single_warnings = {
        (
            scanned.file.path.name,
            hidden_content_warning(
                [found.kind for found in scanned.findings if isinstance(found.kind, HiddenContent)]
            ),
        )
        for scanned in scan.files.values()
        if scanned.findings
        and (scanned.number in plan.unshown or scan.verdict(scanned.number).shown_by is None)
    }
    if single_warnings:
        notes = [note for note in notes if (Path(note.path).name, note.note) not in single_warnings]
    unasked = [file for file in plan.unshown.values() if file.shared and not file.agreed]
    if not unasked:
        return tuple(notes)
    first, *others = unasked
    warning = f"the file still holds {first.holds}; pkn cannot show all of it, but each reader gets all"
    if first.has_password:
        warning = f"the file holds {first.holds}, and each reader gets that"
    if others:
        names = [f"{Path(job.converted.display_path(file.path)).name} ({file.holds})" for file in others]
        warning += f"; the same goes for {summarise_names(names, _MAX_NAMED_UNSHOWN)}"
    note = FileNote(first.path, warning)
    # A followed folder keeps the last note on each file, and a terminal shows the first few.
    return (*notes, note) if scan.keeps_audience else (note, *notes)


def _count_shared_geotagged_files(scan: ImportScan, plans: Mapping[int, FilePlan]) -> int:
    """Count the shared pictures and videos that may reveal where they were taken."""
    return sum(
        UNCLEANED in scan.files[number].findings and plan.audience != PRIVATE
        for number, plan in plans.items()
    )


def _describe_planned_files(plans: Mapping[int, FilePlan], people: PeopleView) -> tuple[PlannedFile, ...]:
    return tuple(
        PlannedFile(format_path(plan.file.path), audience_label(people, plan.audience), plan.reason)
        for plan in plans.values()
    )
