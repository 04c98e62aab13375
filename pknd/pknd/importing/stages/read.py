"""First stage of an import: finding the files, and reading their fields, audiences and links.

All files are read before anything is written, for two reasons. Links can be resolved only once the names of
all files are known. And a picture gets the readers of the notes that embed it.
"""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import (
    Progress,
)
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.folder import FoundFile, unreadable_file
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.importing.file_scanner import FileScanner
from pknd.importing.file_selection import walk_request
from pknd.importing.job import ImportJob
from pknd.importing.scan import ImportScan, ScannedFile, begin_scan
from pknd.importing.unread_files import UnreadFiles
from pknd.importing.uploaded_documents import choose_documents
from pknd.items.publishing.drafts import analysis_input_of
from pknd.items.sources.converted_files import find_renamed_pages
from pknd.items.sources.files import is_emptied
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.sources.canonical_paths import ZIPPED_FOLDERS
from pknd.storage.store.sources.source_files import has_sources

_FILES_PER_READ = 64
_FILES_OF_FIRST_READ = 24
"""The analysis can begin only after these."""
MAX_FILES = 1_000_000


@value_class
class FoundFiles:
    """The files that an import reads, and the files and folders that it leaves out."""

    paths: Sequence[Path]
    left_out: Sequence[FoundFile]


@value_class
class ReadFiles:
    """Result of reading all files."""

    found: FoundFiles
    scan: ImportScan
    scanner: FileScanner
    unread: UnreadFiles
    left_out: Sequence[FoundFile]
    """All that is left out, including what the scan of a followed folder has left out."""
    emptied: Sequence[Path]
    """The files that count as deleted, and so were not read."""


def find_files(job: ImportJob) -> FoundFiles:
    """Walk the folders of an import. Blocking."""
    found_files = list(
        walk_request(job.request, allows_secrets=job.allows_secrets)
        if job.selection is None
        else job.selection.files
    )
    if len(found_files) > MAX_FILES:
        raise DomainError(ErrorCode.TOO_LARGE, f"{len(found_files)} files; at most {MAX_FILES} at once")
    paths = [file.path for file in found_files if file.problem is None and file.skip_reason is None]
    left_out = [file for file in found_files if file.problem is not None or file.skip_reason is not None]
    left_out += [
        unreadable_file(path, path.parent, error) for path, error in job.converted.unreadable_paths.items()
    ]
    return FoundFiles(paths, left_out)


async def read_files(job: ImportJob, found: FoundFiles) -> AsyncGenerator[Progress | ReadFiles]:
    """Read the files that need it. Yield progress, and the result last. Their analysis begins meanwhile."""
    block_files = job.env.store.files
    converted = job.converted
    conversions = converted.conversions
    scan, scanner = await job.env.store.read(partial(_begin, job=job))
    paths = await asyncio.to_thread(
        conversions.without_wiki_internals, found.paths, set(job.named_paths), converted.omissions
    )
    if job.request.pages:
        await asyncio.to_thread(conversions.name_unconverted, paths, converted.omissions)
    convertible_paths = await job.read_store(
        lambda db: [path for path in converted.convertible_files(paths) if scan.may_convert(db, path)]
    )
    chosen = await job.read_store(lambda db: choose_documents(db, job, paths))
    page_paths = {*convertible_paths}
    if not job.request.pages:
        page_paths = await job.read_store(lambda db: {*find_renamed_pages(db, {*convertible_paths})})
    conversion_steps = conversions.convert(
        job.env,
        job.publisher.media,
        job.cache.texts,
        convertible_paths,
        converted.omissions,
        wants_page=lambda path: chosen.get(path, path in page_paths),
    )
    async with aclosing(conversion_steps):
        async for progress in conversion_steps:
            yield progress
    paths += conversions.attachment_paths
    left_out = [*found.left_out, *(job.selection.left_out if job.selection else ())]
    unread = await job.read_store(lambda db: UnreadFiles(db, job, scan, paths))
    pending_paths = [path for path in paths if path not in scan.unread]
    emptied = await job.read_store(partial(_find_emptied, scan=scan, paths=pending_paths))
    pending_paths = [path for path in pending_paths if path not in emptied]
    read_count = 0
    while pending_paths := pending_paths or await job.read_store(
        lambda db: unread.take_dependents(db, left_out)
    ):
        chunk = pending_paths[: _FILES_PER_READ if read_count else _FILES_OF_FIRST_READ]
        del pending_paths[: len(chunk)]
        read_count += len(chunk)
        await job.read_store(partial(scanner.read, files=block_files, paths=chunk))
        if not job.request.dry_run:
            expected_chars = scanner.new_chars * (read_count + len(pending_paths)) // read_count
            await asyncio.to_thread(_begin_analysis, job, scanner.new_texts, expected_chars)
        scanner.new_texts.clear()
        yield Progress(read_count, None, format_path(chunk[-1]))
    if scan.keeps_audience:
        await job.read_store(partial(scanner.read_parts_shared_early, files=block_files, left_out=left_out))
    yield ReadFiles(replace(found, paths=paths), scan, scanner, unread, left_out, sorted(emptied.values()))


