"""The view of a team's mailbox. Its form also serves for joining, and for bringing a team back."""

from __future__ import annotations

import re
from collections.abc import Mapping
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.invitations import JoinRequest
from pkn_protocol.control.mailboxes import GuestDecision, MailboxPlace, MailboxRequest
from pkn_protocol.invitations.invitation import BadInvitation
from pkn_protocol.invitations.text import read_invitation
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, field, go_to

_TYPED = ("name", "link", "restores", "place", "user", "hint")
"""The fields that a refused form shows again. The password is not among them."""
_LOGIN = re.compile(r"://[^/]*:.*@")


def routes() -> list[web.RouteDef]:
    return [web.get("/circle/mailbox", _show), web.post("/circle/mailbox", _act)]


def has_mailbox(link: str) -> bool:
    try:
        return read_invitation(link).mailbox
    except BadInvitation:
        return False


async def mailbox_form(
    request: web.Request, given: Mapping[str, str], trouble: DomainError | None = None
) -> web.StreamResponse:
    face, typed = request.app[FACE], {name: given.get(name, "") for name in _TYPED}
    typed["place"] = _LOGIN.sub("://", typed["place"])
    mailbox = circle = None
    if not (typed["link"] or typed["restores"]):
        mailbox = await face.services.mailboxes.mailbox(typed["name"])
        circle = next((one for one in await face.circles() if one.name == mailbox.circle), None)
    return face.render(
        request,
        "mailbox/form.html",
        status=422 if trouble else 200,
        typed=typed,
        trouble=trouble,
        mailbox=mailbox,
        is_admin=bool(circle and circle.admin),
    )


async def _show(request: web.Request) -> web.StreamResponse:
    name = request.query.get("name")
    return await mailbox_form(request, {"name": name} if name else {"restores": "yes"})


async def _act(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields, desk = await face.form(request), face.services.mailboxes
    typed, act = {name: field(fields, name).strip() for name in _TYPED}, field(fields, "act")
    place = MailboxPlace(typed["place"], typed["user"], field(fields, "password"))
    is_sure = field(fields, "sure") == "yes"
    try:
        if typed["link"]:
            return await _join(request, JoinRequest(typed["link"], None, is_sure, None if act else place))
        if act in ("off", "end"):
            mailbox = await (desk.stop if act == "off" else desk.end)(typed["name"])
        elif act in ("admit", "decline"):
            mailbox = await desk.decide(typed["name"], GuestDecision(field(fields, "guest"), act == "admit"))
        else:
            mailbox = await desk.use(typed["name"], MailboxRequest(place, typed["hint"] or None, is_sure))
    except DomainError as error:
        return await mailbox_form(request, typed, error)
    if not (mailbox.address or mailbox.circle in face.library.collections.circle_names()):
        return go_to("/circles")
    view = "/circle" if typed["restores"] and not mailbox.waits_until else "/circle/mailbox"
    return go_to(f"{view}?{urlencode({'name': mailbox.circle})}")


async def _join(request: web.Request, wanted: JoinRequest) -> web.StreamResponse:
    joining = await request.app[FACE].services.mailboxes.join(wanted)
    return go_to("/circle?" + urlencode({"name": joining.circle.name}) if joining.circle else "/circles")
