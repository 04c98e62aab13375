"""The view "Share with…": choose other readers for an own item, read what that means, and confirm."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from aiohttp import web

from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pkn_protocol.control.readers import ReadersRequest
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, digest, field


def routes() -> list[web.RouteDef]:
    return [web.get("/items/{item}/readers", _show), web.post("/items/{item}/readers", _change)]


async def _show(request: web.Request, **told: Any) -> web.StreamResponse:
    face = request.app[FACE]
    item = await face.services.items.show(request.match_info["item"], fetch=False, timeout_s=0)
    near, circles = await face.speakers(), await face.circles()
    people = {one.id: near.called(one) for one in near.people if one.trust is Trust.TRUSTED}
    people = {one.id: near.member(one) for circle in circles for one in circle.members} | people
    people.pop(near.me.id if near.me else "", None)
    readers = await face.readers(item, near)
    return face.render(
        request, "readers.html", item=item, readers=readers, circles=circles, people=people, **told
    )


async def _change(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    fields = await face.form(request)
    wanted, change = _wanted(fields), face.services.readers.change
    circles = [one.name for one in await face.circles()]
    if field(fields, "kind") == "usual" and field(fields, "to") in circles:
        wanted = replace(wanted, kind=Kind.PAGE)
    try:
        done = await change(ref, replace(wanted, dry_run=True))
        # The yes is for the plan that was shown. A comment or a member may have come since.
        if field(fields, "plan") == digest(done.plan):
            done = await change(ref, replace(wanted, confirmed=True))
    except DomainError as error:
        return await _show(request, status=422, trouble=error, typed=fields)
    if done.published is None:
        return await _show(request, plan=done.plan, typed=fields)
    notes = done.plan if done.published.unchanged else done.published.warnings
    return face.saved(request, f"/items/{done.published.item}", notes)


def _wanted(fields: Mapping[str, Any]) -> ReadersRequest:
    return ReadersRequest(
        field(fields, "to"),
        kind={"note": Kind.NOTE, "page": Kind.PAGE}.get(field(fields, "kind")),
        folder=field(fields, "folder").strip() or None,
        keep=bool(field(fields, "keep")),
    )
