"""The first visit with its three ways. The form for joining serves later too."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import JoinRequest
from pkn_protocol.invitations.invitation import Kind
from pkn_protocol.invitations.message import (
    INVITER_LABEL,
    MAX_FILE_BYTES,
    TEAM_LABEL,
    decode_file,
    read_message_field,
)
from pkn_protocol.invitations.text import is_friend_invitation
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import TreeView
from pknd.faces.web.face import FACE, Face, field, go_to
from pknd.faces.web.settings.login import try_install
from pknd.faces.web.teams.invitations import preview
from pknd.faces.web.teams.mailboxes import has_mailbox, mailbox_form
from pknd.storage.store.changes import Topic

_FRONT_PAGE_SECONDS = 6.0
"""A team without a front page keeps its newcomers waiting so long."""
_GATHER_SECONDS = 0.1
_UNREACHED = "Nobody who can let you in was reached. pkn goes on trying until the invitation expires."
_FIELDS = ("name", "link", "team", "login", "sure")


def routes() -> list[web.RouteDef]:
    return [
        web.get("/welcome", _choose),
        web.post("/welcome", _begin),
        web.get("/join", _offer),
        web.post("/join", _begin),
    ]


async def _choose(request: web.Request) -> web.StreamResponse:
    face, way = request.app[FACE], request.query.get("way", "")
    if not await face.library.identity.needs_name():
        return go_to("/")
    if way in ("team", "notes"):
        return _form(request, way, await _defaults(face))
    return face.render(request, "welcome/ways.html")


async def _offer(request: web.Request) -> web.StreamResponse:
    """Show the form for joining, filled in if an invitation file was opened. This dials nobody."""
    face = request.app[FACE]
    typed, text = await _defaults(face), face.offers.get(request.query.get("offer", ""))
    if text is None:
        return _form(request, "join", typed)
    try:
        is_team = face.network.joins.check_invitation(text).kind is Kind.CIRCLE
    except DomainError as error:
        return _form(request, "join", typed, trouble=error)
    offer = {
        "is_team": is_team,
        "team": read_message_field(text, TEAM_LABEL),
        "inviter": read_message_field(text, INVITER_LABEL),
    }
    return _form(request, "join", typed | {"link": text}, offer=offer)


async def _defaults(face: Face) -> dict[str, str]:
    if not await face.library.identity.needs_name():
        return {}
    return {"name": "", "login": "" if system.login_risk else "on"}


def _form(
    request: web.Request,
    way: str,
    typed: Mapping[str, str],
    *,
    trouble: DomainError | None = None,
    offer: Mapping[str, object] | None = None,
) -> web.StreamResponse:
    return request.app[FACE].render(
        request,
        "welcome/form.html",
        status=422 if trouble else 200,
        way=way,
        is_new="name" in typed,
        typed={**dict.fromkeys(_FIELDS, ""), **typed},
        trouble=trouble,
        offer=offer,
        login_risk=system.login_risk,
    )


async def _begin(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    typed = {name: field(fields, name).strip() for name in _FIELDS if name in fields}
    if await face.library.identity.needs_name():
        typed.setdefault("name", "")
    if isinstance(upload := fields.get("file"), web.FileField):
        with upload.file as file:
            typed["link"] = decode_file(await asyncio.to_thread(file.read, MAX_FILE_BYTES))
    link = typed.get("link", "")
    way = "join" if link or request.path == "/join" else "team" if "team" in typed else "notes"
    shown = await preview(request, "/connect", {"address": link}) if is_friend_invitation(link) else None
    try:
        address, warnings = await _take_way(face, way if shown is None else "notes", typed)
    except DomainError as error:
        return _form(request, way, typed, trouble=error)
    if typed.get("login"):
        warnings += await try_install(face.home)
    onward = face.saved(request, address, warnings)
    if shown is not None:
        return shown
    return await mailbox_form(request, {"link": link}) if has_mailbox(link) else onward


async def _take_way(face: Face, way: str, typed: Mapping[str, str]) -> tuple[str, list[str]]:
    """Return the address to go to, and warnings to show there."""
    link = typed.get("link", "")
    if typed.get("name") == "":
        raise DomainError(ErrorCode.BAD_REQUEST, "type your name")
    if way == "join":
        if not link:
            raise DomainError(ErrorCode.BAD_REQUEST, "paste the invitation, or choose its file")
        face.network.joins.check_invitation(link)
    if "name" in typed:
        # Before the rest, because a team lists people by the name that they have when they join.
        await face.social.settings.set("name", typed["name"])
        await face.network.devices.save_default_name()
    if way == "notes":
        return "/write?to=private", []
    if way == "team":
        return _team_address((await face.social.circles.create(typed["team"], CircleRequest())).name), []
    return ("/", []) if has_mailbox(link) else await _join(face, JoinRequest(link, yes="sure" in typed))


async def _join(face: Face, wanted: JoinRequest) -> tuple[str, list[str]]:
    joining = await face.network.joins.join(wanted)
    if joining.person is not None and joining.circle is None:
        return f"/people/{joining.person.id}", []
    if joining.circle is None:
        return ("/circles", []) if joining.kind == "circle" else ("/people", [_UNREACHED])
    is_here = partial(_has_front_page, face, joining.circle.name)
    await face.changes.wait_until(is_here, Topic.COMMITS, seconds=_FRONT_PAGE_SECONDS, gather=_GATHER_SECONDS)
    return _team_address(joining.circle.name), []


def _team_address(name: str) -> str:
    return "/circle?" + urlencode({"name": name})


async def _has_front_page(face: Face, circle: str) -> bool:
    view = TreeView(
        await face.library.collections.branch(TreeRequest(circle, limit=1)), await face.speakers()
    )
    return any(entry.is_front for entry in view.folder.entries)
