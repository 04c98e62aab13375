"""Edit: the editor for the next version of an item."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import BY_SUGGESTION, NOT_AT_ALL, EditRequest, ItemDetail, TextState
from pknd.base.errors import DomainError
from pknd.faces.web.editor import Sheet, audience_of_files, submitted, values_of
from pknd.faces.web.face import FACE, Face
from pknd.library.authoring.successors import refusal

_FETCH_SECONDS = 10.0


def routes() -> list[web.RouteDef]:
    return [web.get("/items/{item}/edit", _open), web.post("/items/{item}/edit", _edit)]


async def editable(face: Face, ref: str) -> ItemDetail:
    """Fetch an item with its whole text, as its editor needs it."""
    item = await face.services.items.show(ref, fetch=True, timeout_s=_FETCH_SECONDS, hidden=True)
    if item.text is None or item.text_state is not TextState.WHOLE:
        raise DomainError(ErrorCode.CONFLICT, "Its text cannot be edited here: it is too long, or none.")
    if item.editing == NOT_AT_ALL:
        raise DomainError(
            ErrorCode.NOT_YOURS, "You cannot change it, because you are no longer in its circle."
        )
    return item


async def _open(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    item = await editable(face, request.match_info["item"])
    if item.editing == BY_SUGGESTION:
        raise refusal(item.kind, item.item)
    if item.id not in item.heads:
        # The old text takes the place of the current one.
        current = await face.services.items.show(item.item, fetch=True, timeout_s=_FETCH_SECONDS)
        item = replace(item, shown=current.shown)
    return face.page(request, "edit.html", values=values_of(item), **await context_of(face, item))


async def _edit(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    item = await face.services.items.show(ref, fetch=False, timeout_s=_FETCH_SECONDS)

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        change = await change_in(sheet, audience_of_files(item))
        published = await face.services.items.edit(ref, change)
        return f"/items/{published.item}", published.warnings

    return await submitted(request, save, "edit.html", **await context_of(face, item))


async def change_in(sheet: Sheet, audience: str | None) -> EditRequest:
    """Read the edit in a form. Its files are for `audience`."""
    return EditRequest(
        text=await sheet.attach(audience),
        title=sheet.title or None,
        tags=sheet.tags,
        shown=tuple(sheet.values.get("base", "").split()),
    )


async def context_of(face: Face, item: ItemDetail) -> dict[str, Any]:
    """Gather what editor.html shows of the item that is edited."""
    readers = await face.readers(item, await face.speakers())
    return {"item": item, "readers": readers, "takes_no_files": audience_of_files(item) is None}
