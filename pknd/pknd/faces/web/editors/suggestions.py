"""Suggest a change, decline one, and choose whether friends can edit a page. Accepting is a merge."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from aiohttp import web

from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pknd.base.errors import DomainError
from pknd.faces.web.editors.editing import change_in, context_of, editable
from pknd.faces.web.editors.editor import Sheet, submitted, values_of
from pknd.faces.web.face import FACE, field, go_to
from pknd.library.remarks.seen_readers import ReadersChangedError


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
    return face.render(request, "suggest.html", values=values_of(item), **await context_of(face, item))


async def _suggest(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    item = await face.services.items.show(ref, fetch=False, timeout_s=0)

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        change = await change_in(sheet, item)
        change = replace(change, suggest=True, message=sheet.values["message"])
        try:
            sent = await face.services.items.edit(ref, change)
        except ReadersChangedError as error:
            # The form comes back for the new item, and names its readers.
            sheet.values["base"] = values_of(item)["base"]
            raise DomainError(error.code, error.message, "send it again to reach them") from error
        return f"/items/{sent.item}", sent.warnings

    return await submitted(request, save, "suggest.html", **await context_of(face, item))


async def _decline(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    declined = await face.services.editing.decline(field(await face.form(request), "suggestion"))
    return go_to(f"/items/{request.match_info['item']}#c-{declined.id}")


async def _editors(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    kind = Kind.PAGE if field(await face.form(request), "friends") == "yes" else Kind.NOTE
    changed = await face.services.items.edit(request.match_info["item"], EditRequest(kind=kind))
    return go_to(f"/items/{changed.item}")
