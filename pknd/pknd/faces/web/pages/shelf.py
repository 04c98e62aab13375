"""Favourites, pins, the mark of a template, and the view of recently viewed pages."""

from __future__ import annotations

from urllib.parse import quote

from aiohttp import web

from pknd.faces.web.face import FACE, field, own_address
from pknd.library.reading.shelf import TEMPLATES_FOLDER


def routes() -> list[web.RouteDef]:
    return [
        web.get("/viewed", _viewed),
        web.post("/items/{item}/favourite", _mark),
        web.post("/items/{item}/pin", _mark),
        web.post("/items/{item}/template", _mark),
    ]


async def _viewed(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    viewed = await face.library.shelf.recently_viewed()
    places = await face.library.collections.folder_labels({(one.audience, one.folder) for one in viewed})
    return face.render(request, "viewed.html", viewed=viewed, places=places)


async def _mark(request: web.Request) -> web.StreamResponse:
    face, ref = request.app[FACE], request.match_info["item"]
    fields, notes = await face.form(request), []
    wanted = field(fields, "wanted") == "yes"
    if request.path.endswith("/pin"):
        await face.library.shelf.set_pinned(ref, enabled=wanted)
    elif request.path.endswith("/template"):
        await face.library.shelf.set_pinned(ref, enabled=wanted, mark_folder=TEMPLATES_FOLDER)
        notes = ["the team finds it under “New from template” now"] * wanted
    else:
        await face.library.shelf.set_favourite(ref, enabled=wanted)
    return face.saved(request, own_address(field(fields, "back")) or f"/items/{quote(ref, safe='')}", notes)
