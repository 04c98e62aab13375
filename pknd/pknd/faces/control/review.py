"""Routes of the review that ends a pause of sharing."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.review import ResumeRequest
from pknd.base.services import ReviewService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import reply
from pknd.faces.control.requests import Parameters, read_shape

_SHARING = ("/v1/items", "/v1/comments", "/v1/import", "/v1/folders", "/v1/circles", "/v1/export/bundle")


def routes(review: ReviewService, acts: Acts) -> list[web.RouteDef]:
    async def show(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await review.review())

    async def resume(request: web.Request) -> web.StreamResponse:
        return reply(await review.resume((await read_shape(request, ResumeRequest)).digest))

    return [web.get("/v1/review", show), web.post("/v1/review", acts.whole(resume))]


def may_share(request: web.Request) -> bool:
    """Tell whether a request can give something to the user's readers."""
    return request.method in ("POST", "PUT", "PATCH") and request.path.startswith(_SHARING)
