"""Fourth stage of an import: writing what the plan says. A dry run leaves it out."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Collection, Container, Mapping, Sequence
from contextlib import aclosing, suppress
from functools import partial
from itertools import batched, chain
from pathlib import Path

from pkn_protocol.control.steps import joined
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    ImportSummary,
    Progress,
)
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import format_path
from pknd.importing.batches import BatchWriter, OnStored
from pknd.importing.held_back.held_back_rows import (
    build_left_out_rows,
    folders_to_remember,
    single_files_to_remember,
)
from pknd.importing.held_back.item_limits import find_limits, remember_limit
from pknd.importing.held_back.newly_private import (
    mark_newly_private,
)
from pknd.importing.job import ImportJob
from pknd.importing.matching.missing_files import find_new_mounts
from pknd.importing.reporting.left_behind import (
    publish_redirects,
)
from pknd.importing.round_trip.team_wikis import restore_wikis
from pknd.importing.scan import ImportScan
from pknd.importing.stages.decide import Action, ImportPlan
from pknd.importing.stages.match import MatchedFiles
from pknd.importing.stages.read import ReadFiles
from pknd.importing.structure.folder_planning import FolderPlan
from pknd.importing.structure.ordering import apply_navigations
from pknd.importing.structure.relinking import mark_dead_links, mark_stale_links, relink
from pknd.importing.unchosen import list_choices_to_remember
from pknd.items.editing.filing import move_to_folders
from pknd.items.publishing.consent import check_readers_are_agreed
from pknd.items.sources.folder_choices import remember_choice
from pknd.items.sources.planning import FilePlan, drafts_for_unchanged_file
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.versions import refresh_item
from pknd.storage.store.settings import ASKED_GUESS, UNSHOWN_KNOWN
from pknd.storage.store.sources.canonical_paths import ZIPPED_FOLDERS
from pknd.storage.store.sources.gone_files import forget_upgrade, predates_upgrade, rebind_sources
from pknd.storage.store.sources.held_back import hash_path
from pknd.storage.store.sources.source_files import (
    Fate,
    SourceFile,
    lift_bans,
    mark_maybe_retracted,
    mount_point_mark,
    move_source,
    put_sources,
    sources_below,
    update_source_details,
)
from pknd.storage.store.sources.standalone import mark_standalone

_PROPERTIES_PER_COMMIT = 200


@value_class
class AppliedImport:
    """Result of writing an import."""

    published: Mapping[int, FilePlan]
    """The plans of the files whose versions are on disk."""
    redirected: Container[int]
    """The files whose old items now lead to their new ones."""
    notes: Sequence[FileNote] = ()
    failed: Sequence[FailedFile] = ()
    relinked_count: int = 0


async def remember_left_out(job: ImportJob, left_out: Sequence[FoundFile]) -> None:
    """Remember the files and folders that are left out.

    This comes before the files are read, since the user may rename an ignored file meanwhile.
    """
    store = job.env.store
    rows = await asyncio.to_thread(
        lambda: build_left_out_rows(
            store, [*single_files_to_remember(left_out), *folders_to_remember(left_out)]
        )
    )
    if rows:
        await store.write(partial(rows.save, now=job.env.now()))


async def apply_plan(
    job: ImportJob, read: ReadFiles, matched: MatchedFiles, plan: ImportPlan
) -> AsyncGenerator[Progress | AppliedImport]:
    """Carry out a plan. Yield progress, and the result last."""
    store = job.env.store
    scan = read.scan
    to_write = plan.select_plans(Action.PUBLISH)
    writer = BatchWriter(
        job.env,
        job.publisher,
        job.cache.pool,
        job.cache.documents,
        scan,
        to_write,
        plan.folder_plan,
        keep_metadata=job.request.keep_metadata,
        keeps_notes=job.request.pages is False,
        on_stored=await asyncio.to_thread(_plan_item_marks, job, scan, to_write),
    )
    written = writer.progress
    started_at = job.env.now()
    await _store_findings(job, scan, matched, plan)
    async for progress in _move_items(job, plan.folder_plan, written.notes):
        yield progress
    if scan.sites.addresses.has_changed:
        await store.write(scan.sites.addresses.save)
    await _rebind_files(job, scan, matched, plan)
    await _update_unchanged_sources(job, matched, plan)
    async with aclosing(writer.write(job.named_paths)) as steps:
        async for progress in steps:
            yield progress
    published = {number: file_plan for number, file_plan in to_write.items() if number in written.stored}
    relinked_count = 0
    replaced = {} if written.is_volume_full else plan.replaced
    if not written.is_volume_full:
        async for step in relink(job.env, job.publisher, scan, plan.to_relink):
            relinked_count += step.relinked
            written.notes += [_missing_links_note(path, error) for path, error in step.failed]
            yield Progress(step.checked, len(plan.to_relink), "links")
        redirects = [(published[number], old) for number, old in replaced.items() if number in published]
        async for progress in publish_redirects(store, job.publisher, redirects):
            yield progress
        async with aclosing(_arrange_tree(job, scan, plan, writer, started_at)) as steps:
            async for progress in steps:
                yield progress
    # Without these marks the next import only repeats its notices, whereas an error would hide the report.
    with suppress(DiskFull):
        await _mark_named_once(job, read, plan, published)
        await mark_dead_links(job.env, scan, [*published, *plan.select_plans(Action.KEEP)])
    yield AppliedImport(published, replaced, written.notes, list(written.failed.values()), relinked_count)


async def remember_stamps(
    job: ImportJob, read: ReadFiles, plan: ImportPlan, applied: AppliedImport, summary: ImportSummary
) -> None:
    """Remember the files that the next import need not read."""
    # After a failed write, any other file may lack a link.
    plans = {} if applied.failed else {**plan.select_plans(Action.KEEP), **applied.published}
    if save := await job.read_store(lambda db: read.unread.plan_saving(db, plans, summary)):
        with suppress(DiskFull):  # The next import then reads these files.
            await job.env.store.write(save)


async def _store_findings(job: ImportJob, scan: ImportScan, matched: MatchedFiles, plan: ImportPlan) -> None:
    store = job.env.store
    choices = await asyncio.to_thread(list_choices_to_remember, job, scan)
    if any(choice.audience != PRIVATE for choice in choices):
        check_readers_are_agreed()
    for choice in choices:
        await store.write(partial(remember_choice, choice=choice))
    if matched.held_back_check.has_changes:
        await store.write(partial(matched.held_back_check.save, now=job.env.now()))
    # Store the doubts first, since they may rest on the matched items that are stored next.
    if plan.doubted:
        await store.write(partial(mark_maybe_retracted, files=plan.doubted))
    if matched.discovered_sources:
        await store.write(lambda db: put_sources(db, matched.discovered_sources))


async def _rebind_files(job: ImportJob, scan: ImportScan, matched: MatchedFiles, plan: ImportPlan) -> None:
    """Store which files have moved or gone, and which notes have to resolve their links again."""
    plans = plan.select_plans(Action.PUBLISH) | plan.select_plans(Action.KEEP)
    reassigned = [scan.files[number] for number, file_plan in plans.items() if file_plan.is_relocated]
    left = [*matched.missing, *(file.stored_source for file in reassigned if file.stored_source)]
    moved = [(file.source, file.file.path) for file in reassigned if file.source]
    await mark_stale_links(job.env, scan, plans.values(), left)
    # A follower's files may have been missing since before the upgrade, and have yet to rest.
    selection = job.selection
    has_seen_all = selection is None or not selection.missing or selection.have_missing_rested
    folders = await asyncio.to_thread(lambda: job.folders if has_seen_all else [])

    def rebind(db: sqlite3.Connection) -> None:
        rebind_sources(db, left, moved, job.env.now())
        for source, _ in moved:
            if source.fate is Fate.ASKED:
                refresh_item(db, source.item)  # New readers may have it again.
        lift_bans(db, matched.vacated_bans)
        for folder in folders:
            forget_upgrade(db, folder)
        for mount in mounts:
            mount_point_mark(mount).put(db, b"")

    def find_mounts(db: sqlite3.Connection) -> list[Path]:
        earlier = (source.path for folder in folders if is_first_look for source in sources_below(db, folder))
        return find_new_mounts(db, chain((file.file.path for file in scan.files.values()), earlier))

    is_first_look = await job.env.store.read(partial(predates_upgrade, folders=folders))
    mounts = await job.read_store(find_mounts)
    if left or moved or mounts or matched.vacated_bans or is_first_look:
        await job.env.store.write(rebind)


async def _arrange_tree(
    job: ImportJob, scan: ImportScan, plan: ImportPlan, writer: BatchWriter, started_at: int
) -> AsyncGenerator[Progress]:
    """Give the pages the order, front pages and settings that their site or wiki had."""
    outline_roots = [*job.named_paths, *(ZIPPED_FOLDERS if job.converted.exports else ())]
    if not outline_roots:
        return
    navigation_steps = apply_navigations(
        job.env,
        job.publisher,
        scan,
        outline_roots,
        started_at,
        makes_folders=bool(job.request.pages) and not plan.folder_plan.without_folder_names,
        batch_id=writer.batch_id,
    )
    for phase in (navigation_steps, restore_wikis(job.env, job.publisher, job.converted, writer.batch_id)):
        async with aclosing(phase):
            async for event in phase:
                if isinstance(event, Progress):
                    yield event
                else:
                    writer.progress.notes.append(event)


async def _mark_named_once(
    job: ImportJob, read: ReadFiles, plan: ImportPlan, published: Mapping[int, FilePlan]
) -> None:
    if plan.named_items:
        await job.env.store.write(partial(mark_newly_private, named_items=plan.named_items))
    known_paths = [
        plan.decisions[number].path
        for number, file in plan.unshown.items()
        if file.shared and (number in published or plan.decisions[number].action is Action.KEEP)
    ]
    declined = {
        plan.decisions[number].path: file.consent for number, file in plan.unshown.items() if file.is_guess
    }

    def mark_known(db: sqlite3.Connection) -> None:
        for path in known_paths:
            UNSHOWN_KNOWN.of(hash_path(path)).put(db, b"")
        for path, token in declined.items():
            ASKED_GUESS.of(hash_path(path)).put(db, token)

    if (known_paths or declined) and not read.scan.is_upload:
        await job.env.store.write(mark_known)


async def _move_items(
    job: ImportJob, folder_plan: FolderPlan, notes: list[FileNote]
) -> AsyncGenerator[Progress]:
    """Move the items of unchanged files to their new folders.

    This must happen while the database still has the files' old paths.
    """

    def select_allowed_moves(db: sqlite3.Connection) -> dict[Cid, str]:
        moves = {}
        for item, path in folder_plan.moves.items():
            state = state_of(db, item)
            try:
                job.publisher.check_folder(db, state.circle, path)
            except DomainError as error:
                notes.append(FileNote(state.text_merge.title, f"it stays in its folder: {error.message}"))
            else:
                moves[item] = path
        return moves

    moves = await job.env.store.read(select_allowed_moves)
    async for step in move_to_folders(job.env.store, job.publisher, moves):
        if isinstance(step, Progress):
            yield step
        else:
            notes.append(FileNote(step.title, f"it stays in its folder: {step.reason}"))
    if folder_plan.roots:
        await job.env.store.write(folder_plan.save_roots)


def _plan_item_marks(job: ImportJob, scan: ImportScan, numbers: Collection[int]) -> OnStored:
    """Return the step that stores an item's limit on readers, and whether it is standalone. Blocking.

    It runs in the item's own transaction, since an import that ends early is not repeated for stored files.
    """
    limits = find_limits(scan, numbers)
    named_paths = set(job.named_paths)
    # A picture or document that the user named is no attachment, unless a note embeds it.
    standalone_files = {
        number
        for number in numbers
        if scan.files[number].is_attachment
        and not scan.verdict(number).shown_by
        and scan.files[number].file.path in named_paths
    }

    def mark_item(db: sqlite3.Connection, number: int, item: Cid) -> None:
        if number in limits:
            remember_limit(db, item, limits[number])
        if number in standalone_files:
            mark_standalone(db, item)

    return mark_item


async def _update_unchanged_sources(job: ImportJob, matched: MatchedFiles, import_plan: ImportPlan) -> None:
    """Store the current properties, paths and digests of files that need no new version."""
    unchanged = import_plan.select_plans(Action.KEEP)
    properties = await job.env.store.read(
        lambda db: [draft for plan in unchanged.values() for draft in drafts_for_unchanged_file(db, plan)]
    )
    for batch in batched(properties, _PROPERTIES_PER_COMMIT):
        await job.publisher.commit(batch)
    old_and_new_paths = [
        (plan.moved_from, plan.file.path) for plan in unchanged.values() if plan.moved_from is not None
    ]
    files_with_new_details = [
        plan.file
        for plan in unchanged.values()
        if plan.source is not None and _details_of(plan.source.file) != _details_of(plan.file)
    ]

    matched_sources = [
        plan.source
        for number, plan in unchanged.items()
        if plan.source and (number in import_plan.continued or plan.file.path in matched.resumed_paths)
    ]

    def update_sources(db: sqlite3.Connection) -> None:
        put_sources(db, matched_sources)
        for old, new in old_and_new_paths:
            move_source(db, old, new)
        update_source_details(db, files_with_new_details)

    if old_and_new_paths or files_with_new_details or matched_sources:
        await job.env.store.write(update_sources)


def _missing_links_note(path: Path, error: DomainError) -> FileNote:
    return FileNote(format_path(path), joined("imported, but some links are missing", error.line()))


def _details_of(file: SourceFile) -> tuple[object, ...]:
    return file.content, file.names, file.front_matter, file.mentions, file.says_public
