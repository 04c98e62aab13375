"""Recovery words, and downloads of a backup and of an export."""

import asyncio
import zipfile
from contextlib import aclosing
from dataclasses import replace
from datetime import datetime
from pathlib import Path

from aiohttp import web

from pkn_protocol.control.backups import CheckWordsRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.exporting import ExportRequest, ExportSummary
from pkn_system import system
from pknd.base.advice import with_advice
from pknd.base.errors import DomainError
from pknd.frontends.web.context import CONTEXT, WebContext, form_field, redirect_to
from pknd.frontends.web.routing import WebRoute, post
from pknd.storage.backup.completeness import incomplete_backup_path
from pknd.storage.backup.home_files import LAST_BACKUP_FILE_NAME
from pknd.storage.backup.program import run_backup, scratch_folder
from pknd.storage.store.changes import Topic

_CHUNK_BYTES = 1024 * 1024


def routes() -> list[WebRoute]:
    # All are forms: no link or picture in a text can ask for them.
    return [
        post("/machine/words", _show_recovery_words, when_removed=True),
        post("/machine/backup", _download_backup, when_removed=True),
        post("/machine/export", _download_export, when_removed=True),
    ]


async def _show_recovery_words(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    identity = context.items.identity
    words = (await identity.recovery_words()).split()
    if "words" not in fields:
        return context.render(request, "recovery.html", recovery=words)
    try:
        await context.services.safety.check_words(CheckWordsRequest(form_field(fields, "words")))
    except DomainError as error:
        return context.render(request, "recovery.html", status=422, recovery=words, trouble=error)
    await identity.remove_author_secret()
    return redirect_to("/backup?tested")


async def _download_backup(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.read_form(request)
    async with scratch_folder(context.home) as folder:
        file = folder / f"pkn-{_today(context)}.backup"
        report = await run_backup("make", context.home, file, "--download")
        name = (incomplete_backup_path(file) if report["lacking"] else file).name
        response = await _send_file(request, file, name)
        # It counts as the last backup only once the browser has all of it.
        await asyncio.to_thread(
            system.rename, folder / LAST_BACKUP_FILE_NAME, context.home / LAST_BACKUP_FILE_NAME
        )
        context.changes.notify(Topic.BACKUPS)
        return response


async def _download_export(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    includes_all_authors = bool(form_field(fields, "everybody"))
    team = form_field(fields, "team") or None
    async with scratch_folder(context.home) as folder:
        export_folder = folder / f"pkn-{'wiki' if team else 'notes'}-{_today(context)}"
        export_request = ExportRequest(str(export_folder), includes_all_authors, circle=team)
        async with aclosing(context.import_export.exports.export_markdown(export_request)) as steps:
            [summary] = [step async for step in steps if isinstance(step, ExportSummary)]
        if team:
            if not summary.items:
                raise DomainError(ErrorCode.NO_SUCH_ITEM, f"{team} has no pages to export yet")
            # The zip is for others too, and the notes name the sections that it lacks.
            summary = replace(summary, notes=())
        elif not summary.items:
            hint = "the pages that you co-wrote are among everybody's notes" if summary.notes else ""
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "there are no notes to export yet", hint)
        file = await asyncio.to_thread(_zip_export, export_folder, summary)
        return await _send_file(
            request, file, (incomplete_backup_path(file) if summary.missing else file).name
        )


def _zip_export(folder: Path, summary: ExportSummary) -> Path:
    file = folder.with_suffix(".zip")
    with zipfile.ZipFile(
        file, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False
    ) as archive:
        for path in sorted(folder.rglob("*")):
            archive.write(path, path.relative_to(folder.parent).as_posix())
        for name, notes in (("MISSING.txt", summary.missing), ("NOTES.txt", summary.notes)):
            if notes:
                archive.writestr(name, "".join(f"{note.path}: {with_advice(note.note)}\n" for note in notes))
    return file


async def _send_file(request: web.Request, path: Path, name: str) -> web.StreamResponse:
    response = web.StreamResponse(headers={"Content-Disposition": f'attachment; filename="{name}"'})
    response.content_length = (await asyncio.to_thread(path.stat)).st_size
    await response.prepare(request)
    with await asyncio.to_thread(lambda: path.open("rb")) as file:
        while chunk := await asyncio.to_thread(file.read, _CHUNK_BYTES):
            await response.write(chunk)
    return response


def _today(context: WebContext) -> str:
    return datetime.fromtimestamp(context.now() / 1000).date().isoformat()
