"""New texts that begin with another one: from a team's template, or as a copy."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.pages import CutRequest
from pkn_protocol.control.people import Trust
from pkn_protocol.control.shelf import FromTemplateRequest
from pkn_protocol.records.paths import TOP
from pknd.faces.web.common.trees import TreeView, tree_around
from pknd.faces.web.editors.draft_forms import opened, start_of
from pknd.faces.web.editors.editor import BLANK, Sheet, has_visual_editor, submitted
from pknd.faces.web.face import FACE, Face
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED


def routes() -> list[web.RouteDef]:
    return [
        web.get("/templates", _templates),
        web.get("/items/{item}/cut", _open),
        web.post("/items/{item}/cut", _cut),
    ]


async def _templates(request: web.Request) -> web.StreamResponse:
    face, circle = request.app[FACE], request.query.get("circle", "")
    wanted = TreeRequest(circle, None, request.query.get("path", TOP), limit=TreeView.rows)
    tree = TreeView(await face.library.collections.branch(wanted), await face.speakers())
    found = await face.library.shelf.templates(tree.name)
    return face.render(request, "templates.html", tree=tree, templates=found)


async def _open(request: web.Request) -> web.StreamResponse:
    """Open the editor with an item's text. With `to` it is a template, which goes into `folder` there."""
    face, query = request.app[FACE], request.query
    origin = await face.library.templates.fetch_template(request.match_info["item"])
    context = await _context(face, origin)
    values = BLANK | {"text": origin.text or "", "to": context["offered"][0]}
    values["origin"] = await start_of(face, origin) if origin.in_circle else ""
    team = query.get("to", origin.audience)
    circles = [one for one in await face.writable_circles() if one.name == team]
    wanted = FromTemplateRequest(None, team, query.get("folder"))
    if "to" not in query:
        wanted = FromTemplateRequest(f"Copy of {origin.title}", team, origin.folder)
    if circles and (draft := await face.library.templates.draft_page(origin, wanted)):
        # It is the team's new page. A cutting would be offered as a change to its origin.
        values |= {
            "title": draft.title or "",
            "text": draft.text or "",
            "tags": ", ".join(draft.tags),
            "folder": (draft.folder or "").strip("/"),
            "to": team,
        }
        context |= {"action": "/write", "circles": circles, "offered": [team, PRIVATE]}
        context["is_template"] = "to" in query
    return face.render(request, "copy.html", **await opened(request, values), **context)


async def _cut(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    origin = await face.library.items.show(ref, fetch=False, timeout_s=0, related=False)
    context = await _context(face, origin)

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        audience = sheet.values["to"] or context["offered"][0]
        wanted = CutRequest(text=await sheet.attach(audience), title=sheet.title or None, audience=audience)
        published = await face.library.editing.cut(ref, wanted)
        return f"/items/{published.item}", published.warnings

    return await submitted(request, save, "copy.html", **context)


async def _context(face: Face, origin: ItemDetail) -> dict[str, Any]:
    """Gather what the form of a cutting shows. The first of the `offered` readers is the usual one."""
    near, circles = await face.speakers(), await face.writable_circles()
    offered = [PRIVATE]
    if origin.audience == PUBLIC:
        default = (await face.social.settings.setting("default_audience")).value
        offered = [default, PRIVATE, TRUSTED, PUBLIC, *(one.name for one in circles)]
    elif origin.trust is Trust.SELF and origin.audience == TRUSTED:
        offered = [TRUSTED, PRIVATE]
    return {
        "near": near,
        "origin": origin,
        "tree": await tree_around(face, origin, near) if origin.in_circle else None,
        "circles": circles,
        "offered": offered,
        "has_visual": await has_visual_editor(),
    }
