"""The Settings page, with the state of this machine."""

import asyncio
from functools import partial
from pathlib import Path
from typing import Any

from aiohttp import web

from pkn_protocol.alerts import Urgency
from pkn_protocol.consents import CONSENTS
from pkn_protocol.control import recognition
from pkn_protocol.control.meaning import MODEL_BYTES
from pkn_protocol.control.references import PAGE_PORT
from pkn_protocol.control.status import SettingSource, Status
from pkn_protocol.control.visibility import TEMPORARY, VisibilityRequest
from pkn_protocol.reach.addresses import is_loopback
from pkn_system import system
from pkn_system.firewall import firewall_instructions
from pkn_system.login_files import starts_at_login
from pknd.base import log
from pknd.frontends.web.common.advice import StepLink
from pknd.frontends.web.context import CONTEXT, WebContext, form_field, redirect_to
from pknd.frontends.web.notices.board import NoticeBoard, PageNotice
from pknd.frontends.web.notices.computer import fault_notices
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.settings.login import run_service_command
from pknd.storage.store.settings import NOTICE_READ

_NON_CHECKBOX_SETTINGS = (
    "name",
    "default_audience",
    "max_disk",
    "lang",
    "reach",
    "open_port",
    "lead_texts",
    "hidden",
)
_CHECKBOX_SETTINGS = ("mdns",)
_PLACES_AFTER_CHOICE = {"people": "/people", "settings": "/machine#visible"}
_SETTINGS_BLANK_IF_DEFAULT = ("max_disk",)
# The limits keep the address within the 8 KiB of a request line.
_BOOKMARKLET = (
    "javascript:void(open('http://HOST/bookmarks?'+new URLSearchParams({url:location.href,"
    "title:document.title.slice(0,150),note:String(getSelection()).slice(0,500)}),'_blank','noopener'))"
)


def routes() -> list[WebRoute]:
    return [
        get("/machine", _show_settings),
        get("/settings", _show_settings),
        get("/machine/notices", _show_notices),
        post("/machine", _save_settings, when_removed=True),
        post("/visibility", _choose_networks, when_removed=True),
        post("/machine/login", _set_start_at_login, when_removed=True),
        post("/machine/skip-release", _skip_release, when_removed=True),
        *(post(f"/machine/{code}", partial(_answer_notice, code), when_removed=True) for code in NOTICE_READ),
        get("/meaning", _show_semantic_search),
        post("/meaning", _set_semantic_search, when_removed=True),
        get("/recognition", _show_transcription_and_ocr),
        post("/recognition", _change_recognition, when_removed=True),
    ]


