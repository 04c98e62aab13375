"""Clicks that come from another site, such as a link in a chat or the bookmarklet.

Browsers send no cookie with them. They get a view that is the same for everybody and has no data. That view
goes on by a request of its own, which passes the guard like any other.
"""

from __future__ import annotations

import re

from aiohttp import web

from pknd.faces.web.face import FACE, browser_port, cookie_name, go_to
from pknd.faces.web.gate import HOST

_ENTRANCE = re.compile(r"/items/bafyrei[a-z2-7]{52}(?:@[0-9]{1,6})?|/bookmarks")
"""Views that publish nothing and ask no site when they are opened. A title could be guessed; an id cannot."""
_ONWARD = "/open"
"""To the same address with a fragment a browser would only scroll."""
_COOKIE = re.compile(r"pkn-([1-9][0-9]{3,4})")


def routes() -> list[web.RouteDef]:
    return [web.get(_ONWARD + "/{path:.+}", _onward)]


def is_arrival(request: web.Request) -> bool:
    """Tell whether a request opens an entrance in a tab. Frames, pictures, scripts and forms do not."""
    return (
        request.method == "GET"
        and request.headers.get("Sec-Fetch-Mode") == "navigate"
        and request.headers.get("Sec-Fetch-Dest") == "document"
        and "Sec-Purpose" not in request.headers
        and _ENTRANCE.fullmatch(request.path) is not None
    )


def arrival(request: web.Request) -> web.Response:
    """Go on at once after a click of the user. After a script's navigation the user has to click here."""
    is_click = request.headers.get("Sec-Fetch-User") == "?1"
    onward = _ONWARD + request.rel_url.raw_path_qs
    return request.app[FACE].render(request, "arriving.html", onward=onward, at_once=is_click)


def unknown_browser(request: web.Request) -> web.Response:
    """Answer a browser without our cookie. Copied links have the usual port, which only one user has.

    Cookies are shared by all ports, so their names tell the port of this browser's own daemon.
    """
    face, path = request.app[FACE], request.path.removeprefix(_ONWARD)
    others = []
    if path.startswith("/items/") and _ENTRANCE.fullmatch(path):
        names = (name for name in request.cookies if name != cookie_name(browser_port(request)))
        ports = (found[1] for name in names if (found := _COOKIE.fullmatch(name)))
        others = [(port, f"http://{HOST}:{port}{path}") for port in ports]
    if others:
        return face.render(request, "arriving.html", others=others)
    if is_arrival(request):
        # Safari keeps the cookie back when a link from another site is reloaded, but sends it after a click.
        onward = _ONWARD + request.rel_url.raw_path_qs
        return face.render(request, "arriving.html", status=403, onward=onward)
    return face.stranger(request)


async def _onward(request: web.Request) -> web.StreamResponse:
    if not _ENTRANCE.fullmatch(path := request.path.removeprefix(_ONWARD)):
        raise web.HTTPNotFound
    query = request.rel_url.raw_query_string
    return go_to(f"{path}?{query}" if query else path)
