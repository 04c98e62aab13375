"""Files that a browser uploads for an import. They are written to disk, and kept until the import ends."""

import asyncio
import re
import warnings
from collections.abc import AsyncIterator, Coroutine
from contextlib import aclosing
from pathlib import Path
from typing import IO, Any

from aiohttp import BadContentDispositionHeader, BodyPartReader, web

from pkn_protocol import amounts
from pkn_protocol.control.collections import MoveRequest, TreeRequest
from pkn_protocol.control.errors import ErrorBody, ErrorCode
from pkn_protocol.control.work import ImportRequest, ImportSummary, Progress
from pkn_protocol.records.folder_names import readable_name
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.base.threads import wait_for_thread
from pknd.frontends.control.replies import SHUTDOWN_SECONDS, explain_error
from pknd.frontends.web.common.large_files import (
    DAMAGED_FORM_ERRORS,
    incomplete_upload_error,
    read_form_start,
)
from pknd.frontends.web.context import CONTEXT, WebContext
from pknd.items.publishing.uploads import safe_file_name

MAX_FILES, MAX_BYTES = 50_000, 8 * 1000**3
"""The limits of one upload. For more, the user should run `pkn import`, which reads the files in place."""
_MAX_FOLDER_DEPTH = 40
_MAX_IDLE_UPLOADS = 8
_UPLOAD_EXPIRY_SECONDS = 3600.0
_CHUNK_BYTES, _DISK_CHECK_INTERVAL_BYTES = 256 * 1024, 16 * 1024 * 1024
"""The size of one read, and the number of bytes after which the free disk space is checked again."""
_CONTENT_DISPOSITION_PATTERN = re.compile(r'form-data; name="[^"]*"; filename="([^"]*)"')
"""Matches the Content-Disposition header of a file in a form, as browsers write it (HTML, 4.10.21.8).

aiohttp's own parser finds no file name if the name has two semicolons.
"""
# Its warning would put the name of a private file into the log.
warnings.simplefilter("ignore", BadContentDispositionHeader)


@dataclass(slots=True)
class Upload:
    """The files of one upload, and the state of their import."""

    folder: Path
    request: ImportRequest
    """The request that imports the files, or plans their import."""
    circle: str | None
    item: str | None = None
    """The existing item whose next version the only uploaded file is to become, or None for an import."""
    lacks_hidden_files: bool = False
    """Whether the browser omits hidden files (names that begin with a dot) from an uploaded folder."""
    has_documents: bool = False
    """Whether it has docx, odt or rtf files."""
    was_replanned: bool = False
    """Whether the user got a new plan in place of the import, because they changed folder or readers."""
    has_new_folder_name: bool = False
    """The user has typed the name of a new folder."""
    task: asyncio.Task[None] | None = None
    progress: Progress | None = None
    summary: ImportSummary | None = None
    error: ErrorBody | None = None
    expiry: asyncio.TimerHandle | None = None

    @property
    def is_busy(self) -> bool:
        return self.task is not None and not self.task.done()

    @property
    def is_importing(self) -> bool:
        return self.is_busy and not self.request.dry_run


class Uploads:
    """The uploads that wait for the user's decision, are being imported, or show their report."""

    def __init__(self, context: WebContext) -> None:
        self._context = context
        self._uploads: dict[str, Upload] = {}
        self._tasks = Tasks()

    def __getitem__(self, key: str) -> Upload:
        if key not in self._uploads:
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "these files are no longer here", "drop them again")
        return self._uploads[key]

    async def add(self, upload: Upload) -> str:
        """Register an upload, and return its key. The oldest idle uploads beyond the limit are discarded."""
        key = self._context.random_bytes(8).hex()
        idle_keys = [other_key for other_key, other in self._uploads.items() if not other.is_importing]
        self._uploads[key] = upload
        self._expire_later(key)
        for other_key in idle_keys[: 1 - _MAX_IDLE_UPLOADS]:
            await self.discard(other_key)
        return key

    def start_import(self, key: str, import_request: ImportRequest, request: web.Request) -> None:
        """Start the import or its dry run in the background. It goes on if the browser leaves."""
        upload = self[key]
        upload.request = import_request
        upload.progress = None
        upload.summary = None
        upload.error = None
        upload.task = self._tasks.begin(self._run_import(upload, request))
        self._expire_later(key)

    async def discard(self, key: str) -> None:
        if (upload := self._uploads.pop(key, None)) is None:
            return
        if upload.expiry is not None:
            upload.expiry.cancel()
        if upload.task is not None:
            upload.task.cancel()
            await asyncio.wait([upload.task], timeout=SHUTDOWN_SECONDS)
        await self._context.import_export.work.uploads.remove(upload.folder)

    async def close(self) -> None:
        for key in list(self._uploads):
            await self.discard(key)
        await self._tasks.stop(timeout_s=SHUTDOWN_SECONDS)

    async def _run_import(self, upload: Upload, request: web.Request) -> None:
        transfer_service = self._context.import_export.work
        import_request = upload.request
        try:
            async with aclosing(transfer_service.import_paths(import_request)) as steps:
                async for step in steps:
                    if isinstance(step, Progress):
                        upload.progress = step
                    else:
                        upload.summary = step
            if upload.has_new_folder_name and import_request.folder and not import_request.dry_run:
                await self._use_name_as_title(upload.circle, import_request.folder)
        except Exception as error:
            upload.error = explain_error(error, request)
        finally:
            if not import_request.dry_run:
                await _run_shielded_from_cancel(
                    transfer_service.uploads.remove(
                        upload.folder, [Path(path) for path in import_request.paths]
                    )
                )

    async def _use_name_as_title(self, circle: str | None, path: str) -> None:
        """Set a folder's title to the folder's name, if the folder shows its front page's title instead."""
        collections = self._context.items.collections
        name = path.rpartition("/")[2]
        [folder] = await collections.list_folders([TreeRequest(circle, folder=path, limit=1)])
        if folder and folder.children and folder.label != readable_name(name):
            title_request = MoveRequest(
                folder=path, circle=circle, title=readable_name(name), mine=circle is None
            )
            async for _ in collections.move(title_request):
                pass

    def _expire_later(self, key: str) -> None:
        def expire() -> None:
            if upload.is_busy:
                self._expire_later(key)
            else:
                self._tasks.begin(self.discard(key))

        if (upload := self._uploads[key]).expiry is not None:
            upload.expiry.cancel()
        upload.expiry = asyncio.get_running_loop().call_later(_UPLOAD_EXPIRY_SECONDS, expire)


