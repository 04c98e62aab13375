"""Views for a person who has used pkn before."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.ids import did_key
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.faces.web.common.large_files import sent_file
from pknd.faces.web.face import FACE, Face, field, go_to
from pknd.faces.web.settings.login import try_install
from pknd.faces.web.settings.next_home import NEXT_HOME, Wanted

_FORM = "/restore/{way:backup|words|computer}"
_MAX_SECRET_CHARS = 4096


def routes() -> list[web.RouteDef]:
    return [
        web.get("/restore", _choose),
        web.get(_FORM, _ask),
        web.post(_FORM, _begin),
        web.post("/restore/file", _receive),
        web.post("/restore/cancel", _cancel),
        web.get("/restore/state", _show_state),
        web.post("/restore/state", _go_on),
    ]


async def _is_used(face: Face) -> bool:
    me = (await face.near()).me
    return bool(me and me.items) or not await face.library.identity.needs_name()


async def _choose(request: web.Request) -> web.StreamResponse:
    return request.app[FACE].render(request, "welcome/returning.html", is_cut_off=False)


async def _ask(request: web.Request) -> web.StreamResponse:
    if request.app[NEXT_HOME].progress:
        return go_to("/restore/state")
    return await _form(request, request.match_info["way"])


async def _form(
    request: web.Request, way: str, tried: Wanted | None = None, trouble: DomainError | None = None
) -> web.StreamResponse:
    face, backup = request.app[FACE], request.app[NEXT_HOME].backup if way == "backup" else None
    me = await face.library.identity.identity()
    return face.render(
        request,
        "welcome/restore.html",
        status=422 if trouble else 200,
        way=way,
        tried=tried,
        trouble=trouble,
        backup=backup,
        me=me,
        is_mine=backup is not None and did_key(backup.author) == me.id,
        is_used=await _is_used(face),
    )


async def _receive(request: web.Request) -> web.StreamResponse:
    try:
        await request.app[NEXT_HOME].receive(await sent_file(request), request.content_length or 0)
    except DomainError as error:
        return await _form(request, "backup", trouble=error)
    return go_to("/restore/backup")


async def _cancel(request: web.Request) -> web.StreamResponse:
    await request.app[FACE].form(request)
    await request.app[NEXT_HOME].cancel()
    return go_to("/restore/backup")


async def _begin(request: web.Request) -> web.StreamResponse:
    face, way = request.app[FACE], request.match_info["way"]
    fields = await face.form(request)
    new_key = bool(field(fields, "new_key"))
    wanted = Wanted(way, field(fields, "secret")[:_MAX_SECRET_CHARS], new_key, await _is_used(face))
    if wanted.replaces and field(fields, "sure") != "yes":
        question = DomainError(ErrorCode.UNCONFIRMED, "pkn is in use here", "tick the box to replace it")
        return await _form(request, way, wanted, question)
    request.app[NEXT_HOME].begin(wanted)
    # A redirect could arrive while the daemon starts again.
    return await _show_state(request)


async def _show_state(request: web.Request) -> web.StreamResponse:
    """Show the progress or the failure. After a success, the daemon's next run answers with the report."""
    face, work = request.app[FACE], request.app[NEXT_HOME]
    if work.progress:
        return face.render(request, "welcome/progress.html", status=202, progress=work.progress)
    if work.failure:
        # Shown once, because the form has mistyped words again.
        (tried, error), work.failure = work.failure, None
        return await _form(request, tried.way, tried, error)
    if (report := await work.report()) is None:
        return face.render(request, "welcome/returning.html", is_cut_off="begun" in request.query)
    return face.render(
        request, "welcome/back.html", report=report, home=face.home, login_risk=system.login_risk
    )


async def _go_on(request: web.Request) -> web.StreamResponse:
    face, warnings = request.app[FACE], []
    if field(await face.form(request), "login"):
        warnings += await try_install(face.home)
    report = await request.app[NEXT_HOME].report()
    await request.app[NEXT_HOME].forget_report()
    if report and report["way"] == "words":
        # Friends do not keep the choice to be in a team, and there is nothing to review yet.
        return face.saved(request, "/circles", warnings)
    return face.saved(request, "/review" if (await face.services.review.review()).waiting else "/", warnings)