def _find_emptied(db: sqlite3.Connection, scan: ImportScan, paths: Sequence[Path]) -> dict[Path, Path]:
    """Map the emptied files to their stored paths. Another program's export may have blank entries."""
    emptied = {}
    for path in paths if has_sources(db) else ():
        stored_path = scan.converted.stable_path(path)
        if (stored_path == path or stored_path.parent in ZIPPED_FOLDERS) and is_emptied(
            db, path, stored_path
        ):
            emptied[path] = stored_path
    return emptied


def _begin_analysis(job: ImportJob, texts: Sequence[ParsedContent], expected_chars: int) -> None:
    pool = job.cache.pool
    # All else waits for the reading, so it keeps a core to itself.
    pool.scale_for(expected_chars, busy_cores=1)
    # A thread would only take turns with the reading.
    if pool.has_processes:
        with suppress(DomainError):  # Writing the file reports it.
            pool.analyse_ahead(analysis_input_of(text, job.publisher.default_lang) for text in texts)


async def read_documents(job: ImportJob, scan: ImportScan) -> AsyncGenerator[Progress]:
    """Read the documents that other people would get, for their credentials and unshown parts."""

    def may_go_out(scanned: ScannedFile) -> bool:
        audience = scan.verdict(scanned.number).audience
        # A private upload may be shared later, when its file is gone.
        is_shared = audience != PRIVATE or scan.is_upload
        return is_shared and (scanned.is_changed or audience != scanned.old_audience)

    documents = await asyncio.to_thread(
        lambda: [scanned for scanned in scan.files.values() if scanned.is_document and may_go_out(scanned)]
    )
    for read_count, scanned in enumerate(documents, 1):
        scan.put(await asyncio.to_thread(_read_document, job, scan, scanned))
        yield Progress(read_count, None, format_path(scanned.file.path))


def _read_document(job: ImportJob, scan: ImportScan, scanned: ScannedFile) -> ScannedFile:
    try:
        parsed = scan.parsed_content(scanned.number)
    except DomainError as error:
        # The file is not read again, so it cannot go out unchecked.
        return replace(scanned, document_warnings=(error.line(),))
    scan.content_cache.put(scanned.number, parsed)
    document = job.cache.documents.complete(scanned.file.path, scanned.file.digest, parsed, keep=True)
    return replace(
        scanned,
        findings=scan.list_findings(
            scan.path(scanned.number), document, is_exported=bool(scanned.export_match)
        ),
        document_warnings=tuple(text for text in document.warnings if text not in scanned.notices),
        asides=document.asides,
    )


def _begin(db: sqlite3.Connection, job: ImportJob) -> tuple[ImportScan, FileScanner]:
    scan = begin_scan(
        db,
        job.roots,
        people=job.people,
        request=job.request,
        default_audience=job.default_audience,
        converted=job.converted,
        parse_cache=job.cache.texts,
        now=job.env.now(),
        keeps_audience=job.selection is not None and job.selection.keeps_audience,
        is_followed=job.is_followed,
        has_own_default=job.has_own_default,
    )
    return scan, FileScanner(db, job, scan)
