"""Middleware for requests that name a remote search result (an item that only a peer has) or its author.

The middleware stores the item or the author's name locally, so that every route can use it.
"""

from __future__ import annotations

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from pknd.finding.copies.service import Copies


def remote_results_middleware(copies: Copies) -> Middleware:
    """Build the middleware that stores the remote item, or author's name, that a URL's path refers to.

    It does so before the route's handler runs.
    """

    @web.middleware
    async def store_named_result(request: web.Request, handler: Handler) -> web.StreamResponse:
        match_info = request.match_info
        route = match_info.route.resource.canonical.removeprefix("/v1") if match_info.route.resource else ""
        if route.startswith("/items/{"):
            is_read = request.method == "GET" and route.count("/") == 2
            await copies.open_item(
                next(iter(match_info.values())),
                is_read=is_read,
                is_download=route.endswith("/payload"),
                is_local=request.query.get("fetch") in ("0", "false"),
            )
        elif route.startswith("/people/{"):
            await copies.store_author_name(next(iter(match_info.values())))
        return await handler(request)

    return store_named_result
