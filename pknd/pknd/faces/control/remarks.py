"""Routes of remarks: comments, ratings, tags, and passing an item on."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.remarks import CommentRequest, RatingRequest, ShareRequest, TagRequest
from pknd.base.services import ItemsService, RemarksService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import reply
from pknd.faces.control.requests import TEXT_BODY_BYTES, Parameters, read_shape, reference


def routes(items: ItemsService, remarks: RemarksService, acts: Acts) -> list[web.RouteDef]:
    async def comment(request: web.Request) -> web.StreamResponse:
        # A text that is too long gets the limit of comments as its answer, not that of requests.
        wanted = await read_shape(request, CommentRequest, TEXT_BODY_BYTES)
        return reply(await remarks.comment(reference(request, "item"), wanted), 201)

    async def rate(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, RatingRequest)
        return reply(await remarks.rate(reference(request, "item"), wanted.value))

    async def remove_rating(request: web.Request) -> web.StreamResponse:
        return reply(await remarks.rate(reference(request, "item"), None))

    async def tag(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, TagRequest)
        return reply(await remarks.tag(reference(request, "item"), wanted))

    async def share(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, ShareRequest, TEXT_BODY_BYTES)
        return reply(await remarks.share(reference(request, "item"), wanted), 201)

    async def show(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await items.comment(reference(request, "comment")))

    return [
        web.post("/v1/items/{item}/comments", acts.whole(comment)),
        web.put("/v1/items/{item}/rating", acts.whole(rate)),
        web.delete("/v1/items/{item}/rating", acts.whole(remove_rating)),
        web.post("/v1/items/{item}/tags", acts.whole(tag)),
        web.post("/v1/items/{item}/share", acts.whole(share)),
        web.get("/v1/comments/{comment}", show),
    ]
