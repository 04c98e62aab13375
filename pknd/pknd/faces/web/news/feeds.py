"""Feeds for other programs on this machine. They have no cookie, so their addresses hold a secret."""

from __future__ import annotations

from aiohttp import web

from pknd.base.errors import DomainError
from pknd.faces.control.contents import byte_range, send_content
from pknd.faces.web.face import FACE

_MAX_SECRET_CHARS = 100


def routes() -> list[web.RouteDef]:
    # Podcast players ask by HEAD first.
    handlers = {"/feeds/{secret}/feed.xml": _feed, "/feeds/{secret}/{item}/{name}": _content}
    return [
        web.route(method, path, handler) for path, handler in handlers.items() for method in ("GET", "HEAD")
    ]


async def _feed(request: web.Request) -> web.StreamResponse:
    known = request.headers.get("If-None-Match", "").strip('W/"')
    try:
        mark, text, media_type = await request.app[FACE].transfer.own_feeds.read(_secret(request), known)
    except DomainError as error:
        raise web.HTTPNotFound from error
    headers = {"ETag": f'"{mark}"', "Cache-Control": "private, no-cache"}
    if text is None:
        return web.Response(status=304, headers=headers)
    return web.Response(body=text, content_type=media_type, charset="utf-8", headers=headers)


async def _content(request: web.Request) -> web.StreamResponse:
    first, last = byte_range(request)
    try:
        content = await request.app[FACE].transfer.own_feeds.read_content(
            _secret(request), request.match_info["item"], first=first, last=last
        )
    except DomainError as error:
        raise web.HTTPNotFound from error
    # A browser saves it, so no script in it runs within the web interface.
    return await send_content(request, content, policy="default-src 'none'; sandbox")


def _secret(request: web.Request) -> str:
    secret = request.match_info["secret"]
    if len(secret) > _MAX_SECRET_CHARS:
        raise web.HTTPNotFound
    return secret
