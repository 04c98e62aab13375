"""Import of files and folders: repeatable, bounded in memory; bad files are reported and skipped."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Container, Iterable, Mapping, Sequence
from contextlib import aclosing, nullcontext
from dataclasses import field, replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import joined
from pkn_protocol.control.work import (
    FailedFile,
    FileNote,
    ImportRequest,
    ImportSummary,
    LeftItem,
    PlannedFile,
    Progress,
)
from pkn_protocol.file_formats import STRUCTURED_SUFFIXES, suffix_of
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.base.threads import release_free_memory, wait_for_thread
from pknd.formats.capture.files.folder import FoundFile, unreadable_file
from pknd.formats.capture.files.reading import format_path
from pknd.library.editing.filing import move_to_folders
from pknd.library.publishing.publisher import Publisher
from pknd.library.sources.canonical_paths import ZIPPED_FOLDERS, canonical_path
from pknd.library.sources.erased_words import ERASED_NOTICE
from pknd.library.sources.planning import FilePlan, plan_as_page, plan_file
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import audience_label, find_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    mark_maybe_retracted,
    move_source,
    put_sources,
    relocate_sources,
    source_at,
    update_source_details,
)
from pknd.storage.store.sources.standalone import mark_standalone
from pknd.transfer.importing.analysis_pool import AnalysisPool
from pknd.transfer.importing.batches import BatchWriter
from pknd.transfer.importing.file_selection import SelectedFiles, ignored_files, waiting_folders, walk_request
from pknd.transfer.importing.kept_back.doubted_files import DOUBTED_REASON, mark_doubted_files
from pknd.transfer.importing.kept_back.kept_back_check import KeptBackCheck
from pknd.transfer.importing.kept_back.kept_back_rows import (
    build_left_out_rows,
    folders_to_remember,
    single_files_to_remember,
)
from pknd.transfer.importing.kept_back.newly_private import (
    find_earlier_drawings,
    mark_newly_private,
    skip_named_archives,
)
from pknd.transfer.importing.matching.item_matching import keep_current_folders, match_existing_items
from pknd.transfer.importing.matching.moved_folders import match_moved_folders
from pknd.transfer.importing.matching.older_sources import migrate_sources
from pknd.transfer.importing.other_programs.converted_exports import ConvertedExports
from pknd.transfer.importing.other_programs.exports import ExportConverter, collapse_export_paths
from pknd.transfer.importing.reporting.account import build_import_report
from pknd.transfer.importing.reporting.left_behind import (
    describe_left_item,
    find_replaced_versions,
    publish_redirects,
)
from pknd.transfer.importing.reporting.missing_files import find_missing_files
from pknd.transfer.importing.reporting.sent_copies import sent_copy_notes
from pknd.transfer.importing.reporting.unmarked_notes import warn_of_unmarked_notes
from pknd.transfer.importing.reporting.withheld import (
    check_uncovered_pictures,
    narrow_audience_notes,
    withheld_file_notes,
)
from pknd.transfer.importing.round_trip.own_exports import DELETED_REASON
from pknd.transfer.importing.round_trip.team_wikis import restore_wikis
from pknd.transfer.importing.scan import ImportScan, ScannedFile, begin_scan, describe_failure
from pknd.transfer.importing.structure.folder_planning import FolderPlan, FolderPlanner
from pknd.transfer.importing.structure.ordering import apply_navigations
from pknd.transfer.importing.structure.relinking import dead_link_notes, may_lack_links, relink

_FILES_PER_READ = 128
_LARGE_IMPORT_FILES = 5000
MAX_FILES = 1_000_000
_WITHDRAWN_REASON = (
    "a page with its name and title was moved to other readers; share that one to undo the move"
)


@dataclass(slots=True)
class _ImportPlan:
    """Plan of an import: what happens to each file. Files are identified by their numbers in the scan."""

    to_write: dict[int, FilePlan] = field(default_factory=dict)
    unchanged: dict[int, FilePlan] = field(default_factory=dict)
    to_relink: list[int] = field(default_factory=list)
    """Unchanged files whose published versions may lack a link."""
    skipped: list[FileNote] = field(default_factory=list)
    left_items: dict[int, LeftItem] = field(default_factory=dict)
    """The old items that stay behind because their files get another audience."""
    old_paths: set[Path] = field(default_factory=set)
    """The earlier paths of renamed files."""
    folder_plan: FolderPlan = field(default_factory=FolderPlan)
    doubted: list[SourceFile] = field(default_factory=list)
    """Files that look new, but that the user may have retracted or kept private before."""
    continued: dict[int, FileNote] = field(default_factory=dict)
    """Unknown files that were matched to existing items, each with the name of the item's owner."""
    unconfirmed: list[FileNote] = field(default_factory=list)
    """Files that match an existing item, but become new items since the user has not confirmed the match."""

    def add(self, number: int, plan: FilePlan, *, again: bool) -> None:
        """Record a file as unchanged, skipped or to be written. Its plan replaces any earlier one."""
        self.to_write.pop(number, None)
        if plan.moved_from is not None:
            self.old_paths.add(plan.moved_from)
        if plan.is_same:
            self.unchanged[number] = plan
        elif plan.is_erased and not again:
            self.skipped.append(FileNote(format_path(plan.file.path), ERASED_NOTICE))
        else:
            self.to_write[number] = plan
            if (left_item := plan.describe_old_item()) is not None:
                self.left_items[number] = left_item

    @property
    def cautions(self) -> tuple[FileNote, ...]:
        plans = (*self.to_write.values(), *self.unchanged.values())
        return (
            *(
                FileNote(format_path(plan.file.path), ERASED_NOTICE)
                for plan in self.to_write.values()
                if plan.is_erased
            ),
            *(FileNote(format_path(plan.file.path), plan.caution) for plan in plans if plan.caution),
        )


