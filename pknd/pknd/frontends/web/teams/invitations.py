"""Views of invitations: make one, show it as a message to send, and accept one."""

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlencode

from aiohttp import web
from markupsafe import Markup

from pkn_protocol.control.invitations import (
    PRIVATE_ON_ANSWER,
    Invitation,
    InviteRequest,
    JoinRequest,
    host_explanation,
    range_warning,
)
from pkn_protocol.control.people import ConnectRequest
from pkn_protocol.invitations.invitation import BadInvitation, Flaw
from pkn_protocol.invitations.message import InvitationMessage, write_message
from pkn_protocol.invitations.text import is_friend_invitation, read_invitation
from pknd.base.errors import DomainError
from pknd.frontends.web.common.form_errors import FieldError
from pknd.frontends.web.common.words import format_date_time
from pknd.frontends.web.context import CONTEXT, form_field, query_number, redirect_to
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.teams.circles import confirm_or_raise
from pknd.frontends.web.teams.folders import BulkRun, begin_bulk_run
from pknd.frontends.web.teams.mailboxes import has_mailbox, mailbox_form

_TOO_LATE = "it is too late to revoke this invitation"
_GUESTS_STAY = "the link was used: those who joined by it stay in the team, until you remove them here"
_QR_MODULE_PIXELS = 6
_VALIDITY_MINUTES_BY_PERIOD = {"day": 24 * 60, "month": 30 * 24 * 60, "year": 365 * 24 * 60}


def routes() -> list[WebRoute]:
    return [
        post("/invitations", _invite_or_connect),
        get(r"/invitations/{number:\d{1,15}}", _show_invitation),
        post(r"/invitations/{number:\d{1,15}}/file", _download_invitation),
        post(r"/invitations/{number:\d{1,15}}/remove", _remove_invitation, when_removed=True),
        post("/connect", _invite_or_connect),
        post(r"/joins/{number:\d{1,15}}/give-up", _give_up_join, when_removed=True),
    ]


async def preview_readable_items(
    request: web.Request, action: str, fields: Mapping[str, Any]
) -> web.StreamResponse | None:
    """Show which of the user's items a new friend will be able to read.

    The page has a form that continues the original request, by posting `fields` to the URL `action`. Return
    None if there are no such items, or if the user has already seen this preview.
    """
    context = request.app[CONTEXT]
    if "previewed" in fields or not (readable := await context.social.people.summarise_readable()).items:
        return None
    carried_fields = {name: form_field(fields, name) for name in ("name", "lasts", "address")}
    return context.render(request, "readable.html", readable=readable, action=action, kept=carried_fields)


async def _invite_or_connect(request: web.Request) -> web.StreamResponse:
    """Create or accept an invitation.

    If the invitation makes somebody a friend, first show which of the user's existing notes that friend could
    read. The user can then choose to make those notes private.
    """
    context = request.app[CONTEXT]
    handler = _create_invitation if request.path == "/invitations" else _connect
    fields = await context.read_form(request)
    address = form_field(fields, "address")
    makes_friend = (
        not form_field(fields, "circle") if handler is _create_invitation else is_friend_invitation(address)
    )
    if makes_friend and handler is _connect:
        context.network.joins.check_invitation(address)
    if (
        makes_friend
        and (preview_page := await preview_readable_items(request, request.path, fields)) is not None
    ):
        return preview_page
    return await handler(request, fields)


async def _create_invitation(request: web.Request, fields: Mapping[str, Any]) -> web.StreamResponse:
    context = request.app[CONTEXT]
    name = " ".join(form_field(fields, "name").split()) or None
    minutes = _VALIDITY_MINUTES_BY_PERIOD.get(form_field(fields, "lasts"))
    circle = form_field(fields, "circle") or None
    is_for_readers = form_field(fields, "role") == "reader"
    uses = query_number(fields, "uses") if form_field(fields, "uses") else 1
    wanted = InviteRequest(minutes, name, circle=circle, reader=is_for_readers, uses=uses)

    async def invite(*_: object) -> web.StreamResponse:
        invitation = await context.network.invitations.invite(wanted)
        return redirect_to(f"/invitations/{invitation.number}")

    if not form_field(fields, "private"):
        return await invite()
    # A refused invitation must change nothing, and none may exist before the notes are private.
    await context.network.invitations.check(wanted)
    run = BulkRun("Making your notes private", invite, 0)
    return begin_bulk_run(request, run, context.items.trusted_notes.make_private())


