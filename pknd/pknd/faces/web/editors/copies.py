"""New texts that begin with another one: from a team's template, or as a copy."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail, TextState
from pkn_protocol.control.pages import CutRequest
from pkn_protocol.control.people import Trust
from pkn_protocol.records.paths import TOP
from pknd.base.errors import DomainError
from pknd.faces.web.common.trees import TreeView, tree_around
from pknd.faces.web.editors.draft_forms import opened, start_of
from pknd.faces.web.editors.editor import BLANK, Sheet, has_visual_editor, submitted
from pknd.faces.web.face import FACE, Face
from pknd.formats.capture.syntax.links import LinkForm, found_links
from pknd.library.links.titles import names_file
from pknd.library.publishing.uploads import file_name, with_ids
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

_FETCH_SECONDS = 10.0


def routes() -> list[web.RouteDef]:
    return [
        web.get("/templates", _templates),
        web.get("/items/{item}/cut", _open),
        web.post("/items/{item}/cut", _cut),
    ]


async def _templates(request: web.Request) -> web.StreamResponse:
    face, circle = request.app[FACE], request.query.get("circle", "")
    wanted = TreeRequest(circle, None, request.query.get("path", TOP), limit=TreeView.rows)
    tree = TreeView(await face.services.collections.branch(wanted), await face.speakers())
    found = [one for name in _sources(face, tree.name) for one in await face.services.shelf.templates(name)]
    return face.render(request, "templates.html", tree=tree, templates=found)


def _sources(face: Face, circle: str) -> list[str]:
    """List the circles whose pages all members of a circle can read: itself, and the team of a section."""
    return [circle, *(one.name for one in face.services.collections.teams() if circle in one.sections)]


async def _open(request: web.Request) -> web.StreamResponse:
    """Open the editor with an item's text. With `to` it is a template, which goes into `folder` there."""
    face, query = request.app[FACE], request.query
    origin = await face.services.items.show(request.match_info["item"], fetch=True, timeout_s=_FETCH_SECONDS)
    if origin.text is None or origin.text_state is not TextState.WHOLE:
        raise DomainError(ErrorCode.CONFLICT, "a copy needs a text that is here and not too long")
    context = await _context(face, origin)
    values = BLANK | {"text": origin.text, "to": context["offered"][0]}
    values["origin"] = await start_of(face, origin) if origin.in_circle else ""
    team = query.get("to", origin.audience)
    circles = [one for one in await face.writable_circles() if one.name == team]
    if circles and origin.audience in _sources(face, team):
        # It is the team's new page. A cutting would be offered as a change to its origin.
        values |= {
            "title": _dated(origin.title, face.now()) if "to" in query else f"Copy of {origin.title}",
            "text": await asyncio.to_thread(_portable, origin),
            "tags": ", ".join(origin.tags),
            "folder": query.get("folder", "") if "to" in query else (origin.folder or "").strip("/"),
            "to": team,
        }
        context |= {"action": "/write", "circles": circles, "offered": [team, PRIVATE]}
        context["is_template"] = "to" in query
    return face.render(request, "copy.html", **await opened(request, values), **context)


async def _cut(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    origin = await face.services.items.show(ref, fetch=False, timeout_s=0, related=False)
    context = await _context(face, origin)

    async def save(sheet: Sheet) -> tuple[str, Sequence[str]]:
        audience = sheet.values["to"] or context["offered"][0]
        wanted = CutRequest(text=await sheet.attach(audience), title=sheet.title or None, audience=audience)
        published = await face.services.editing.cut(ref, wanted)
        return f"/items/{published.item}", published.warnings

    return await submitted(request, save, "copy.html", **context)


async def _context(face: Face, origin: ItemDetail) -> dict[str, Any]:
    """Gather what the form of a cutting shows. The first of the `offered` readers is the usual one."""
    near, circles = await face.speakers(), await face.writable_circles()
    offered = [PRIVATE]
    if origin.audience == PUBLIC:
        default = (await face.services.config.setting("default_audience")).value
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


def _dated(title: str, now: int) -> str:
    """Suggest a title for a page from a template. Two pages with one title would confuse links."""
    name = re.sub(r"(?i)\(?\btemplate\b\)?:?", "", title).strip(" -:")
    return f"{' '.join(name.split())} {datetime.fromtimestamp(now / 1000, UTC).astimezone():%Y-%m-%d}".strip()


def _portable(origin: ItemDetail) -> str:
    """Return a text without its title, and with ids for the paths that only its own record explains."""
    text = re.sub(rf"\A\s*#[ \t]+{re.escape(origin.title)}[ \t\r]*(?:\n\s*\n|\n|\Z)", "", origin.text or "")
    items = {}
    for link in found_links(text):
        is_path = (
            names_file(link.target) if link.form is LinkForm.WIKI else not link.target.startswith("pkn:")
        )
        if is_path and (item := origin.targets.get(link.target)):
            items[file_name(link)] = item + "".join(file_name(link).partition("#")[1:])
    return with_ids(text, items)