UPLOADS = web.AppKey("uploads", Uploads)


async def uploads_lifespan(app: web.Application) -> AsyncIterator[None]:
    """Give an application its `Uploads` at the start, and discard them all when it stops."""
    app[UPLOADS] = uploads = Uploads(app[CONTEXT])
    yield
    await uploads.close()


async def receive_upload(request: web.Request) -> tuple[Path, list[Path]]:
    """Write a form's files into a new folder. Return that folder, and the paths of its top-level entries.

    Raises:
        DomainError: the form has a wrong CSRF token, is damaged or empty, or is too large.
    """
    folders = request.app[CONTEXT].import_export.work.uploads
    folder = await asyncio.to_thread(folders.new_folder)
    try:
        try:
            await _write_parts(request, folder)
        except DAMAGED_FORM_ERRORS as error:
            raise incomplete_upload_error() from error
        if not (top_paths := await asyncio.to_thread(lambda: sorted(folder.iterdir()))):
            raise DomainError(ErrorCode.BAD_REQUEST, "no file was chosen", "choose files or a folder")
    except BaseException:
        await _run_shielded_from_cancel(folders.remove(folder))
        raise
    return folder, top_paths


async def _write_parts(request: web.Request, folder: Path) -> None:
    context = request.app[CONTEXT]
    form_start = await read_form_start(request)
    context.check_token(request, form_start.token)
    count = size = next_disk_check_size = 0
    while (part := await form_start.parts.next() if count else form_start.first_part) is not None:
        if (count := count + 1) > MAX_FILES:
            raise _too_large_error(f"{MAX_FILES:,} files")
        if not isinstance(part, BodyPartReader):
            raise ValueError("the form is nested")
        name_match = _CONTENT_DISPOSITION_PATTERN.fullmatch(part.headers.get("Content-Disposition", ""))
        if not (name := name_match[1] if name_match and ";" in name_match[1] else part.filename):
            # A field in which no file was chosen is empty.
            if await part.read_chunk():
                raise ValueError("a file has no name")
            continue
        file = await asyncio.to_thread(_create_file, folder, name)
        try:
            while not part.at_eof():
                chunk = await part.read_chunk(_CHUNK_BYTES)
                if (size := size + len(chunk)) > MAX_BYTES:
                    raise _too_large_error(amounts.size(MAX_BYTES))
                if size > next_disk_check_size:
                    next_disk_check_size = size + _DISK_CHECK_INTERVAL_BYTES
                    await asyncio.to_thread(
                        context.import_export.work.uploads.check_room, _DISK_CHECK_INTERVAL_BYTES
                    )
                await asyncio.to_thread(file.write, chunk)
        finally:
            await asyncio.to_thread(file.close)


def _create_file(folder: Path, name: str) -> IO[bytes]:
    """Create a file that stays inside `folder`, whatever its name says. A duplicate name gets a number."""
    # Browsers write a quotation mark as %22.
    names = [safe_file_name(part) for part in name.replace("%22", '"').split("/") if part.strip(".")] or [
        "file"
    ]
    if len(names) > _MAX_FOLDER_DEPTH:
        raise _too_large_error(f"{_MAX_FOLDER_DEPTH} levels of folders")
    path = original_path = folder.joinpath(*names)
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
    except (FileExistsError, NotADirectoryError) as error:
        raise DomainError(ErrorCode.BAD_REQUEST, f'a folder of "{name}" has the name of a file') from error
    number = 1
    while path.exists():
        path = original_path.with_stem(f"{original_path.stem}-{(number := number + 1)}")
    return path.open("xb")


def _too_large_error(limit: str) -> DomainError:
    return DomainError(
        ErrorCode.TOO_LARGE, f"an import in the browser takes at most {limit}", "send it in parts"
    )


async def _run_shielded_from_cancel(coroutine: Coroutine[Any, Any, None]) -> None:
    await wait_for_thread(asyncio.ensure_future(coroutine))