async def _find_invitation(request: web.Request) -> tuple[Invitation, InvitationMessage]:
    services = request.app[CONTEXT].services
    number = int(request.match_info["number"])
    invitations = (await services.network.invitations.list_invitations()).invitations
    invitation = next((candidate for candidate in invitations if candidate.number == number), None)
    if invitation is None:
        raise web.HTTPNotFound
    inviter = (await services.items.identity.identity()).name
    return invitation, write_message(invitation, inviter=inviter, until=format_date_time(invitation.expires))


async def _show_invitation(request: web.Request) -> web.StreamResponse:
    invitation, message = await _find_invitation(request)
    mail = {"subject": message.subject, "body": message.text.replace("\n", "\r\n")}
    context = request.app[CONTEXT]
    return context.render(
        request,
        "invitation.html",
        guest=(await context.known_people())[invitation.person] if invitation.person else None,
        invitation=invitation,
        message=message,
        warning=range_warning(invitation),
        host=host_explanation(invitation),
        mailto="mailto:?" + urlencode(mail, quote_via=quote),
        code=qr_code(invitation.invitation),
    )


async def _download_invitation(request: web.Request) -> web.StreamResponse:
    await request.app[CONTEXT].read_form(request)
    invitation, message = await _find_invitation(request)
    if invitation.kind == "device":
        raise web.HTTPNotFound
    disposition = f"attachment; filename*=UTF-8''{quote(message.file_name)}"
    return web.Response(body=message.text.encode(), headers={"Content-Disposition": disposition})


async def _remove_invitation(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    number = int(request.match_info["number"])
    if "forget" not in fields and await context.network.invitations.used_invitation(number):
        return context.redirect_with_warnings(request, f"/invitations/{number}", [_TOO_LATE])
    removed_invitation = await context.network.invitations.remove(number)
    if removed_invitation.is_removal_pending:
        host = host_explanation(removed_invitation)
        return context.render(request, "invitation.html", invitation=removed_invitation, host=host)
    if removed_invitation.circle in context.items.collections.circle_names():
        is_used = removed_invitation.uses_left not in (None, removed_invitation.uses)
        address = "/circle/people?" + urlencode({"name": removed_invitation.circle})
        return context.redirect_with_warnings(request, address, [_GUESTS_STAY] if is_used else [])
    return redirect_to({"device": "/devices", "circle": "/circles"}.get(removed_invitation.kind, "/people"))


async def _connect(request: web.Request, fields: Mapping[str, Any]) -> web.StreamResponse:
    """Accept an invitation, or connect to a peer by its address."""
    context = request.app[CONTEXT]
    address = form_field(fields, "address").strip()
    if has_mailbox(address):
        return await mailbox_form(request, {"link": address})
    if _is_invitation(address):
        makes_private = bool(form_field(fields, "private"))
        try:
            joining = await context.network.joins.join(
                JoinRequest(address, yes=form_field(fields, "sure") == "yes", make_private=makes_private)
            )
        except DomainError as error:
            return confirm_or_raise(request, error, fields.items(), back="/circles")
        if joining.circle is not None:
            return redirect_to("/circle?" + urlencode({"name": joining.circle.name}))
        if joining.awaits_admin:
            return redirect_to("/circles")
        if joining.person is None and makes_private:
            return context.redirect_with_warnings(request, "/people", [PRIVATE_ON_ANSWER])
        return redirect_to("/people" if joining.person is None else f"/people/{joining.person.id}")
    if len(address.split()) != 1:
        raise FieldError("address", "this is neither an invitation nor an address", "paste the whole message")
    peer = await context.network.peer_list.connect(ConnectRequest(address))
    return redirect_to("/people" if peer.author is None else f"/people/{peer.author}/meet")


async def _give_up_join(request: web.Request) -> web.StreamResponse:
    """Stop trying to reach the inviter of an invitation that the user has accepted."""
    context = request.app[CONTEXT]
    await context.read_form(request)
    abandoned_join = await context.network.joins.give_up(int(request.match_info["number"]))
    return redirect_to("/circles" if abandoned_join.kind == "circle" else "/people")


def _is_invitation(text: str) -> bool:
    """Tell whether a text is an invitation, even a damaged one, and not a peer's network address."""
    try:
        read_invitation(text)
    except BadInvitation as error:
        return error.flaw is not Flaw.NO_INVITATION
    return True


def qr_code(text: str) -> Markup:
    """Draw a text as a QR code in SVG. The code is black on white, even in the dark theme."""
    import segno

    code = segno.make(text, error="l", micro=False)
    return Markup(code.svg_inline(scale=_QR_MODULE_PIXELS, light="#fff"))  # noqa: S704 - our own drawing
