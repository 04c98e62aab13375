"""View that gives one of the user's own folders other readers."""

from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from pathlib import PurePath
from typing import Any
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.readers import FolderReadersChanged, FolderReadersRequest
from pkn_protocol.control.steps import joined
from pkn_protocol.control.work import Progress
from pkn_protocol.records.paths import TOP
from pknd.base.errors import DomainError
from pknd.frontends.web.context import CONTEXT, form_field
from pknd.frontends.web.imports.sources import await_summary
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.teams.folders import BulkRun, begin_bulk_run

_MAX_FAILURE_WARNINGS = 5


def routes() -> list[WebRoute]:
    return [get("/folder/share", _open_form), post("/folder/share", _change_readers)]


async def _open_form(request: web.Request) -> web.StreamResponse:
    return _render(request, request.query)


def _render(request: web.Request, fields: Mapping[str, Any], **variables: Any) -> web.Response:
    typed = {name: form_field(fields, name) for name in ("path", "disk", "to", "shown")}
    back = "/folders" if typed["disk"] else f"/folder?{urlencode({'path': typed['path'] or TOP})}"
    name = PurePath(typed["disk"] or typed["path"]).name or "My notes"
    return request.app[CONTEXT].render(
        request, "folder_share.html", typed=typed, back=back, name=name, **variables
    )


async def _change_readers(request: web.Request) -> web.StreamResponse:
    """Show the plan, and carry it out once the user has confirmed that very plan."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    disk = form_field(fields, "disk") or None
    folder = None if disk else form_field(fields, "path") or TOP
    readers_request = FolderReadersRequest(form_field(fields, "to"), folder, disk, dry_run=True)
    change = context.import_export.folder_readers.change
    try:
        plan = await await_summary(change(readers_request))
    except DomainError as error:
        return _render(request, fields, status=422, trouble=error)
    if form_field(fields, "shown") != plan.shown:
        return _render(request, fields, plan=plan)
    back = "/folders" if disk else f"/folder?{urlencode({'path': folder})}"
    run = BulkRun("Changing the folder’s readers", partial(_report_outcome, back), len(plan.titles))
    steps = change(replace(readers_request, dry_run=False, confirmed=True, shown=plan.shown))
    return begin_bulk_run(request, run, _with_single_failures(steps))


async def _with_single_failures(
    steps: AsyncGenerator[Progress | FolderReadersChanged],
) -> AsyncGenerator[object]:
    async with aclosing(steps):
        async for step in steps:
            if isinstance(step, FolderReadersChanged):
                for item in step.failed:
                    yield item
            elif step.total:
                yield step


async def _report_outcome(
    back: str, request: web.Request, failed: Sequence[UnmovedItem]
) -> web.StreamResponse:
    messages = [
        joined(f"“{item.title}” keeps its readers", item.reason, ": ")
        for item in failed[:_MAX_FAILURE_WARNINGS]
    ]
    if len(failed) > _MAX_FAILURE_WARNINGS:
        messages.append(f"{len(failed) - _MAX_FAILURE_WARNINGS} more keep theirs too")
    return request.app[CONTEXT].redirect_with_warnings(
        request, back, messages or ["the folder has its new readers"]
    )
