"""Import of files and folders: repeatable, bounded in memory; bad files are reported and skipped."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Container, Mapping, Sequence
from contextlib import aclosing, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import (
    ImportRequest,
    ImportSummary,
    Progress,
)
from pkn_protocol.records.reader_sets import is_reader_set
from pknd.base.errors import DomainError
from pknd.base.threads import release_free_memory, wait_for_thread
from pknd.importing.document_facts import DocumentFacts
from pknd.importing.file_selection import SelectedFiles
from pknd.importing.job import ImportJob
from pknd.importing.other_programs.converted_exports import ConvertedExports
from pknd.importing.other_programs.exports import ExportConverter, collapse_export_paths
from pknd.importing.plan_cache import PlanCache, PlanCacheKeeper
from pknd.importing.pruning import Pruner, split_by_writers
from pknd.importing.stages.apply import apply_plan, remember_left_out, remember_stamps
from pknd.importing.stages.decide import Action, FileDecision, ImportPlan, decide
from pknd.importing.stages.match import MatchedFiles, match_files
from pknd.importing.stages.prepare import prepare_import
from pknd.importing.stages.prune import plan_gone_files, prune
from pknd.importing.stages.read import ReadFiles, find_files, read_documents, read_files
from pknd.importing.stages.report import preview, report
from pknd.items.publishing.consent import current_consent
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.typed_folders import find_folder, is_new_folder, shown_tree
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_sets import ensure_set_stored
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.sources.canonical_paths import canonical_path

_LARGE_IMPORT_FILES = 5000


class _Planned(NamedTuple):
    """The results of the first three stages."""

    read: ReadFiles
    matched: MatchedFiles
    plan: ImportPlan


class Importer:
    """Service that imports files, folders and other programs' exports as items."""

    def __init__(self, env: Environment, publisher: Publisher, config: ConfigFile, pruner: Pruner) -> None:
        self.pruner = pruner
        self._env = env
        self._publisher = publisher
        self._config = config
        self.write_lock = asyncio.Lock()
        """Held while an import writes, and while a folder gets other readers."""
        self._export_converter = ExportConverter(env, publisher.check_free_bytes)
        self._caches = PlanCacheKeeper(lambda: PlanCache(DocumentFacts(publisher.media, env.store.files)))

    @property
    def people(self) -> PeopleView:
        """The people and circles that can be a file's audience."""
        return self._publisher.people

    async def run(
        self,
        request: ImportRequest,
        selection: SelectedFiles | None = None,
        unreadable_paths: Mapping[Path, OSError] | None = None,
    ) -> AsyncGenerator[Progress | ImportSummary]:
        """Import the files of a request. Yield progress events, and the summary last.

        Other programs' exports are converted first. Then all files are read, before any item is written. The
        files in `unreadable_paths` are left for a later import.

        Only one import writes at a time, since concurrent imports could turn one file into two items.
        """
        async with nullcontext() if request.dry_run else self.write_lock:
            # A run that takes items out of the trash ends there. They may have new ids, so it begins again.
            for has_restored in (False, True):
                converted = ConvertedExports(unreadable_paths=dict(unreadable_paths or {}))
                async with aclosing(
                    self._convert_and_import(request, selection, converted, has_restored)
                ) as steps:
                    async for step in steps:
                        yield step
                        if isinstance(step, ImportSummary):
                            return

    async def decide_widening(
        self, roots: Sequence[Path], audience: str, unmoved_paths: Container[Path]
    ) -> AsyncGenerator[Progress | Sequence[FileDecision]]:
        """Decide on the files of `roots` as an import for `audience` would. Yield the decisions last."""
        paths = tuple(map(str, roots))
        request = ImportRequest(paths, audience, dry_run=True, widen=True, unshown=())
        async with self._caches.lend(roots, is_plan=True) as cache:
            job = replace(
                self._make_job(request, ConvertedExports(), cache, None), unmoved_paths=unmoved_paths
            )
            try:
                async with aclosing(self._plan(job)) as planning:
                    while isinstance(planned := await anext(planning), Progress):
                        yield planned
            finally:
                removal = asyncio.to_thread(job.converted.conversions.remove_temp_files)
                await wait_for_thread(asyncio.ensure_future(removal))
        yield list(planned.plan.decisions.values())

    async def close(self) -> None:
        await self._caches.close()

    async def _convert_and_import(
        self,
        request: ImportRequest,
        selection: SelectedFiles | None,
        converted: ConvertedExports,
        has_restored: bool,
    ) -> AsyncGenerator[Progress | ImportSummary]:
        for path in request.paths:
            if not Path(path).is_absolute():
                raise DomainError(ErrorCode.BAD_REQUEST, f"the path {str(path)!r} is not absolute")
        if request.audience is not None:
            request = replace(request, audience=find_audience(self._publisher.people, request.audience))
        if request.choice is not None:
            request = replace(request, choice=find_audience(self.people, request.choice))
        for audience in () if request.dry_run else filter(is_reader_set, (request.audience, request.choice)):
            await self._env.store.write(partial(ensure_set_stored, view=self.people, audience=audience))
        request = await asyncio.to_thread(_with_canonical_paths, request)
        summary = None
        try:
            # A followed folder is never an export: its files change one by one.
            named_paths = [
                Path(path) for path in request.paths if selection is None and not request.as_followed
            ]
            conversion_steps = self._export_converter.convert_exports(named_paths, converted, request)
            async with (
                self._caches.lend(map(Path, request.paths), is_plan=request.dry_run) as cache,
                aclosing(conversion_steps),
                aclosing(self._run_stages(request, converted, cache, selection, has_restored)) as steps,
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
                await wait_for_thread(
                    asyncio.ensure_future(asyncio.to_thread(converted.conversions.remove_temp_files))
                )
            finally:
                await self._export_converter.clean_up(
                    converted, should_cache=request.dry_run and summary is not None
                )
        if summary is not None:
            if summary.imported + summary.unchanged >= _LARGE_IMPORT_FILES:
                await asyncio.to_thread(release_free_memory)
            yield summary

    async def _run_stages(
        self,
        request: ImportRequest,
        converted: ConvertedExports,
        cache: PlanCache,
        selection: SelectedFiles | None,
        has_restored: bool,
    ) -> AsyncGenerator[Progress | ImportSummary]:
        """Read, match, decide, apply and report. A dry run previews the plan, and applies nothing."""
        job = replace(self._make_job(request, converted, cache, selection), has_restored=has_restored)
        async with aclosing(self._plan(job)) as planning:
            while isinstance(planned := await anext(planning), Progress):
                yield planned
        read, matched, plan = planned
        kept = plan.select_plans(Action.KEEP)
        if request.dry_run:
            plans = kept | plan.select_plans(Action.PUBLISH)
            pruned = await job.read_store(
                lambda db: (
                    split_by_writers(db, job.people, plan.marked_uploads)
                    if read.scan.is_upload
                    else plan_gone_files(db, job, read.scan, matched, plans)
                )
            )
            summary = await asyncio.to_thread(
                lambda: report(job, read, plan, preview(job, read, plan), pruned, matched.ignored)
            )
            await asyncio.to_thread(prepare_import, job, read.scan, plan)
            audience = read.scan.requested_audience or read.scan.default_audience
            yield replace(summary, new_folder=await job.read_store(partial(_find_new_folder, job, audience)))
            return
        if (plan.returning or plan.unmarked) and not has_restored:
            await self.pruner.reinstate(plan.unmarked)
            await self.pruner.restore(plan.returning)
            return
        async with aclosing(apply_plan(job, read, matched, plan)) as writing:
            while isinstance(applied := await anext(writing), Progress):
                yield applied
        if read.scan.is_upload:
            # The user has confirmed a plan that names these items, however many they are.
            pruned = await self.pruner.trash_own(plan.marked_uploads)
        else:
            pruned = await prune(job, read.scan, matched, {**kept, **applied.published}, self.pruner)
        summary = await asyncio.to_thread(report, job, read, plan, applied, pruned, matched.ignored)
        await remember_stamps(job, read, plan, applied, summary)
        yield summary

    async def _plan(self, job: ImportJob) -> AsyncGenerator[Progress | _Planned]:
        found = await asyncio.to_thread(find_files, job)
        if not job.request.dry_run:
            await remember_left_out(job, found.left_out)
        async with aclosing(read_files(job, found)) as reading:
            while isinstance(read := await anext(reading), Progress):
                yield read
        matched = await match_files(job, read)
        async with aclosing(read_documents(job, read.scan)) as steps:
            async for progress in steps:
                yield progress
        yield _Planned(read, matched, await asyncio.to_thread(decide, job, read, matched))

    def _make_job(
        self,
        request: ImportRequest,
        converted: ConvertedExports,
        cache: PlanCache,
        selection: SelectedFiles | None,
    ) -> ImportJob:
        if selection is None:
            check_writer(self.people, request.audience or request.choice)
        is_automatic = selection is not None and selection.keeps_audience
        return ImportJob(
            self._env,
            self._publisher,
            self.people,
            converted.redirect_request(request),
            [Path(path) for path in request.paths],
            converted,
            self._config.config.default_audience if selection is None else selection.default_audience,
            cache,
            selection,
            allows_secrets=current_consent().covers_all,
            reads_as_prose=current_consent().reads_as_prose,
            has_own_default=is_automatic or self._config.is_set("default_audience"),
        )


def _with_canonical_paths(request: ImportRequest) -> ImportRequest:
    """Make the paths of a request canonical, and replace an export's entries by their folder."""
    paths = dict.fromkeys(
        map(str, collapse_export_paths([canonical_path(Path(path)) for path in request.paths]))
    )
    forced_paths = tuple(str(canonical_path(Path(path))) for path in request.also)
    return replace(request, paths=tuple(paths), also=forced_paths)


def _find_new_folder(job: ImportJob, audience: str, db: sqlite3.Connection) -> str | None:
    if job.request.folder is None:
        return None
    tree = shown_tree(db, job.people, audience)
    return path if is_new_folder(tree, path := find_folder(tree, job.request.folder)) else None