class Importer:
    """Service that imports files, folders and other programs' exports as items."""

    def __init__(self, env: Environment, publisher: Publisher, config: ConfigFile) -> None:
        self._env = env
        self._publisher = publisher
        self._config = config
        self._write_lock = asyncio.Lock()
        self._export_converter = ExportConverter(env, publisher.check_free_bytes)

    @property
    def people(self) -> PeopleView:
        """The people and circles that can be a file's audience."""
        return self._publisher.people

    async def run(
        self,
        request: ImportRequest,
        selection: SelectedFiles | None = None,
        unreadable_paths: Mapping[Path, OSError] | None = None,
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        """Import the files of a request. Yield progress events, and the summary last.

        Other programs' exports are converted first. Then all files are read, before any item is written. The
        files in `unreadable_paths` are left for a later import.

        Only one import writes at a time, since concurrent imports could turn one file into two items.
        """
        async with (
            nullcontext() if request.dry_run else self._write_lock,
            aclosing(
                self._convert_and_import(
                    request, selection, ConvertedExports(unreadable_paths=dict(unreadable_paths or {}))
                )
            ) as steps,
        ):
            async for step in steps:
                yield step

    async def _convert_and_import(
        self, request: ImportRequest, selection: SelectedFiles | None, converted: ConvertedExports
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        for path in request.paths:
            if not Path(path).is_absolute():
                raise DomainError(ErrorCode.BAD_REQUEST, f"the path {str(path)!r} is not absolute")
        if request.audience is not None:
            request = replace(request, audience=find_audience(self._publisher.people, request.audience))
            if request.widen is None and selection is None:
                # Earlier clients ask the user themselves, and do not send the answer.
                request = replace(request, widen=True)
        request = await asyncio.to_thread(_with_canonical_paths, request)
        pool = AnalysisPool()
        summary = None
        try:
            # A followed folder is never an export: its files change one by one.
            named_paths = [
                Path(path) for path in request.paths if selection is None and not request.as_followed
            ]
            conversion_steps = self._export_converter.convert_exports(named_paths, converted, request)
            async with (
                aclosing(conversion_steps),
                aclosing(self._import_files(request, converted, pool, selection)) as steps,
            ):
                async for progress in conversion_steps:
                    yield progress
                async for step in steps:
                    if isinstance(event := converted.with_display_paths(step), ImportSummary):
                        summary = event
                    else:
                        yield event
        finally:
            try:
                await wait_for_thread(asyncio.ensure_future(asyncio.to_thread(pool.close)))
            finally:
                await wait_for_thread(
                    asyncio.ensure_future(asyncio.to_thread(converted.conversions.remove_temp_files))
                )
                await self._export_converter.clean_up(
                    converted, should_cache=request.dry_run and summary is not None
                )
        if summary is not None:
            if summary.imported + summary.unchanged >= _LARGE_IMPORT_FILES:
                await asyncio.to_thread(release_free_memory)
            yield summary

    async def _import_files(
        self,
        request: ImportRequest,
        converted: ConvertedExports,
        pool: AnalysisPool,
        selection: SelectedFiles | None,
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        await migrate_sources(self._env, keep_metadata=self._publisher.keep_metadata)
        named_paths = [Path(path) for path in request.paths]
        request = converted.redirect_request(request)
        file_walk = walk_request(request) if selection is None else selection.files
        found_files = await asyncio.to_thread(list, file_walk)
        if len(found_files) > MAX_FILES:
            raise DomainError(ErrorCode.TOO_LARGE, f"{len(found_files)} files; at most {MAX_FILES} at once")
        files = [file.path for file in found_files if file.problem is None and file.skip_reason is None]
        left_out = [file for file in found_files if file.problem is not None or file.skip_reason is not None]
        left_out += [
            unreadable_file(path, path.parent, error) for path, error in converted.unreadable_paths.items()
        ]
        del found_files
        roots = [Path(path) for path in request.paths]
        people = self._publisher.people
        if selection is None:
            check_writer(people, request.audience)
        default_audience = (
            self._config.config.default_audience if selection is None else selection.default_audience
        )
        scan = await self._env.store.read(
            lambda db: begin_scan(
                db,
                roots,
                people=people,
                request=request,
                default_audience=default_audience,
                converted=converted,
                now=self._env.now(),
            )
        )
        if selection is not None:
            scan.keeps_audience = selection.keeps_audience
            scan.renamed = selection.renamed
            scan.maybe_renamed = selection.maybe_renamed
            scan.may_have_conflicts = frozenset(selection.allowed)
        scan.is_followed = selection is not None or request.as_followed
        if not request.dry_run:
            await self._remember_left_out(left_out)
        conversions = converted.conversions
        omissions = converted.omissions
        files = await asyncio.to_thread(
            conversions.without_wiki_internals, files, set(named_paths), omissions
        )
        convertible_paths = await asyncio.to_thread(
            self._env.store.read_blocking,
            lambda db: [path for path in converted.convertible_files(files) if scan.may_convert(db, path)],
        )
        conversion_steps = conversions.convert(
            self._env, self._publisher.media, convertible_paths, omissions, wants_pages=request.pages
        )
        async with aclosing(conversion_steps):
            async for progress in conversion_steps:
                yield progress
        files += conversions.attachment_paths
        keep_metadata = request.keep_metadata or self._publisher.keep_metadata
        for offset in range(0, len(files), _FILES_PER_READ):
            chunk = files[offset : offset + _FILES_PER_READ]
            await asyncio.to_thread(
                self._env.store.read_blocking, partial(scan.read, files=self._env.store.files, paths=chunk)
            )
            if not request.dry_run:
                # Processes start while the other files are read.
                await asyncio.to_thread(pool.scale_for, scan.new_chars * len(files) // (offset + len(chunk)))
            yield Progress(offset + len(chunk), None, format_path(chunk[-1]))
        kept_back_check = KeptBackCheck(scan, request, selection)
        store = self._env.store
        all_left_out = [*left_out, *(selection.left_out if selection else ())]
        if scan.keeps_audience:
            read_parts = partial(scan.read_parts_shared_early, files=store.files, left_out=all_left_out)
            await asyncio.to_thread(store.read_blocking, read_parts)
        detect_moves = partial(
            scan.detect_moved_texts,
            files=store.files,
            known_moves=selection.moves if selection else {},
            left_out=all_left_out,
            vacated=selection.vacated if selection else (),
        )
        await asyncio.to_thread(store.read_blocking, detect_moves)
        match_folders = partial(match_moved_folders, files=store.files, scan=scan)
        former_paths = await asyncio.to_thread(store.read_blocking, match_folders)
        look_up_files = partial(
            kept_back_check.look_up_files, left_out=all_left_out, former_paths=former_paths
        )
        await asyncio.to_thread(store.read_blocking, look_up_files)
        if selection is not None:
            await asyncio.to_thread(_skip_postponed, scan, selection)
        await asyncio.to_thread(scan.add_left_out, all_left_out)
        import_plan = await asyncio.to_thread(self._plan_import, scan, request, kept_back_check)
        # Nobody reads the summary of a followed folder's own import.
        archives = [] if scan.keeps_audience else await store.read(partial(skip_named_archives, scan=scan))
        withheld = await asyncio.to_thread(withheld_file_notes, scan, people, strict=selection is None)
        picture_warnings = check_uncovered_pictures(scan, import_plan.to_write)
        writer = BatchWriter(
            self._env,
            self._publisher,
            pool,
            scan,
            import_plan.to_write,
            import_plan.folder_plan,
            keep_metadata=request.keep_metadata,
        )
        written = writer.progress
        relinked_count = 0
        started_at = self._env.now()
        replaced = await self._env.store.read(
            lambda db: find_replaced_versions(db, import_plan.to_write, people)
        )
        if request.dry_run and selection is None:
            for checked_count, (number, plan) in enumerate(import_plan.to_write.items(), 1):
                if plan.audience != PRIVATE and suffix_of(plan.file.path.name) in STRUCTURED_SUFFIXES:
                    written.notes += await asyncio.to_thread(
                        _hidden_part_warnings, scan, number, self._publisher
                    )
                    yield Progress(checked_count, len(import_plan.to_write), format_path(plan.file.path))
        if not request.dry_run:
            if kept_back_check.has_changes:
                await store.write(partial(kept_back_check.save, now=self._env.now()))
            # Store the doubts first, since they may rest on the matched items that are stored next.
            if import_plan.doubted:
                await self._env.store.write(partial(mark_maybe_retracted, files=import_plan.doubted))
            if scan.item_matcher is not None and (matched_sources := scan.item_matcher.matched_sources):
                await self._env.store.write(lambda db: put_sources(db, matched_sources))
            async for progress in self._move_items(import_plan.folder_plan):
                yield progress
            if scan.sites.addresses.has_changed:
                await self._env.store.write(scan.sites.addresses.save)
            if moved_sources := _relocated_sources(scan):
                await store.write(partial(relocate_sources, moved=moved_sources))
            await self._update_unchanged_sources(import_plan)
            async with aclosing(writer.write(named_paths)) as steps:
                async for progress in steps:
                    yield progress
            await self._mark_standalone(scan, set(named_paths), written.stored)
            files_to_relink = [] if written.is_volume_full else import_plan.to_relink
            async for step in relink(self._env, self._publisher, scan, files_to_relink):
                relinked_count += step.relinked
                written.notes += [_missing_links_note(path, error) for path, error in step.failed]
                yield Progress(step.checked, len(files_to_relink), "links")
            replaced = {} if written.is_volume_full else replaced
            redirects = [
                (import_plan.to_write[number], old_version)
                for number, old_version in replaced.items()
                if number in written.stored
            ]
            async for progress in publish_redirects(self._env.store, self._publisher, redirects):
                yield progress
            outline_roots = (
                []
                if written.is_volume_full
                else [*named_paths, *(ZIPPED_FOLDERS if converted.exports else ())]
            )
            makes_folders = request.pages and not import_plan.folder_plan.without_folder_names
            navigation_steps = apply_navigations(
                self._env,
                self._publisher,
                scan,
                outline_roots,
                started_at,
                makes_folders=makes_folders,
                batch_id=writer.batch_id,
            )
            wiki_restoration = restore_wikis(self._env, self._publisher, converted, writer.batch_id)
            for phase in (navigation_steps, wiki_restoration) if outline_roots else ():
                async with aclosing(phase):
                    async for event in phase:
                        if isinstance(event, Progress):
                            yield event
                        else:
                            written.notes.append(event)
        missing_files, empty_folder_notes = await asyncio.to_thread(
            find_missing_files,
            self._env,
            converted.without_exports(roots) if selection is None else (),
            [*files, *(file.path for file in left_out)],
            import_plan.old_paths.union(scan.moves.values()),
        )
        gone_items = {file.path: parse_cid(file.id) for file in missing_files}
        imported = {
            number: plan
            for number, plan in import_plan.to_write.items()
            if number in written.stored or request.dry_run
        }
        left_items = {number: left for number, left in import_plan.left_items.items() if number in imported}
        if not request.dry_run:
            drawings = await asyncio.to_thread(find_earlier_drawings, scan, left_items, all_left_out)
            if archives or drawings:
                await store.write(lambda db: mark_newly_private(db, archives, drawings))
        shared_files = [scan.path(number) for number, plan in imported.items() if plan.audience != PRIVATE]
        unmarked_warnings = await asyncio.to_thread(
            warn_of_unmarked_notes, () if scan.keeps_audience else shared_files
        )
        yield ImportSummary(
            len(imported),
            len(import_plan.unchanged),
            (*_describe_walk_failures(left_out), *scan.failed, *written.failed.values()),
            dict(Counter(audience_label(people, plan.audience) for plan in imported.values())),
            request.dry_run,
            tuple(import_plan.skipped),
            (
                *_scan_notices(scan, imported),
                *withheld,
                *scan.notes,
                *kept_back_check.shared_by_script,
                *narrow_audience_notes(scan, {**import_plan.unchanged, **imported}, people),
                *(note for note in written.notes if not _repeats_page_warning(note, picture_warnings)),
                *empty_folder_notes,
                *await self._env.store.read(lambda db: sent_copy_notes(db, people, gone_items)),
                *import_plan.folder_plan.notes,
                *await self._env.store.read(lambda db: list(dead_link_notes(db, people, scan, imported))),
            ),
            tuple(
                describe_left_item(left_item, people, moves=number in replaced)
                for number, left_item in left_items.items()
            ),
            relinked_count,
            tuple(missing_files),
            _describe_planned_files(imported, people) if request.dry_run else (),
            folders=tuple(sorted(import_plan.folder_plan.shared_folders)),
            moved=len(import_plan.folder_plan.moves),
            unasked=tuple(import_plan.folder_plan.awaiting_consent),
            doubled=tuple(import_plan.folder_plan.name_clashes),
            ignored=ignored_files(left_out),
            withheld=tuple(note.path for note in withheld),
            with_place=0 if keep_metadata else _count_shared_geotagged_files(scan, imported),
            continued=tuple(import_plan.continued.values()),
            unconfirmed=tuple(import_plan.unconfirmed),
            cautions=(*unmarked_warnings, *picture_warnings, *import_plan.cautions),
            account=await self._env.store.read(
                lambda db: build_import_report(db, scan, import_plan.unchanged | imported, people)
            ),
            kept_back=(*kept_back_check.kept_back, *waiting_folders(left_out)),
        )

    async def _remember_left_out(self, left_out: Sequence[FoundFile]) -> None:
        """Remember the files and folders that are left out, before anything is published."""
        store = self._env.store
        rows = await asyncio.to_thread(
            lambda: build_left_out_rows(
                store, [*single_files_to_remember(left_out), *folders_to_remember(left_out)]
            )
        )
        if rows:
            await store.write(partial(rows.save, now=self._env.now()))

    def _plan_import(
        self, scan: ImportScan, request: ImportRequest, kept_back_check: KeptBackCheck
    ) -> _ImportPlan:
        """Plan all files that were read; blocking."""
        import_plan = _ImportPlan()
        people = self.people
        self._env.store.read_blocking(partial(scan.add_published, files=self._env.store.files))
        if not request.again:
            import_plan.doubted = self._env.store.read_blocking(
                partial(mark_doubted_files, scan=scan, me=self.people.me)
            )
        self._env.store.read_blocking(kept_back_check.check_notes)
        scan.resolve_links()
        self._env.store.read_blocking(kept_back_check.check_attachments)

        def plan_and_add(db: sqlite3.Connection, scanned: ScannedFile) -> FilePlan:
            keep_metadata = request.keep_metadata and scan.path(scanned.number) == scanned.file.path
            plan = plan_file(
                db,
                self._env.store.files,
                scanned.file,
                scanned.rules,
                scanned.source,
                scanned.stored_source,
                people,
                keep_metadata=keep_metadata,
            )
            if scanned.export_match and scanned.source and scanned.source.digest == scanned.file.digest:
                plan = replace(plan, is_same=True, is_fixed=True)
            elif scanned.export_match:
                preconditions = plan.preconditions + scanned.export_match.preconditions
                is_erased = plan.is_erased and not scanned.export_match.preconditions
                plan = replace(
                    plan,
                    preconditions=preconditions,
                    is_erased=is_erased,
                    is_exported=True,
                    lacks_hidden_comments=not scanned.is_own_export,
                )
            # A followed folder does not turn an existing note into a page, since the user may have closed it
            # to edits.
            elif request.pages and not (scan.keeps_audience and plan.current_id is not None):
                plan = plan_as_page(db, plan)
            if scanned.file.path in scan.moves:
                plan = replace(plan, is_relocated=True)
            import_plan.add(scanned.number, plan, again=request.again)
            if plan.current_id is None and scanned.number in import_plan.to_write:
                # Links to the file mean the item that it becomes now.
                scan.items.pop(scanned.number, None)
            return plan

        def plan_all(db: sqlite3.Connection) -> None:
            for scanned in scan.files.values():
                if scanned.export_match and scanned.export_match.skip_reason:
                    import_plan.skipped.append(
                        FileNote(format_path(scanned.file.path), scanned.export_match.skip_reason)
                    )
                elif scanned.is_retracted or scanned.is_doubted:
                    reason = DELETED_REASON if scanned.is_retracted else DOUBTED_REASON
                    reason = _WITHDRAWN_REASON if scanned.is_withdrawn else reason
                    import_plan.skipped.append(FileNote(format_path(scanned.file.path), reason))
                elif not scanned.is_kept_back:
                    plan_and_add(db, scanned)
            # A file finds its item by the folder that it would get as a new one.
            folder_planner = FolderPlanner(db, scan, request, people, self._env.now())
            import_plan.folder_plan = folder_planner.plan(
                {
                    number: plan
                    for number, plan in (import_plan.to_write | import_plan.unchanged).items()
                    if not scan.files[number].export_match
                }
            )
            matches = match_existing_items(
                db,
                scan,
                import_plan.to_write,
                import_plan.folder_plan,
                people,
                confirmed=request.continues,
                again=request.again,
            )
            blocked_file_notes = {
                number: FileNote(format_path(import_plan.to_write.pop(number).file.path), block_reason)
                for number, block_reason in sorted(matches.blocked.items())
            }
            import_plan.skipped += blocked_file_notes.values()
            matched_item_notes = {
                number: note
                for number, note in matches.matched.items()
                if plan_and_add(db, scan.files[number]).current_id
            }
            keep_current_folders(import_plan.folder_plan, matched_item_notes | blocked_file_notes)
            import_plan.continued = {
                number: note
                for number, note in matched_item_notes.items()
                if number in import_plan.to_write or number in import_plan.unchanged
            }
            import_plan.unconfirmed = matches.unconfirmed
            import_plan.to_relink = [
                number
                for number, plan in import_plan.unchanged.items()
                if may_lack_links(db, scan, number, plan, people.me)
            ]

        self._env.store.read_blocking(plan_all)
        return import_plan

    async def _move_items(self, folder_plan: FolderPlan) -> AsyncGenerator[Progress, None]:
        """Move the items of unchanged files to their new folders.

        This must happen while the database still has the files' old paths.
        """
        async for step in move_to_folders(self._env.store, self._publisher, folder_plan.moves):
            if isinstance(step, Progress):
                yield step
            else:
                folder_plan.notes.append(FileNote(step.title, f"it stays in its folder: {step.reason}"))
        if folder_plan.roots:
            await self._env.store.write(folder_plan.save_roots)

    async def _mark_standalone(
        self, scan: ImportScan, named_paths: Container[Path], stored: Iterable[int]
    ) -> None:
        """Mark the pictures and documents that the user named explicitly as standalone, not attachments.

        Files that a note embeds are not marked.
        """
        files = (scan.files[number] for number in stored)
        paths = [
            scanned.file.path
            for scanned in files
            if scanned.is_attachment
            and not scanned.rules.embedding_audiences
            and scanned.file.path in named_paths
        ]

        def mark_items(db: sqlite3.Connection) -> None:
            for path in paths:
                if (source := source_at(db, path)) is not None:
                    mark_standalone(db, source.item)

        if paths:
            await self._env.store.write(mark_items)

    async def _update_unchanged_sources(self, import_plan: _ImportPlan) -> None:
        """Store the current paths and digests of unchanged files."""
        old_and_new_paths = [
            (plan.moved_from, plan.file.path)
            for plan in import_plan.unchanged.values()
            if plan.moved_from is not None
        ]
        files_with_new_details = [
            plan.file
            for plan in import_plan.unchanged.values()
            if plan.source is not None
            and (plan.source.file.content, plan.source.file.names) != (plan.file.content, plan.file.names)
        ]

        matched_sources = [
            plan.source
            for number, plan in import_plan.unchanged.items()
            if number in import_plan.continued and plan.source
        ]

        def update_sources(db: sqlite3.Connection) -> None:
            put_sources(db, matched_sources)
            for old, new in old_and_new_paths:
                move_source(db, old, new)
            update_source_details(db, files_with_new_details)

        if old_and_new_paths or files_with_new_details or matched_sources:
            await self._env.store.write(update_sources)


def _skip_postponed(scan: ImportScan, selection: SelectedFiles) -> None:
    postponed_paths = selection.postponed_paths()
    for number, scanned in list(scan.files.items()):
        if str(scanned.file.path) in postponed_paths:
            scan.postpone(number)


def _relocated_sources(scan: ImportScan) -> list[tuple[Source, Path]]:
    """List the texts that have moved to another file, as pairs of stored `Source` and new path."""
    moved_files = (file for file in scan.files.values() if file.file.path in scan.moves) if scan.moves else ()
    relocated = [(file.source, file.file.path) for file in moved_files if file.source is not None]
    # An item leaves its path only when the file that has taken this path is dealt with.
    paths = {file.file.path for file in scan.files.values()} if scan.moved_to_ignored else set()
    return relocated + [(source, path) for source, path in scan.moved_to_ignored if source.path in paths]


def _with_canonical_paths(request: ImportRequest) -> ImportRequest:
    """Make the paths of a request canonical, and replace an export's entries by their folder."""
    paths = dict.fromkeys(
        map(str, collapse_export_paths([canonical_path(Path(path)) for path in request.paths]))
    )
    forced_paths = tuple(str(canonical_path(Path(path))) for path in request.also)
    return replace(request, paths=tuple(paths), also=forced_paths)


def _repeats_page_warning(note: FileNote, cautions: Sequence[FileNote]) -> bool:
    """Tell whether a warning about a page's attached original document repeats a warning about the page."""
    return any(
        note.note == caution.note and Path(note.path).name == Path(caution.path).name for caution in cautions
    )


def _describe_walk_failures(found_files: Sequence[FoundFile]) -> list[FailedFile]:
    return [describe_failure(file.path, file.problem) for file in found_files if file.problem is not None]


def _scan_notices(scan: ImportScan, plans: dict[int, FilePlan]) -> list[FileNote]:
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


def _count_shared_geotagged_files(scan: ImportScan, plans: dict[int, FilePlan]) -> int:
    """Count the shared pictures and videos that may reveal where they were taken."""
    return sum(scan.files[number].has_location and plan.audience != PRIVATE for number, plan in plans.items())


def _describe_planned_files(plans: dict[int, FilePlan], people: PeopleView) -> tuple[PlannedFile, ...]:
    return tuple(
        PlannedFile(format_path(plan.file.path), audience_label(people, plan.audience), plan.reason)
        for plan in plans.values()
    )


def _missing_links_note(path: Path, error: DomainError) -> FileNote:
    return FileNote(format_path(path), joined("imported, but some links are missing", error.line()))
