"""Edit: the editor for the next version of an item."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, ItemDetail, TextState
from pknd.base.errors import DomainError
from pknd.faces.web.editor import Sheet, audience_of_files, submitted, values_of
from pknd.faces.web.face import FACE, Face

_FETCH_SECONDS = 10.0


def routes() -> list[web.RouteDef]:
    return [web.get("/items/{item}/edit", _open), web.post("/items/{item}/edit", _edit)]


async def editable(face: Face, ref: str) -> ItemDetail:
    """Fetch an item with its whole text, as its editor needs it."""
    item = await face.services.items.show(ref, fetch=True, timeout_s=_FETCH_SECONDS, hidden=True)
    if item.text is None or item.text_state is not TextState.WHOLE:
        raise DomainError(ErrorCode.CONFLICT, "Its text cannot be edited here: it is too long, or none.")
    return item


async def _open(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    item = await editable(face, request.match_info["item"])
    return face.page(request, "edit.html", values=values_of(item), **await context_of(face, item))


async def _edit(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    item = await face.services.items.show(ref, fetch=False, timeout_s=_FETCH_SECONDS)

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        change = EditRequest(
            text=await sheet.attach(audience_of_files(item)),
            title=sheet.title or None,
            tags=sheet.tags,
            base=sheet.values.get("base") or None,
        )
        published = await face.services.items.edit(ref, change)
        return f"/items/{published.item}", published.warnings

    return await submitted(request, save, "edit.html", **await context_of(face, item))


async def context_of(face: Face, item: ItemDetail) -> dict[str, Any]:
    """Gather what editor.html shows of the item that is edited."""
    readers = await face.readers(item, await face.speakers())
    return {"item": item, "readers": readers, "takes_no_files": audience_of_files(item) is None}