async def _show_settings(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    services = context.services
    status, settings = await asyncio.gather(services.status.status(), services.social.settings.settings())
    # These defaults are described in prose, which the form could not send back as a value.
    values = {
        setting.key: ""
        if setting.key in _SETTINGS_BLANK_IF_DEFAULT and setting.source is SettingSource.DEFAULT
        else setting.value
        for setting in settings.settings
    }
    values["name"] = status.name
    circles = {values["default_audience"], *(circle.name for circle in await context.writable_circles())}
    firewall = await _find_firewall_advice(context, status)
    return context.render(
        request,
        "machine.html",
        state=status,
        values=values,
        circles=sorted(circles - {"private", "trusted", "public"}),
        firewall=firewall,
        discoverability=await services.network.discoverability.describe(),
        temporary_choice=TEMPORARY,
        notices=await _gather_notices(context, status, firewall),
        undelivered=await services.network.deliveries.undelivered(),
        at_login=await asyncio.to_thread(starts_at_login, context.home),
        login_risk=system.login_risk,
        has_usual_port=context.port == PAGE_PORT,
        bookmarklet=_BOOKMARKLET.replace("HOST", request.host),
    )


async def _show_notices(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    status = await context.services.status.status()
    board = await _gather_notices(context, status, await _find_firewall_advice(context, status))
    return context.render(request, "notices/list.html", notices=board)


async def _gather_notices(context: WebContext, status: Status, firewall_advice: str) -> NoticeBoard:
    notices = fault_notices(status.problems, status.alerts, back="/machine", is_removed=status.removed)
    if await context.items.identity.are_recovery_words_unseen():
        advice = "You need them if this computer is lost."
        link = StepLink("Show them", "/backup#recovery")
        notices.append(PageNotice("words", Urgency.FAULT, "Write down your recovery words.", advice, link))
    if firewall_advice and context.team_names() and not status.peers_online:
        link = StepLink("Let them in", "/machine#firewall")
        notices.append(
            PageNotice("firewall", Urgency.FAULT, "A firewall may keep your colleagues out.", link=link)
        )
    return NoticeBoard(notices, "/machine/notices")


async def _find_firewall_advice(context: WebContext, status: Status) -> str:
    """Return instructions for opening the daemon's port in an active firewall, unless a peer has got in."""
    addresses = (address.rpartition(":") for address in status.listen)
    ports = [int(port) for host, _, port in addresses if not is_loopback(host.strip("[]"))]
    if not ports or await context.network.peer_list.has_dialled_in():
        return ""
    return await asyncio.to_thread(_read_firewall_instructions, ports[0])


def _read_firewall_instructions(port: int) -> str:
    try:
        return next((firewall_instructions(firewall, port) for firewall in system.firewalls(Path("/"))), "")
    except OSError as error:
        # A managed computer may hide its firewall's state, and Settings must still open.
        log.failure("firewall.unknown", error)
        return ""


async def _save_settings(request: web.Request) -> web.StreamResponse:
    """Save the settings that were changed."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    keys = (*_NON_CHECKBOX_SETTINGS, *CONSENTS)
    submitted = {key: form_field(fields, key).strip() for key in keys if key in fields}
    submitted |= {key: "true" if key in fields else "false" for key in _CHECKBOX_SETTINGS}
    defaults = {key: None for key in _SETTINGS_BLANK_IF_DEFAULT if submitted.get(key) == ""}
    await context.social.settings.set_together(submitted | defaults)
    return context.redirect_as_saved(request, "/machine")


async def _choose_networks(request: web.Request) -> web.StreamResponse:
    """Become visible, or take that back. The form names the network, since the computer may have moved."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    is_on = "on" in fields
    network = form_field(fields, "on" if is_on else "off")
    await context.network.discoverability.choose(VisibilityRequest(is_on, (network,)))
    return redirect_to(_PLACES_AFTER_CHOICE.get(form_field(fields, "back"), "/"))


async def _set_start_at_login(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    is_on = form_field(await context.read_form(request), "login") == "on"
    await run_service_command(context.home, "install" if is_on else "remove")
    return redirect_to("/machine#login")


async def _skip_release(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    await context.services.newer_releases.dismiss()
    return redirect_to("/" if form_field(fields, "back") in ("/", "/circle") else "/machine")


async def _answer_notice(code: str, request: web.Request) -> web.StreamResponse:
    """Save the user's answer to a notice on privacy. Without one, a notice goes and a question stays."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    consent = next((consent for consent in CONSENTS.values() if consent.code == code), None)
    if consent is not None and consent.form_field in fields:
        await context.social.settings.set(consent.setting, form_field(fields, consent.form_field))
    elif consent is None or consent in context.social.people.view.default_consents:
        await context.services.status.dismiss(code)
    return redirect_to("/machine#visible" if "change" in fields else "/")


async def _show_semantic_search(request: web.Request) -> web.StreamResponse:
    """Show the page that switches semantic search ("search by meaning") on or off, with its progress."""
    context = request.app[CONTEXT]
    status = await context.services.status.status()
    search = request.query.get("search", "")
    suggested = await context.search.model_offers.suggest_model()
    return context.render(
        request, "meaning.html", meaning=status.meaning, search=search, suggested=suggested, sizes=MODEL_BYTES
    )


async def _set_semantic_search(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.social.settings.set("meaning", form_field(await context.read_form(request), "model"))
    return context.redirect_as_saved(request, "/meaning")


async def _show_transcription_and_ocr(request: web.Request, **variables: Any) -> web.StreamResponse:
    """Show the page that switches transcription and OCR ("recognition") on or off, with their progress."""
    context = request.app[CONTEXT]
    state = await context.items.recognition.state()
    speech_model = await context.social.settings.setting("speech_model")
    return context.render(
        request,
        "recognition.html",
        state=state,
        readers=recognition.READERS,
        speech_model=speech_model.value,
        model_bytes=recognition.MODEL_BYTES,
        **variables,
    )


async def _change_recognition(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    if files := form_field(fields, "files"):
        values = {"recognise": files}
        if speech_model := form_field(fields, "speech_model"):
            values["speech_model"] = speech_model
        await context.social.settings.set_together(values)
        return context.redirect_as_saved(request, "/recognition")
    everything, decline, confirmed = (
        bool(form_field(fields, name)) for name in ("all", "decline", "confirmed")
    )
    item, warning_id = (form_field(fields, name) or None for name in ("item", "warning_id"))
    again_request = recognition.AgainRequest(item, everything, decline, confirmed, warning_id)
    queueing_result = await context.items.recognition.recognise_again(again_request)
    return (
        redirect_to("/recognition")
        if again_request.decline
        else await _show_transcription_and_ocr(request, asked=again_request, queued=queueing_result)
    )
