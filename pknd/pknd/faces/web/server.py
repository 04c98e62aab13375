"""The server of the web interface. It serves only this machine's browser that `pkn web` opened."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from aiohttp import web
from aiohttp.typedefs import Middleware
from cachetools import LRUCache

from pkn_protocol.control.errors import http_status
from pkn_protocol.control.items import MAX_COPIED_BYTES
from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.faces.control.acts import Acts
from pknd.faces.control.opening import opening_results
from pknd.faces.control.replies import explained
from pknd.faces.web import arriving, static_files
from pknd.faces.web.common import sidebar
from pknd.faces.web.editors import copies, drafts, editing, margin, preview, suggestions, together, writing
from pknd.faces.web.face import COOKIE, FACE, Face, browser_port, cookie_name, go_to, own_address
from pknd.faces.web.gate import HOST
from pknd.faces.web.imports import importing, sources
from pknd.faces.web.imports.uploads import keep_uploads
from pknd.faces.web.news import feeds, home, inbox, notifications, watching
from pknd.faces.web.pages import (
    linked_texts,
    reading,
    remarks,
    sharing,
    shelf,
    sign_offs,
    signature_check,
    trash,
    unsent_comments,
    versions,
)
from pknd.faces.web.phone import settings as phone_settings
from pknd.faces.web.questions import asking, enclosures, listing, model_offer
from pknd.faces.web.search import searching, typing_help
from pknd.faces.web.sent_forms import SentForms
from pknd.faces.web.settings import devices, machine, own_data, restoring, review, welcome
from pknd.faces.web.teams import circles, collections, folders, invitations, mailboxes, people

COOKIE_SECONDS = 400 * 24 * 3600
"""The longest that browsers keep one."""
_FORM_BYTES = MAX_COPIED_BYTES
_OPEN = ("/static/", "/enter/", "/feeds/")
"""Addresses that need no cookie: they show nothing of anybody, or hold a secret themselves."""
_OF_PROXIES = ("Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP", "Via")
"""A reverse proxy belongs before the port for phones. Here it gets feeds alone."""

_POLICY = "; ".join(
    (
        "default-src 'none'",
        "script-src 'self'",
        "style-src 'self'",
        "img-src 'self' blob: data:",
        "media-src 'self'",
        "connect-src 'self' blob:",
        "form-action 'self'",
        "frame-ancestors 'none'",
        "base-uri 'none'",
    )
)
_HEADERS = {
    "Content-Security-Policy": _POLICY,
    "X-Content-Type-Options": "nosniff",
    # With "no-referrer" browsers would hide the origin of the own forms too.
    "Referrer-Policy": "same-origin",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


def application(face: Face, acts: Acts) -> web.Application:
    """Make the application with all views. `acts` completes each change, even if the browser leaves."""
    made = assembled(face, acts, _guarded, all_routes())
    made.cleanup_ctx.append(keep_uploads)
    return made


def all_routes() -> list[web.RouteDef]:
    faces = (
        home,
        welcome,
        inbox,
        notifications,
        asking,
        listing,
        model_offer,
        typing_help,
        searching,
        reading,
        linked_texts,
        arriving,
        writing,
        editing,
        drafts,
        together,
        suggestions,
        preview,
        remarks,
        enclosures,
        unsent_comments,
        margin,
        sign_offs,
        copies,
        importing,
        versions,
        people,
        phone_settings,
        circles,
        mailboxes,
        collections,
        folders,
        invitations,
        machine,
        own_data,
        restoring,
        signature_check,
        review,
        devices,
        feeds,
        sharing,
        shelf,
        watching,
        sidebar,
        sources,
        trash,
    )
    return [web.get("/enter/{token}", _enter), *(route for part in faces for route in part.routes())]


def assembled(face: Face, acts: Acts, guard: Middleware, routes: list[web.RouteDef]) -> web.Application:
    """Put routes and the static files behind a guard."""
    middlewares = [
        guard,
        sidebar.with_sidebar,
        _errors_as_views,
        inbox.counted,
        SentForms(face, acts).once,
        opening_results(face.finding.copies),
    ]
    made = web.Application(middlewares=middlewares, client_max_size=_FORM_BYTES)
    made[FACE], made[sidebar.OPEN] = face, LRUCache(sidebar.MAX_BROWSERS)
    made.cleanup_ctx.append(folders.keep_runs)
    made.on_response_prepare.append(_with_headers)
    made.router.add_get("/static/{name:.+}", static_files.send)
    for route in routes:
        # What changes something is finished, even if the browser goes away.
        handler = route.handler if route.method == "GET" else acts.whole(route.handler)
        made.router.add_route(route.method, route.path, handler)
    return made


async def _with_headers(request: web.Request, response: web.StreamResponse) -> None:
    for name, value in _HEADERS.items():
        response.headers.setdefault(name, value)


async def _enter(request: web.Request) -> web.StreamResponse:
    """Let a browser in that brings an invitation."""
    face, port = request.app[FACE], browser_port(request)
    admitted = face.gate.enter(request.match_info["token"])
    if admitted is None:
        return face.stranger(request)
    cookie, target = admitted
    if face.gate.knows(held := request.cookies.get(cookie_name(port), "")):
        # The forms of the browser's open tabs are bound to it.
        cookie = held
    target = own_address(target) or "/"
    response = go_to(target)
    if request.headers.get("Sec-Fetch-Site") in ("same-site", "cross-site"):
        # A redirect would still count as the other site's request, such as the icon's waiting page.
        response = web.Response(headers={"Refresh": f"0; url={target}"}, content_type="text/html")
    response.set_cookie(
        cookie_name(port), cookie, max_age=COOKIE_SECONDS, httponly=True, samesite="Strict", path="/"
    )
    return response


@web.middleware
async def _guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuse requests that do not come from the web interface itself.

    The host's name is checked, since a site of the web can point its own name to this machine. Other programs
    on this machine share the cookie's host: their requests are told by `Origin` and `Sec-Fetch-Site`.
    """
    face = request.app[FACE]
    port = browser_port(request)
    own = {f"{host}:{port}" for host in (HOST, "localhost")}
    if request.host not in own:
        return refused(request, "host")
    if any(name in request.headers for name in _OF_PROXIES) and not request.path.startswith("/feeds/"):
        return refused(request, "proxy")
    origin = request.headers.get("Origin")
    if origin is not None and origin not in {f"http://{host}" for host in own}:
        return refused(request, "origin")
    is_open = request.path.startswith(_OPEN)
    if request.headers.get("Sec-Fetch-Site", "none") not in ("same-origin", "none") and not is_open:
        return arriving.arrival(request) if arriving.is_arrival(request) else refused(request, "site")
    if is_open:
        return await handler(request)
    cookie = request.cookies.get(cookie_name(port), "")
    if not face.gate.knows(cookie):
        return arriving.unknown_browser(request)
    request[COOKIE] = cookie
    return await handler(request)


def refused(request: web.Request, why: str) -> web.Response:
    # The route instead of the path, which may hold a code that is still good.
    route = request.match_info.route.resource
    log.event("web.refused", LogLevel.WARNING, reason=why, path="" if route is None else route.canonical)
    return web.Response(status=403, text="This page belongs to pkn on this computer.\n")


@web.middleware
async def _errors_as_views(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Turn every failure into a view that says what was wrong and where to go on."""
    try:
        return await handler(request)
    except web.HTTPNotFound:
        return request.app[FACE].trouble(request, 404, "There is no such page.")
    except web.HTTPRequestEntityTooLarge:
        return request.app[FACE].trouble(request, 413, "That is too much for one form.")
    except web.HTTPException:
        raise
    except Exception as error:
        if request.transport is None or request.transport.is_closing():
            raise ConnectionResetError("the browser went away") from None
        told = explained(error, request)
        return request.app[FACE].trouble(request, http_status(told.code), told.message, told.hint)
