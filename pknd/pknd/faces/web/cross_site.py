"""Handling of clicks that come from another site, such as a link in a chat or the bookmarklet.

Browsers send no cookie with them. They get an interstitial view that is the same for everybody and has no
data. That view goes on by a request of its own, which passes the guard like any other.
"""

from __future__ import annotations

import re

from aiohttp import web

from pknd.faces.web.face import FACE, browser_port, cookie_name, redirect_to
from pknd.faces.web.gate import HOST

_LINKABLE_PATH = re.compile(r"/items/bafyrei[a-z2-7]{52}(?:@[0-9]{1,6})?|/bookmarks")
"""The paths that other sites may link to.

Opening these views publishes nothing and contacts no site. An item must be named by its id, since a title
could be guessed.
"""
_OPEN_PREFIX = "/open"
"""The prefix that makes the second request's address differ. With a fragment a browser would only scroll."""
_COOKIE_NAME = re.compile(r"pkn-([1-9][0-9]{3,4})")


def routes() -> list[web.RouteDef]:
    return [web.get(_OPEN_PREFIX + "/{path:.+}", _redirect_to_view)]


def is_link_navigation(request: web.Request) -> bool:
    """Tell whether a request opens a linkable path in a tab. Frames, pictures, scripts and forms do not."""
    return (
        request.method == "GET"
        and request.headers.get("Sec-Fetch-Mode") == "navigate"
        and request.headers.get("Sec-Fetch-Dest") == "document"
        and "Sec-Purpose" not in request.headers
        and _LINKABLE_PATH.fullmatch(request.path) is not None
    )


def render_interstitial(request: web.Request) -> web.Response:
    """Render the view that leads from another site's link to its target.

    It goes on at once after a click of the user. After a script's navigation the user has to click in it.
    """
    is_click = request.headers.get("Sec-Fetch-User") == "?1"
    next_address = _OPEN_PREFIX + request.rel_url.raw_path_qs
    return request.app[FACE].render(request, "arriving.html", onward=next_address, at_once=is_click)


def answer_unknown_browser(request: web.Request) -> web.Response:
    """Answer a browser without our cookie, and offer the same item at its own daemon if it has one.

    Copied links have the default port, which only one user of a machine has. Cookies are shared by all ports,
    so their names tell the port of this browser's own daemon.
    """
    face = request.app[FACE]
    path = request.path.removeprefix(_OPEN_PREFIX)
    other_daemons = []
    if path.startswith("/items/") and _LINKABLE_PATH.fullmatch(path):
        cookie_names = (name for name in request.cookies if name != cookie_name(browser_port(request)))
        ports = (match[1] for name in cookie_names if (match := _COOKIE_NAME.fullmatch(name)))
        other_daemons = [(port, f"http://{HOST}:{port}{path}") for port in ports]
    if other_daemons:
        return face.render(request, "arriving.html", others=other_daemons)
    if is_link_navigation(request):
        # Safari keeps the cookie back when a link from another site is reloaded, but sends it after a click.
        next_address = _OPEN_PREFIX + request.rel_url.raw_path_qs
        return face.render(request, "arriving.html", status=403, onward=next_address)
    return face.render_not_admitted(request)


async def _redirect_to_view(request: web.Request) -> web.StreamResponse:
    if not _LINKABLE_PATH.fullmatch(path := request.path.removeprefix(_OPEN_PREFIX)):
        raise web.HTTPNotFound
    query = request.rel_url.raw_query_string
    return redirect_to(f"{path}?{query}" if query else path)
