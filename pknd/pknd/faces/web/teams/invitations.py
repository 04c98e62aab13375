"""Views of invitations: make one, show it as a message to send, and accept one."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlencode

from aiohttp import web
from markupsafe import Markup

from pkn_protocol.control.invitations import Invitation, InviteRequest, JoinRequest
from pkn_protocol.control.people import ConnectRequest
from pkn_protocol.invitations.invitation import BadInvitation, Flaw
from pkn_protocol.invitations.message import InvitationMessage, write_message
from pkn_protocol.invitations.text import is_friend_invitation, read_invitation
from pknd.base.errors import DomainError
from pknd.faces.web.common.words import moment
from pknd.faces.web.face import FACE, field, go_to
from pknd.faces.web.teams.circles import ask_or_raise
from pknd.faces.web.teams.folders import Run, begin_run
from pknd.faces.web.teams.mailboxes import has_mailbox, mailbox_form

_DIAL_SECONDS = 15.0
_MODULE_PIXELS = 6
_MINUTES = {"day": 24 * 60, "month": 30 * 24 * 60, "year": 365 * 24 * 60}


def routes() -> list[web.RouteDef]:
    return [
        web.post("/invitations", _after_preview),
        web.get(r"/invitations/{number:\d{1,15}}", _show),
        web.post(r"/invitations/{number:\d{1,15}}/file", _download),
        web.post(r"/invitations/{number:\d{1,15}}/remove", _remove),
        web.post("/connect", _after_preview),
        web.post(r"/joins/{number:\d{1,15}}/give-up", _give_up),
    ]


async def preview(request: web.Request, action: str, fields: Mapping[str, Any]) -> web.StreamResponse | None:
    """Show what the new friend will read, if anything, with a form that sends the fields on to `action`."""
    face = request.app[FACE]
    if "previewed" in fields or not (readable := await face.social.people.summarise_readable()).items:
        return None
    kept = {name: field(fields, name) for name in ("name", "lasts", "address")}
    return face.render(request, "readable.html", readable=readable, action=action, kept=kept)


async def _after_preview(request: web.Request) -> web.StreamResponse:
    """Make or accept an invitation. A personal one waits for the user's choice about their earlier notes."""
    face, act = request.app[FACE], _invite if request.path == "/invitations" else _connect
    fields = await face.form(request)
    makes_friend = (
        not field(fields, "circle") if act is _invite else is_friend_invitation(field(fields, "address"))
    )
    if makes_friend and (shown := await preview(request, request.path, fields)) is not None:
        return shown
    if not field(fields, "private"):
        return await act(request, fields)
    run = Run("Making your notes private", lambda later, _: act(later, fields), 0)
    return begin_run(request, run, face.library.trusted_notes.make_private())


async def _invite(request: web.Request, fields: Mapping[str, Any]) -> web.StreamResponse:
    face = request.app[FACE]
    name = " ".join(field(fields, "name").split()) or None
    minutes, circle = _MINUTES.get(field(fields, "lasts")), field(fields, "circle") or None
    made = await face.network.invitations.invite(
        InviteRequest(minutes, name, circle=circle, reader=field(fields, "role") == "reader")
    )
    return go_to(f"/invitations/{made.number}")


async def _find(request: web.Request) -> tuple[Invitation, InvitationMessage]:
    services, number = request.app[FACE].services, int(request.match_info["number"])
    known = (await services.network.invitations.list_invitations()).invitations
    found = next((one for one in known if one.number == number), None)
    if found is None:
        raise web.HTTPNotFound
    inviter = (await services.library.identity.identity()).name
    return found, write_message(found, inviter=inviter, until=moment(found.expires))


async def _show(request: web.Request) -> web.StreamResponse:
    found, message = await _find(request)
    mail = {"subject": message.subject, "body": message.text.replace("\n", "\r\n")}
    return request.app[FACE].render(
        request,
        "invitation.html",
        invitation=found,
        message=message,
        mailto="mailto:?" + urlencode(mail, quote_via=quote),
        code=qr_code(found.invitation),
    )


async def _download(request: web.Request) -> web.StreamResponse:
    await request.app[FACE].form(request)
    found, message = await _find(request)
    if found.kind == "device":
        raise web.HTTPNotFound
    disposition = f"attachment; filename*=UTF-8''{quote(message.file_name)}"
    return web.Response(body=message.text.encode(), headers={"Content-Disposition": disposition})


async def _remove(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.form(request)
    gone = await face.network.invitations.remove(int(request.match_info["number"]))
    if gone.circle in face.library.collections.circle_names():
        return go_to("/circle/people?" + urlencode({"name": gone.circle}))
    return go_to({"device": "/devices", "circle": "/circles"}.get(gone.kind, "/people"))


async def _connect(request: web.Request, fields: Mapping[str, Any]) -> web.StreamResponse:
    """Accept an invitation, or find somebody by the address that they gave."""
    face = request.app[FACE]
    given = field(fields, "address").strip()
    if has_mailbox(given):
        return await mailbox_form(request, {"link": given})
    if _is_invitation(given):
        try:
            joining = await face.network.joins.join(JoinRequest(given, yes=field(fields, "sure") == "yes"))
        except DomainError as error:
            return ask_or_raise(request, error, fields.items(), back="/circles")
        if joining.circle is not None:
            return go_to("/circle?" + urlencode({"name": joining.circle.name}))
        return go_to("/people#invite" if joining.person is None else f"/people/{joining.person.id}")
    async with asyncio.timeout(_DIAL_SECONDS):
        peer = await face.network.directory.connect(ConnectRequest(given))
    return go_to("/people" if peer.author is None else f"/people/{peer.author}/meet")


async def _give_up(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.form(request)
    joining = await face.network.joins.give_up(int(request.match_info["number"]))
    return go_to("/circles" if joining.kind == "circle" else "/people#invite")


def _is_invitation(text: str) -> bool:
    """Tell an invitation, also a damaged one, from an address."""
    try:
        read_invitation(text)
    except BadInvitation as error:
        return error.flaw is not Flaw.NO_INVITATION
    return True


def qr_code(text: str) -> Markup:
    """Draw the QR code, black on white in the dark theme too."""
    import segno

    code = segno.make(text, error="l", micro=False)
    return Markup(code.svg_inline(scale=_MODULE_PIXELS, light="#fff"))  # noqa: S704 - our own drawing
