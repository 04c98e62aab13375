"""Suggest a change, decline one, and choose whether friends can edit a page. Accepting is a merge."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from aiohttp import web

from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pknd.faces.web.editors.draft_forms import opened
from pknd.faces.web.editors.editing import change_in, check_outcome, context_of, editable, edited_in
from pknd.faces.web.editors.editor import Sheet, submitted, values_of
from pknd.faces.web.face import FACE, field, go_to


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/suggest", _open),
        web.post("/items/{item}/suggest", _suggest),
        web.post("/items/{item}/decline", _decline),
        web.post("/items/{item}/editors", _editors),
    ]


async def _open(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    item = await editable(face, request.match_info["item"])
    # An admin decides on other people's items too, and may still prefer to suggest.
    if item.decides and (item.trust is Trust.SELF if item.begun_by is None else item.begun_by.own):
        return go_to(f"/items/{item.item}/edit")
    context = await opened(request, values_of(item), item, "suggest")
    return face.render(request, "suggest.html", **context, **await context_of(face, item))


async def _suggest(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if isinstance(found := await edited_in(request), web.StreamResponse):
        return found
    ref, item, outcome = found

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        await check_outcome(face, item, outcome)
        change = replace(await change_in(sheet, item), suggest=True, message=sheet.values["message"])
        sent = await face.library.items.edit(ref, change)
        return f"/items/{sent.item}", sent.warnings

    context = await context_of(face, item)
    return await submitted(request, save, "suggest.html", action=f"/items/{ref}/suggest", **context)


async def _decline(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    declined = await face.library.editing.decline(field(await face.form(request), "suggestion"))
    return go_to(f"/items/{request.match_info['item']}#c-{declined.id}")


async def _editors(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    kind = Kind.PAGE if field(await face.form(request), "friends") == "yes" else Kind.NOTE
    changed = await face.library.items.edit(request.match_info["item"], EditRequest(kind=kind))
    return go_to(f"/items/{changed.item}")
