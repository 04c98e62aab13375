"""The long works of the control API."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.feeds import AddFeedRequest
from pkn_protocol.control.work import (
    FoundExport,
    ImportedBundle,
    ImportRequest,
    ImportSummary,
    Progress,
    VerifyRequest,
    VerifySummary,
)
from pknd.formats.capture.exports.formats import is_feed_list
from pknd.library.contents.verifier import Verifier
from pknd.library.sources.canonical_paths import canonical_path
from pknd.storage.environment import Environment
from pknd.transfer.exporting.bundle_in import BundleImport, is_bundle
from pknd.transfer.feeds.service import FeedService
from pknd.transfer.importing.import_files import Importer
from pknd.transfer.importing.left_behind import tell_too_wide
from pknd.transfer.importing.uploaded import UploadFolders


class LongWork:
    def __init__(
        self,
        env: Environment,
        importer: Importer,
        verifier: Verifier,
        feeds: FeedService,
        bundles: BundleImport,
        uploads: UploadFolders,
    ) -> None:
        self.uploads = uploads
        self._env = env
        self._feeds = feeds
        self._bundles = bundles
        self._importer = importer
        self._verifier = verifier

    async def import_paths(self, request: ImportRequest) -> AsyncGenerator[Progress | ImportSummary, None]:
        """Import bundles, then files and folders. Lists of feeds (OPML) are followed, not kept as files."""
        unread: dict[Path, OSError] = {}
        found = await asyncio.to_thread(_select, request.paths, is_bundle, unread)
        done: list[ImportedBundle] = []
        for path in found:
            if request.dry_run:
                done.append(ImportedBundle(path, "", 0, 0, 0, {}))
                continue
            async with aclosing(self._bundles.run(Path(path))) as parts:
                async for part in parts:
                    if isinstance(part, Progress):
                        yield part
                    else:
                        done.append(part)
        request = replace(request, paths=tuple(path for path in request.paths if path not in found))
        if not request.paths:
            yield ImportSummary(0, 0, (), {}, request.dry_run, bundles=tuple(done))
            return
        lists = await asyncio.to_thread(_select, request.paths, is_feed_list, unread)
        request = replace(request, paths=tuple(path for path in request.paths if path not in lists))
        async with aclosing(self._importer.run(request, unread=unread)) as steps:
            async for step in steps:
                if isinstance(step, ImportSummary):
                    told = await tell_too_wide(self._env.store, step, request.paths, self._importer.people)
                    summary = await self._with_feeds(told, lists)
                    yield replace(summary, bundles=tuple(done))
                else:
                    yield step

    async def _with_feeds(self, summary: ImportSummary, lists: Sequence[str]) -> ImportSummary:
        for path in lists:
            number = await self._feeds.count_new(Path(path))
            if not summary.dry_run:
                await self._feeds.add(AddFeedRequest(path=path))
            found = FoundExport(path, "List of feeds", "new feed", number)
            summary = replace(summary, feeds=summary.feeds + number, exports=(*summary.exports, found))
        return summary

    def verify(self, request: VerifyRequest) -> AsyncGenerator[Progress | VerifySummary, None]:
        return self._verifier.run(request)


def _select(paths: Sequence[str], test: Callable[[Path], bool], unread: dict[Path, OSError]) -> list[str]:
    """Select the files that pass a test, and note those that it cannot read; blocking."""
    found = []
    for name in dict.fromkeys(paths):
        try:
            if Path(name).is_file() and test(Path(name)):
                found.append(name)
        except OSError as error:
            unread[canonical_path(Path(name))] = error
    return found
