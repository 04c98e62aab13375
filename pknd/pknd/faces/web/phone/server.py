"""The server for phones: its guard, and the view that pairs a browser."""

from __future__ import annotations

import asyncio

from aiohttp import web

from pkn_protocol.reach.addresses import is_public
from pknd.faces.control.acts import Acts
from pknd.faces.web import arriving
from pknd.faces.web.face import COOKIE, FACE, ON_PHONE, Face, cookie_name, field, go_to
from pknd.faces.web.phone.access import is_neighbour
from pknd.faces.web.phone.allowed import ALLOWED
from pknd.faces.web.server import COOKIE_SECONDS, Handler, all_routes, assembled, refused

_PAIR = "/pair/{code}"
_OPEN = (_PAIR, "/static/{name}")
_MODELS = ("iPhone", "iPad", "Android")


def phone_application(face: Face, acts: Acts) -> web.Application:
    """Make the application with the allowed views. It lacks the handlers of all others."""
    routes = [
        one if (one.method, one.path) in ALLOWED else web.route(one.method, one.path, _closed)
        for one in all_routes()
    ]
    made = assembled(face, acts, _guarded, [web.get(_PAIR, _offer), web.post(_PAIR, _pair), *routes])
    made[ON_PHONE] = True
    return made


@web.middleware
async def _guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Admit only our own requests from a paired browser. No header of a proxy gives any right."""
    face, transport = request.app[FACE], request.transport
    if transport is None:
        raise ConnectionResetError("the browser went away")
    outer, remote = face.phones.outer_address, request.remote or ""
    if outer is None and is_public(remote) and not await asyncio.to_thread(is_neighbour, remote):
        return refused(request, "network")
    # The address that was dialled stays right when the machine gets another one.
    own = {"https://{}:{}".format(*transport.get_extra_info("sockname")), outer}
    if (site := f"https://{request.host.lower().removesuffix(':443')}") not in own:
        return refused(request, "host")
    if request.headers.get("Origin", site) not in own:
        return refused(request, "origin")
    resource = request.match_info.route.resource
    if resource is not None and resource.canonical in _OPEN:
        return await handler(request)
    if request.headers.get("Sec-Fetch-Site", "none") not in ("same-origin", "none"):
        if (request.method, request.path) == ("GET", "/"):
            # Other apps of a phone count as other sites.
            return face.render(request, "arriving.html", onward="/")
        return arriving.arrival(request) if arriving.is_arrival(request) else refused(request, "site")
    cookie = request.cookies.get(_cookie_name(face), "")
    if not await face.phones.paired.knows(cookie):
        return _unpaired(request)
    request[COOKIE] = cookie
    with face.phones.paired.serving(cookie, transport.abort):
        return await handler(request)


async def _offer(request: web.Request) -> web.StreamResponse:
    """Show the button that pairs. Scanners fetch an address for a preview, so this uses nothing up."""
    face = request.app[FACE]
    if not face.phones.paired.is_code(request.match_info["code"]):
        return await _too_late(request)
    model = next((one for one in _MODELS if one in request.headers.get("User-Agent", "")), "Phone")
    return face.render(request, "phone/pair.html", name=model)


async def _pair(request: web.Request) -> web.StreamResponse:
    face, code = request.app[FACE], request.match_info["code"]
    paired, cookie = face.phones.paired, None
    # Before the form is read: a stranger may send a large one.
    if paired.is_code(code):
        address = request.headers.get("Origin", f"https://{request.host}")
        cookie = await paired.pair(code, field(await request.post(), "name"), address)
    if cookie is None:
        return await _too_late(request)
    response = go_to("/")
    response.set_cookie(
        _cookie_name(face), cookie, max_age=COOKIE_SECONDS, secure=True, httponly=True, samesite="Strict"
    )
    return response


async def _too_late(request: web.Request) -> web.Response:
    """Answer a code that is not good. The browser that used it may have it in its history."""
    face = request.app[FACE]
    is_paired = await face.phones.paired.knows(request.cookies.get(_cookie_name(face), ""))
    return go_to("/") if is_paired else _unpaired(request)


async def _closed(request: web.Request) -> web.StreamResponse:
    return request.app[FACE].trouble(request, 403, "This works only on your computer.")


def _unpaired(request: web.Request) -> web.Response:
    return request.app[FACE].render(request, "phone/unpaired.html", status=403)


def _cookie_name(face: Face) -> str:
    return f"__Host-{cookie_name(face.phones.paired.port)}"
