"""The one screen for the recovery words and the backup folder, and the trial of a backup."""

import asyncio
from functools import partial
from pathlib import Path

from aiohttp import web
from multidict import MultiDict

from pkn_protocol.control.backups import CheckWordsRequest
from pkn_system import presence
from pknd.frontends.web.common.form_errors import FieldError, FormError
from pknd.frontends.web.context import CONTEXT, WebContext, form_field, redirect_to
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.settings.next_home import NEXT_HOME
from pknd.frontends.web.settings.trial_session import TRIAL
from pknd.storage.backup.last_backup import read_last_backup
from pknd.storage.backup.neighbours import FoundBackup, list_backups_in
from pknd.storage.backup.places import create_suggested_folder, probe, suggest_folders

_MAX_SECRET_CHARS = 4096
_MAX_LISTED_NOTES = 100


def routes() -> list[WebRoute]:
    return [
        get("/backup", _show_backups),
        post("/backup/later", _answer_notice, when_removed=True),
        post("/backup/copied", _set_copied, when_removed=True),
        post("/backup/words", _check_words, when_removed=True),
        post("/machine/nightly", _set_backup_folder, when_removed=True),
        get("/backup/check", _show_trial),
        post("/backup/check", _check_backup, when_removed=True),
        post("/backup/note", _restore_note),
    ]


async def _show_backups(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    safety = context.services.safety
    folder = safety.nightly.folder
    suggestions, backups = await asyncio.gather(
        asyncio.to_thread(suggest_folders, context.home), _list_backups(context)
    )
    return context.render(
        request,
        "backups/screen.html",
        safety=await safety.state(),
        nightly=await safety.nightly.state(),
        troubles=await safety.nightly.alerts(),
        has_secret=await context.items.identity.has_secret_on_disk(),
        suggestions=[suggestion for suggestion in suggestions if str(suggestion.folder) != folder],
        backups=backups,
        is_tested="tested" in request.query,
    )


async def _list_backups(context: WebContext) -> list[FoundBackup]:
    """List the backups in the nightly folder, and those beside the last one. The newest comes first."""
    list_folder = partial(list_backups_in, author=context.social.people.view.me, under_any_name=False)
    listings = await asyncio.to_thread(probe, list_folder, await _backup_folders(context))
    return sorted({backup for listing in listings for backup in listing}, reverse=True)


async def _backup_folders(context: WebContext) -> set[Path]:
    last_file = (await asyncio.to_thread(read_last_backup, context.home)).file
    folders = (context.services.safety.nightly.folder, last_file and Path(last_file).parent)
    return {Path(folder) for folder in folders if folder}


async def _answer_notice(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if form_field(await context.read_form(request), "copied"):
        await context.social.settings.set("backup_copied", "true")
    else:
        await context.services.safety.put_off_notice()
    return redirect_to("/")


async def _set_copied(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.social.settings.set("backup_copied", form_field(await context.read_form(request), "copied"))
    return redirect_to("/backup")


async def _check_words(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    words = form_field(await context.read_form(request), "words")[:_MAX_SECRET_CHARS]
    await context.services.safety.check_words(CheckWordsRequest(words))
    return redirect_to("/backup?tested")


async def _set_backup_folder(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    suggested = form_field(fields, "suggested")
    folder = suggested or form_field(fields, "backup_folder").strip()
    settings = context.social.settings
    if any(await asyncio.to_thread(probe, presence.is_file, [Path(folder)])):
        raise FieldError("backup_folder", f"the path {folder} is a file", "name a folder")
    if suggested:
        await asyncio.to_thread(create_suggested_folder, Path(suggested), context.home)
    await (settings.set("backup_folder", folder) if folder else settings.unset("backup_folder"))
    return context.redirect_as_saved(request, "/backup")


async def _check_backup(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    file = form_field(fields, "file")
    if "uploaded" in fields and (upload := request.app[NEXT_HOME].upload) is not None:
        file = str(upload)
    elif Path(file).parent not in await _backup_folders(context):
        raise FieldError("file", "that backup is not there any more", "choose it again")
    form = {name: form_field(fields, name) for name in ("file", "uploaded", "new_key") if name in fields}
    await request.app[TRIAL].check(file, form_field(fields, "secret")[:_MAX_SECRET_CHARS], form)
    return redirect_to("/backup/check")


async def _restore_note(request: web.Request) -> web.StreamResponse:
    fields = await request.app[CONTEXT].read_form(request)
    await request.app[TRIAL].restore_note(form_field(fields, "item"))
    return redirect_to("/backup/check")


async def _show_trial(request: web.Request) -> web.StreamResponse:
    """Show the progress, or the result with the notes that are missing here or that match a word."""
    trial = request.app[TRIAL]
    if trial.failure and not trial.report:
        # The check may fail long after its form was answered.
        view = "/restore/backup" if "uploaded" in trial.form else "/backup#try"
        form_error = FormError(request.path, MultiDict(trial.form), trial.failure.body(), trial.failure)
        return request.app[CONTEXT].return_form(request, view, form_error)
    wanted = request.query.get("title", "").strip()
    notes = trial.report["notes"] if trial.report else []
    if wanted:
        notes = [note for note in notes if wanted.casefold() in note["title"].casefold()]
    else:
        notes = [note for note in notes if not note["is_here"] and note["item"] not in trial.restored]
    return request.app[CONTEXT].render(
        request,
        "backups/trial.html",
        progress=trial.progress,
        report=trial.report,
        restored=list(trial.restored.values()),
        trouble=trial.failure,
        wanted=wanted,
        notes=notes[:_MAX_LISTED_NOTES],
        unlisted=max(0, len(notes) - _MAX_LISTED_NOTES),
    )
