"""Import of files and folders: repeatable, bounded in memory; bad files are reported and skipped."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing, nullcontext
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import (
    ImportRequest,
    ImportSummary,
    Progress,
)
from pknd.base.errors import DomainError
from pknd.base.threads import release_free_memory, wait_for_thread
from pknd.library.publishing.publisher import Publisher
from pknd.library.sources.canonical_paths import canonical_path
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.view import PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.transfer.importing.analysis_pool import AnalysisPool
from pknd.transfer.importing.file_selection import SelectedFiles
from pknd.transfer.importing.job import ImportJob
from pknd.transfer.importing.matching.older_sources import migrate_sources
from pknd.transfer.importing.other_programs.converted_exports import ConvertedExports
from pknd.transfer.importing.other_programs.exports import ExportConverter, collapse_export_paths
from pknd.transfer.importing.stages.apply import apply_plan, remember_left_out
from pknd.transfer.importing.stages.decide import decide
from pknd.transfer.importing.stages.match import match_files
from pknd.transfer.importing.stages.read import find_files, read_files
from pknd.transfer.importing.stages.report import preview, report

_LARGE_IMPORT_FILES = 5000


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
                aclosing(self._run_stages(request, converted, pool, selection)) as steps,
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

    async def _run_stages(
        self,
        request: ImportRequest,
        converted: ConvertedExports,
        pool: AnalysisPool,
        selection: SelectedFiles | None,
    ) -> AsyncGenerator[Progress | ImportSummary, None]:
        """Read, match, decide, apply and report. A dry run previews the plan, and applies nothing."""
        await migrate_sources(self._env, keep_metadata=self._publisher.keep_metadata)
        job = self._make_job(request, converted, selection)
        found = await asyncio.to_thread(find_files, job)
        if not request.dry_run:
            await remember_left_out(job, found.left_out)
        async with aclosing(read_files(job, found, None if request.dry_run else pool)) as reading:
            while isinstance(read := await anext(reading), Progress):
                yield read
        matched = await match_files(job, read)
        plan = await asyncio.to_thread(decide, job, read, matched)
        writing = preview(job, read, plan) if request.dry_run else apply_plan(job, read, matched, plan, pool)
        async with aclosing(writing):
            while isinstance(applied := await anext(writing), Progress):
                yield applied
        yield await asyncio.to_thread(report, job, read, matched, plan, applied)

    def _make_job(
        self, request: ImportRequest, converted: ConvertedExports, selection: SelectedFiles | None
    ) -> ImportJob:
        if selection is None:
            check_writer(self.people, request.audience)
        return ImportJob(
            self._env,
            self._publisher,
            self.people,
            converted.redirect_request(request),
            [Path(path) for path in request.paths],
            converted,
            self._config.config.default_audience if selection is None else selection.default_audience,
            selection,
        )


def _with_canonical_paths(request: ImportRequest) -> ImportRequest:
    """Make the paths of a request canonical, and replace an export's entries by their folder."""
    paths = dict.fromkeys(
        map(str, collapse_export_paths([canonical_path(Path(path)) for path in request.paths]))
    )
    forced_paths = tuple(str(canonical_path(Path(path))) for path in request.also)
    return replace(request, paths=tuple(paths), also=forced_paths)
