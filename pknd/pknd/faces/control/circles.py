"""Routes of circles."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.circles import CircleRequest
from pknd.base.services import CirclesService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import reply
from pknd.faces.control.requests import Parameters, read_shape, reference


def routes(circles: CirclesService, acts: Acts) -> list[web.RouteDef]:
    async def show_all(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await circles.circles())

    async def show(request: web.Request) -> web.StreamResponse:
        return reply(await circles.circle(reference(request, "circle")))

    async def new(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, CircleRequest)
        return reply(await circles.new(reference(request, "circle"), wanted))

    async def add(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, CircleRequest)
        return reply(await circles.add(reference(request, "circle"), wanted))

    async def remove(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, CircleRequest)
        return reply(await circles.remove(reference(request, "circle"), wanted))

    async def delete(request: web.Request) -> web.StreamResponse:
        return reply(await circles.delete(reference(request, "circle")))

    async def leave(request: web.Request) -> web.StreamResponse:
        return reply(await circles.leave(reference(request, "circle")))

    async def join(request: web.Request) -> web.StreamResponse:
        return reply(await circles.join(reference(request, "circle")))

    return [
        web.get("/v1/circles", show_all),
        web.get("/v1/circles/{circle}", show),
        web.post("/v1/circles/{circle}/new", acts.whole(new)),
        web.post("/v1/circles/{circle}/add", acts.whole(add)),
        web.post("/v1/circles/{circle}/remove", acts.whole(remove)),
        web.post("/v1/circles/{circle}/delete", acts.whole(delete)),
        web.post("/v1/circles/{circle}/leave", acts.whole(leave)),
        web.post("/v1/circles/{circle}/join", acts.whole(join)),
    ]
