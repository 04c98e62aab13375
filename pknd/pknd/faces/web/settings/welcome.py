"""The first visit, which asks for a name and a team's invitation link."""

from __future__ import annotations

from functools import partial
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import JoinRequest
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import TreeView
from pknd.faces.web.face import FACE, Face, field, go_to
from pknd.faces.web.settings.login import run_service
from pknd.faces.web.teams.mailboxes import has_mailbox, mailbox_form
from pknd.storage.store.changes import Topic

_FRONT_PAGE_SECONDS = 6.0
"""A team without a front page keeps its newcomers waiting so long."""
_GATHER_SECONDS = 0.1
_UNREACHED = "Nobody who can let you in is within reach. pkn goes on trying until the link expires."


def routes() -> list[web.RouteDef]:
    return [web.get("/welcome", _ask), web.post("/welcome", _begin)]


async def _ask(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if not await face.services.identity.awaits_name():
        return go_to("/")
    return face.render(
        request,
        "welcome.html",
        typed={"login": "" if system.login_risk else "on"},
        login_risk=system.login_risk,
    )


async def _begin(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    typed = {name: field(fields, name).strip() for name in ("name", "link", "login")}
    asks_for_place = has_mailbox(typed["link"])
    try:
        if not typed["name"]:
            raise DomainError(ErrorCode.BAD_REQUEST, "type your name")
        # First, because the team lists a newcomer by the name that they have when they join.
        await face.services.config.set("name", typed["name"])
        address, warnings = (
            await _join(face, typed["link"]) if typed["link"] and not asks_for_place else ("/", [])
        )
    except DomainError as error:
        return face.render(
            request, "welcome.html", status=422, typed=typed, trouble=error, login_risk=system.login_risk
        )
    if typed["login"]:
        try:
            await run_service((await face.services.status.status()).home, "install")
        except DomainError as error:
            warnings.append(error.message)
    onward = face.saved(request, address, warnings)
    return await mailbox_form(request, {"link": typed["link"]}) if asks_for_place else onward


async def _join(face: Face, link: str) -> tuple[str, list[str]]:
    """Accept an invitation. Return the address to go to, and warnings to show there."""
    joining = await face.services.joins.join(JoinRequest(link))
    if joining.person is not None and joining.circle is None:
        return f"/people/{joining.person.id}", []
    if joining.circle is None:
        return "/people", [_UNREACHED]
    is_here = partial(_has_front_page, face, joining.circle.name)
    await face.changes.until(is_here, Topic.COMMITS, seconds=_FRONT_PAGE_SECONDS, gather=_GATHER_SECONDS)
    return "/circle?" + urlencode({"name": joining.circle.name}), []


async def _has_front_page(face: Face, circle: str) -> bool:
    view = TreeView(
        await face.services.collections.branch(TreeRequest(circle, limit=1)), await face.speakers()
    )
    return any(entry.is_front for entry in view.folder.entries)
