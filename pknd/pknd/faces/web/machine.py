"""The page of this machine: how it is, what it holds, machines around it, settings."""

from __future__ import annotations

import asyncio

from aiohttp import web

from pkn_protocol.control.people import Trust
from pkn_protocol.control.status import SettingSource
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, field, go_to
from pknd.faces.web.words import speaker

_SETTINGS = ("name", "default_audience", "max_disk", "lang", "reach")
_SWITCHES = ("mdns",)
_OPEN_ENDED = ("max_disk",)


def routes() -> list[web.RouteDef]:
    return [web.get("/machine", _show), web.post("/machine", _change)]


async def _show(
    request: web.Request, *, trouble: str = "", typed: dict[str, str] | None = None
) -> web.StreamResponse:
    face = request.app[FACE]
    services = face.services
    status, peers, settings, near = await asyncio.gather(
        services.status.status(), services.peers.peers(), services.config.settings(), face.near()
    )
    around = [
        (
            peer,
            speaker(
                peer.author or "",
                peer.petname or peer.name or peer.device[:10],
                claimed=peer.petname is None,
                trust=peer.trust,
                distance=peer.distance,
                circles=peer.circles,
                via=near.via(peer.author) if peer.author and peer.distance not in (None, 0, 1) else None,
            ),
        )
        for peer in peers.peers
        if peer.trust is not Trust.BLOCKED
    ]
    # What holds without a setting is told in words, which the form could not send back.
    values = {
        one.key: "" if one.key in _OPEN_ENDED and one.source is SettingSource.DEFAULT else one.value
        for one in settings.settings
    }
    values |= {"name": status.name} | (typed or {})
    circles = {values["default_audience"], *(one.name for one in await face.circles())}
    return face.page(
        request,
        "machine.html",
        status=422 if trouble else 200,
        state=status,
        around=around,
        values=values,
        circles=sorted(circles - {"private", "trusted", "public"}),
        hint=peers.hint,
        trouble=trouble,
    )


async def _change(request: web.Request) -> web.StreamResponse:
    """Save the settings that were changed."""
    face = request.app[FACE]
    fields = await face.form(request)
    now = {one.key: one.value for one in (await face.services.config.settings()).settings}
    wanted = {key: field(fields, key).strip() for key in _SETTINGS if key in fields}
    wanted |= {key: "true" if key in fields else "false" for key in _SWITCHES}
    try:
        for key, value in wanted.items():
            if value and value != now.get(key):
                await face.services.config.set(key, value)
    except DomainError as error:
        return await _show(request, trouble=error.message, typed=wanted)
    return go_to("/machine")
