"""The view that turns search by meaning on and off, and shows its progress."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.meaning import MODEL_BYTES
from pknd.faces.web.face import FACE, field, go_to


def routes() -> list[web.RouteDef]:
    return [web.get("/meaning", _show), web.post("/meaning", _change)]


async def _show(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    status = await face.services.status.status()
    return face.render(request, "meaning.html", meaning=status.meaning, sizes=MODEL_BYTES)


async def _change(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.services.config.set("meaning", field(await face.form(request), "model"))
    return go_to("/meaning")
