"""Routes of followed folders."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.folders import FollowRequest, UnfollowRequest
from pknd.base.services import FoldersService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import Streams, reply
from pknd.faces.control.requests import Parameters, check_path, read_shape
from pknd.faces.control.work import work_events


def routes(folders: FoldersService, acts: Acts, streams: Streams) -> list[web.RouteDef]:
    async def listed(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await folders.listed())

    async def follow(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, FollowRequest)
        check_path(wanted.path)
        return await streams.answer(request, work_events(folders.follow(wanted)))

    async def unfollow(request: web.Request) -> web.StreamResponse:
        # A path in the URL would have to be UTF-8.
        wanted = await read_shape(request, UnfollowRequest)
        check_path(wanted.path)
        return reply(await folders.unfollow(wanted.path))

    return [
        web.get("/v1/folders", listed),
        web.post("/v1/folders", follow),
        web.delete("/v1/folders", acts.whole(unfollow)),
    ]
