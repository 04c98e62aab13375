"""Views of versions: what changed, joining two versions, bringing one back, and cuttings."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import DIRECTLY, EditRequest, ItemDetail, TextState
from pkn_protocol.control.pages import CutRequest, Merged, MergeRequest
from pkn_protocol.control.people import Trust
from pkn_protocol.control.references import FIRST_VERSION
from pknd.base.errors import DomainError
from pknd.faces.web.differences import choices, chosen, places
from pknd.faces.web.editing import context_of, write_choice
from pknd.faces.web.editor import BLANK, Sheet, submitted
from pknd.faces.web.face import FACE, field, go_to

_WAIT_SECONDS = 10.0
_NUMBER_CHARS = 6


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/changes", _changes),
        web.post("/items/{item}/restore", _restore),
        web.post("/items/{item}/drop", _drop),
        web.get("/items/{item}/merge", _merge),
        web.post("/items/{item}/merge", _join),
        web.get("/items/{item}/cut", _open),
        web.post("/items/{item}/cut", _cut),
    ]


def may_edit(item: ItemDetail) -> bool:
    """Tell whether the user can write versions of an item."""
    return item.editing == DIRECTLY


async def _changes(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    before, after = request.query.get("from") or None, request.query.get("to") or None
    changes = await face.services.editing.changes(ref, before, after, timeout_s=_WAIT_SECONDS)
    history = await face.services.items.history(ref)
    near = await face.near()
    by = near.by_id(
        changes.after.author,
        changes.after.author_name,
        claimed=changes.after.author_claimed,
        own=changes.after.own,
    )
    return face.render(
        request,
        "changes.html",
        changes=changes,
        may_edit=may_edit(await face.services.items.show(ref, fetch=False, timeout_s=_WAIT_SECONDS)),
        places=await asyncio.to_thread(lambda: list(places(changes.diff))),
        by=by,
        near=near,
        versions=history.versions,
    )


async def _restore(request: web.Request) -> web.StreamResponse:
    """Make an old version the newest one."""
    face, ref = request.app[FACE], request.match_info["item"]
    await face.form(request)
    published = await face.services.items.edit(ref, EditRequest(restore=True))
    return go_to(f"/items/{published.item}")


async def _drop(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if field(await face.form(request), "sure") != "yes":
        raise DomainError(ErrorCode.BAD_REQUEST, "say that you are sure")
    dropped = await face.services.editing.drop_old(request.match_info["item"])
    return go_to(f"/items/{dropped.item}")


async def _merge(request: web.Request) -> web.StreamResponse:
    """Lead to the item, whose view has its conflicts and the versions beside its text."""
    item = await request.app[FACE].services.items.show(request.match_info["item"], fetch=False, timeout_s=0)
    return go_to(f"/items/{item.item}#wordings")


async def _join(request: web.Request) -> web.StreamResponse:
    """Settle a conflict, or merge a version, cutting or suggestion."""
    face, ref = request.app[FACE], request.match_info["item"]
    fields = await face.form(request)
    others, text = tuple(field(fields, "merged").split()), None
    if "text" in fields:
        return await _join_written(request, others)
    if choice := field(fields, "keep"):
        return face.saved(request, f"/items/{ref}#wordings", await write_choice(face, ref, choice))
    if beside := field(fields, "take") or field(fields, "discard"):
        item = await face.services.items.show(ref, fetch=False, timeout_s=0)
        if beside not in item.heads or beside in item.shown:
            raise DomainError(ErrorCode.CONFLICT, "the versions have changed meanwhile", "look at them again")
        if "discard" in fields:
            published = await face.services.editing.discard(item.item, [beside])
            return face.saved(request, f"/items/{item.item}", published.warnings)
        others = tuple(one + FIRST_VERSION * (one == item.item) for one in (*item.shown, beside))
    elif other := field(fields, "cutting") or field(fields, "suggestion"):
        others = (other,)
    elif others and "write" not in fields:
        first = await face.services.editing.merge(ref, MergeRequest(others), timeout_s=_WAIT_SECONDS)
        if first.published is not None:
            return go_to(f"/items/{first.item}")
        found = choices(first.text or "")
        picked = [value for name, value in sorted(fields.items(), key=_place) if name.startswith("place-")]
        if found is None or len(picked) != first.conflicts:
            raise DomainError(ErrorCode.CONFLICT, "the versions have changed meanwhile", "look at them again")
        text = chosen(found, [str(pick) for pick in picked])
    merged = await face.services.editing.merge(ref, MergeRequest(others, text=text), timeout_s=_WAIT_SECONDS)
    if merged.published is not None:
        return face.saved(request, f"/items/{merged.item}", merged.published.warnings)
    detail = await face.services.items.show(ref, fetch=False, timeout_s=_WAIT_SECONDS)
    return await _ask(request, detail, merged, in_editor="write" in fields)


async def _ask(
    request: web.Request, detail: ItemDetail, merged: Merged, *, in_editor: bool = False
) -> web.StreamResponse:
    """Let the user settle conflicts: by a choice in each place, or in the editor."""
    face, found = request.app[FACE], choices(merged.text or "")
    if found is None or in_editor or sum(one.open for one in found) != merged.conflicts:
        values = BLANK | {"text": merged.text or "", "merged": " ".join(merged.merged)}
        return face.render(request, "join.html", values=values, **await context_of(face, detail))
    return face.render(request, "merge.html", item=detail, merged=merged, places=found)


async def _join_written(request: web.Request, others: tuple[str, ...]) -> web.StreamResponse:
    """Join versions by a text from the editor."""
    face, ref = request.app[FACE], request.match_info["item"]
    item = await face.services.items.show(ref, fetch=False, timeout_s=_WAIT_SECONDS)

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        wanted = MergeRequest(others, text=await sheet.attach(item))
        merged = await face.services.editing.merge(ref, wanted, timeout_s=_WAIT_SECONDS)
        if merged.published is None:
            raise DomainError(ErrorCode.CONFLICT, "The text still has marks. Take them out.")
        return f"/items/{merged.item}", merged.published.warnings

    return await submitted(request, save, "join.html", **await context_of(face, item))


def _place(named: tuple[str, Any]) -> int:
    number = named[0].removeprefix("place-")
    return int(number) if number.isascii() and number.isdigit() and len(number) < _NUMBER_CHARS else -1


async def _open(request: web.Request) -> web.StreamResponse:
    """The text of an item, to keep a part of it."""
    face, ref = request.app[FACE], request.match_info["item"]
    detail = await face.services.items.show(ref, fetch=True, timeout_s=_WAIT_SECONDS)
    if detail.text is None or detail.text_state is not TextState.WHOLE:
        raise DomainError(ErrorCode.CONFLICT, "a cutting needs a text that is here and not too long")
    if detail.audience == "public":
        default = (await face.services.config.setting("default_audience")).value
        audiences = ["private", "trusted", "public", default]
    else:
        default = detail.audience if detail.trust is Trust.SELF else "private"
        audiences = ["private", default]
    return face.render(request, "cut.html", item=detail, audiences=dict.fromkeys(audiences), default=default)


async def _cut(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    fields = await face.form(request)
    wanted = CutRequest(
        text=field(fields, "text"),
        title=" ".join(field(fields, "title").split()) or None,
        audience=field(fields, "to") or None,
    )
    published = await face.services.editing.cut(ref, wanted)
    return go_to(f"/items/{published.item}")
