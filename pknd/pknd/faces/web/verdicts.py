"""Views for verdicts: giving one, and a circle's texts that need one."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.summaries import ListFilter
from pknd.faces.web.face import FACE, field, go_to


def routes() -> list[web.RouteDef]:
    return [web.post("/items/{item}/verdict", _give), web.get("/unconfirmed", _unconfirmed)]


async def _give(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    wanted = CommentRequest(
        field(fields, "text"),
        reply_to=field(fields, "answer") or None,
        mark=field(fields, "mark"),
        base=tuple(field(fields, "base").split()),
    )
    written = await face.services.remarks.comment(request.match_info["item"], wanted)
    return go_to(f"/items/{written.item}")


async def _unconfirmed(request: web.Request) -> web.StreamResponse:
    face, circle = request.app[FACE], request.query.get("circle") or None
    wanted = ListFilter(audience=circle, cursor=request.query.get("after") or None, unconfirmed=True)
    found = await face.services.items.listed(wanted)
    return face.render(request, "unconfirmed.html", circle=circle, found=found, near=await face.speakers())
