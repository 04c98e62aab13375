"""The view Settings, with the state of this machine and of those around it."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control import recognition
from pkn_protocol.control.meaning import MODEL_BYTES
from pkn_protocol.control.people import Found, Peers, Trust
from pkn_protocol.control.references import PAGE_PORT
from pkn_protocol.control.status import GIVE_LEADS, GIVE_LEADS_WARNING, SettingSource
from pkn_protocol.reach.addresses import is_loopback
from pkn_system import system
from pkn_system.firewall import opening
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, field, go_to
from pknd.faces.web.settings.login import run_service

_SETTINGS = ("name", "default_audience", "max_disk", "lang", "reach", "open_port", GIVE_LEADS)
_SWITCHES = ("mdns", "hidden")
_OPEN_ENDED = ("max_disk", "backup_folder")
# The limits keep the address within the 8 KiB of a request line.
_BOOKMARKLET = (
    "javascript:void(open('http://HOST/bookmarks?'+new URLSearchParams({url:location.href,"
    "title:document.title.slice(0,150),note:String(getSelection()).slice(0,500)}),'_blank','noopener'))"
)


def routes() -> list[web.RouteDef]:
    return [
        web.get("/machine", _show),
        web.get("/settings", _show),
        web.post("/machine", _change),
        web.post("/machine/login", _login),
        web.post("/machine/nightly", _nightly),
        web.post("/machine/skip-release", _skip_release),
        web.post("/machine/defaults", _dismiss_defaults),
        web.post("/machine/leads", _answer_leads),
        web.get("/meaning", _meaning),
        web.post("/meaning", _change_meaning),
        web.get("/recognition", _recognition),
        web.post("/recognition", _change_recognition),
    ]


async def _show(
    request: web.Request, *, trouble: str = "", typed: dict[str, str] | None = None
) -> web.StreamResponse:
    face = request.app[FACE]
    services = face.services
    status, peers, settings, near = await asyncio.gather(
        services.status.status(),
        services.network.directory.list_peers(),
        services.social.settings.settings(),
        face.near(),
    )
    around = [
        (peer, near.by_id(peer.author or "", peer.name or peer.device[:10], claimed=True))
        for peer in peers.peers
        if peer.trust is not Trust.BLOCKED
    ]
    # What holds without a setting is told in words, which the form could not send back.
    values = {
        one.key: "" if one.key in _OPEN_ENDED and one.source is SettingSource.DEFAULT else one.value
        for one in settings.settings
    }
    values |= {"name": status.name} | (typed or {})
    circles = {values["default_audience"], *(one.name for one in await face.writable_circles())}
    try:
        at_login, no_login = await run_service(face.home, "show"), ""
    except DomainError as error:
        at_login, no_login = False, error.message
    return face.render(
        request,
        "machine.html",
        status=422 if trouble else 200,
        state=status,
        around=around,
        values=values,
        circles=sorted(circles - {"private", "trusted", "public"}),
        hint=peers.hint,
        partners_learn=GIVE_LEADS_WARNING,
        unreached=peers.unreached,
        firewall=await asyncio.to_thread(_firewall_advice, peers),
        undelivered=await services.network.deliveries.undelivered(),
        trouble=trouble,
        is_advanced="advanced" in request.query,
        at_login=at_login,
        login_risk=system.login_risk,
        has_usual_port=face.port == PAGE_PORT,
        no_login=no_login,
        words_unseen=await services.library.identity.are_recovery_words_unseen(),
        bookmarklet=_BOOKMARKLET.replace("HOST", request.host),
    )


def _firewall_advice(peers: Peers) -> str:
    """Say how to open an active firewall, unless somebody has come in through it; blocking."""
    addresses = (one.rpartition(":") for one in peers.listen)
    ports = [int(port) for host, _, port in addresses if not is_loopback(host.strip("[]"))]
    if not ports or any(peer.found is Found.INBOUND for peer in peers.peers):
        return ""
    try:
        return next((opening(one, ports[0]) for one in system.firewalls(Path("/"))), "")
    except OSError as error:
        # A managed computer may hide its firewall's state, and Settings must still open.
        log.failure("firewall.unknown", error)
        return ""


async def _change(request: web.Request) -> web.StreamResponse:
    """Save the settings that were changed."""
    face = request.app[FACE]
    fields = await face.form(request)
    now = {one.key: one.value for one in (await face.social.settings.settings()).settings}
    wanted = {key: field(fields, key).strip() for key in _SETTINGS if key in fields}
    wanted |= {key: "true" if key in fields else "false" for key in _SWITCHES}
    try:
        for key, value in wanted.items():
            if value and value != now.get(key):
                await face.social.settings.set(key, value)
    except DomainError as error:
        return await _show(request, trouble=error.message, typed=wanted)
    return go_to("/machine")


async def _login(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    is_on = field(await face.form(request), "login") == "on"
    try:
        await run_service(face.home, "install" if is_on else "remove")
    except DomainError as error:
        return await _show(request, trouble=error.message)
    return go_to("/machine#login")


async def _nightly(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    folder, config = field(await face.form(request), "backup_folder").strip(), face.social.settings
    try:
        await (config.set("backup_folder", folder) if folder else config.unset("backup_folder"))
    except DomainError as error:
        return await _show(request, trouble=error.message, typed={"backup_folder": folder})
    return go_to("/machine#backup")


async def _skip_release(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    await face.services.newer_releases.dismiss()
    return go_to("/" if field(fields, "back") in ("/", "/circle") else "/machine")


async def _dismiss_defaults(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    await face.services.status.dismiss_defaults()
    return go_to("/machine?advanced=1#usual" if "change" in fields else "/")


async def _answer_leads(request: web.Request) -> web.StreamResponse:
    """Take the user's choice whether to name their friends, or note that they have read the default."""
    face = request.app[FACE]
    if choice := field(await face.form(request), "give"):
        await face.social.settings.set(GIVE_LEADS, choice)
    else:
        await face.services.status.dismiss_leads()
    return go_to("/")


async def _meaning(request: web.Request) -> web.StreamResponse:
    """Show the switch of search by meaning, and its progress."""
    face = request.app[FACE]
    status = await face.services.status.status()
    search = request.query.get("search", "")
    question = request.query.get("question", "")
    return face.render(
        request, "meaning.html", meaning=status.meaning, search=search, question=question, sizes=MODEL_BYTES
    )


async def _change_meaning(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    await face.social.settings.set("meaning", field(fields, "model"))
    search = field(fields, "search")
    return go_to(f"/meaning?{urlencode({'search': search})}" if search else "/meaning")


async def _recognition(request: web.Request, **more: Any) -> web.StreamResponse:
    """Show the switch of the recognition of recordings and scans, and its progress."""
    face = request.app[FACE]
    state = await face.library.recognition.state()
    return face.render(request, "recognition.html", state=state, readers=recognition.READERS, **more)


async def _change_recognition(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    if files := field(fields, "files"):
        await face.social.settings.set("recognise", files)
        return go_to("/recognition")
    everything, decline, confirmed = (bool(field(fields, name)) for name in ("all", "decline", "confirmed"))
    item, warning_id = (field(fields, name) or None for name in ("item", "warning_id"))
    asked = recognition.AgainRequest(item, everything, decline, confirmed, warning_id)
    queued = await face.library.recognition.recognise_again(asked)
    return go_to("/recognition") if asked.decline else await _recognition(request, asked=asked, queued=queued)
