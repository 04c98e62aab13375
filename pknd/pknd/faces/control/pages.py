"""Routes of texts by several people: merging, cutting, comparing versions."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.pages import CutRequest, MergeRequest
from pknd.base.errors import DomainError
from pknd.base.services import PagesService
from pknd.faces.control.acts import Acts
from pknd.faces.control.items import DEFAULT_PAYLOAD_MS, MOST_WAIT_MS
from pknd.faces.control.replies import reply
from pknd.faces.control.requests import TEXT_BODY_BYTES, Parameters, check_path, read_shape, reference


def routes(pages: PagesService, acts: Acts) -> list[web.RouteDef]:
    async def merge(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        wait = _wait(parameters)
        parameters.done()
        wanted = await read_shape(request, MergeRequest, TEXT_BODY_BYTES)
        return reply(await pages.merge(reference(request, "item"), wanted, timeout_s=wait))

    async def cut(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, CutRequest, TEXT_BODY_BYTES)
        if (wanted.path is None) == (wanted.text is None):
            raise DomainError(ErrorCode.BAD_REQUEST, "a cutting needs a text", "give one of path and text")
        if wanted.path is not None:
            check_path(wanted.path)
        return reply(await pages.cut(reference(request, "item"), wanted), 201)

    async def changes(request: web.Request) -> web.StreamResponse:
        parameters = Parameters(request)
        before, after = parameters.text("before"), parameters.text("after")
        wait = _wait(parameters)
        parameters.done()
        return reply(await pages.changes(reference(request, "item"), before, after, timeout_s=wait))

    async def drop_old(request: web.Request) -> web.StreamResponse:
        return reply(await pages.drop_old(reference(request, "item")))

    return [
        web.delete("/v1/items/{item}/history", acts.whole(drop_old)),
        web.post("/v1/items/{item}/merge", acts.whole(merge)),
        web.post("/v1/items/{item}/cut", acts.whole(cut)),
        web.get("/v1/items/{item}/changes", changes),
    ]


def _wait(parameters: Parameters) -> float:
    """Seconds to wait for texts that are not on this machine."""
    wait = parameters.number("timeout_ms", least=1, most=MOST_WAIT_MS) or DEFAULT_PAYLOAD_MS
    return wait / 1000
