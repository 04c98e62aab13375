"""Long-running operations of the control API: import and verification."""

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
from pknd.exporting.bundle_in import BundleImport, is_bundle
from pknd.feeds.service import FeedService
from pknd.formats.capture.exports.formats import is_feed_list
from pknd.importing.import_files import Importer
from pknd.importing.reporting.left_behind import report_overshared_items
from pknd.importing.uploaded import UploadFolders
from pknd.items.contents.verifier import Verifier
from pknd.storage.environment import Environment
from pknd.storage.store.sources.canonical_paths import canonical_path


class LongOperations:
    """Runner of imports and verifications, which yield progress and then a summary."""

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
        self._feed_service = feeds
        self._bundle_importer = bundles
        self._importer = importer
        self._verifier = verifier

    async def import_paths(self, request: ImportRequest) -> AsyncGenerator[Progress | ImportSummary]:
        """Import the named paths: first bundles (files of signed records), then other files and folders.

        An OPML file is not stored as a file. Instead, the feeds that it lists are followed.
        """
        read_error_by_path: dict[Path, OSError] = {}
        bundle_paths = await asyncio.to_thread(_select_files, request.paths, is_bundle, read_error_by_path)
        imported_bundles: list[ImportedBundle] = []
        for path in bundle_paths:
            if request.dry_run:
                imported_bundles.append(ImportedBundle(path, "", 0, 0, 0, {}))
                continue
            async with aclosing(self._bundle_importer.run(Path(path))) as parts:
                async for part in parts:
                    if isinstance(part, Progress):
                        yield part
                    else:
                        imported_bundles.append(part)
        request = replace(request, paths=tuple(path for path in request.paths if path not in bundle_paths))
        if not request.paths:
            yield ImportSummary(0, 0, (), {}, request.dry_run, bundles=tuple(imported_bundles))
            return
        feed_lists = await asyncio.to_thread(_select_files, request.paths, is_feed_list, read_error_by_path)
        request = replace(request, paths=tuple(path for path in request.paths if path not in feed_lists))
        async with aclosing(self._importer.run(request, unreadable_paths=read_error_by_path)) as steps:
            async for step in steps:
                if isinstance(step, ImportSummary):
                    completed_summary = await report_overshared_items(
                        self._env.store, step, request.paths, self._importer.people
                    )
                    summary = await self._follow_feed_lists(completed_summary, feed_lists)
                    yield replace(summary, bundles=tuple(imported_bundles))
                else:
                    yield step

    async def _follow_feed_lists(self, summary: ImportSummary, feed_lists: Sequence[str]) -> ImportSummary:
        """Follow the feeds in these OPML files, unless it is a dry run, and add them to the summary."""
        for path in feed_lists:
            new_feeds = await self._feed_service.count_new(Path(path))
            if not summary.dry_run:
                await self._feed_service.add(AddFeedRequest(path=path))
            found_export = FoundExport(path, "List of feeds", "new feed", new_feeds)
            summary = replace(
                summary, feeds=summary.feeds + new_feeds, exports=(*summary.exports, found_export)
            )
        return summary

    def verify(self, request: VerifyRequest) -> AsyncGenerator[Progress | VerifySummary]:
        return self._verifier.run(request)


def _select_files(
    paths: Sequence[str], predicate: Callable[[Path], bool], unread: dict[Path, OSError]
) -> list[str]:
    """Select the files that satisfy `predicate`, and add unreadable ones to `unread`. Blocking."""
    selected_names = []
    for name in dict.fromkeys(paths):
        try:
            if Path(name).is_file() and predicate(Path(name)):
                selected_names.append(name)
        except OSError as error:
            unread[canonical_path(Path(name))] = error
    return selected_names
