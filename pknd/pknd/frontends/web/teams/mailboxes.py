"""The view of a team's mailbox (encrypted files on a shared drive, through which the team syncs).

The same form is used to join a team through its mailbox, and to restore a team from its mailbox.
"""

from collections.abc import Mapping
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.invitations import JoinRequest
from pkn_protocol.control.mailboxes import GuestDecision, MailboxPlace, MailboxRequest
from pkn_protocol.invitations.invitation import BadInvitation
from pkn_protocol.invitations.text import read_invitation
from pknd.base.errors import DomainError
from pknd.formats.http_client.urls import without_credentials
from pknd.frontends.web.context import CONTEXT, form_field, redirect_to
from pknd.frontends.web.notices.team import mailbox_form_notices
from pknd.frontends.web.routing import WebRoute, get, post

_FIELDS_REFILLED_ON_ERROR = ("name", "link", "restores", "place", "user", "hint")
"""The fields that a refused form shows again. The password is not among them."""


def routes() -> list[WebRoute]:
    return [get("/circle/mailbox", _show_mailbox), post("/circle/mailbox", _handle_action)]


def has_mailbox(link: str) -> bool:
    try:
        return read_invitation(link).mailbox
    except BadInvitation:
        return False


async def mailbox_form(
    request: web.Request, values: Mapping[str, str], failure: DomainError | None = None
) -> web.StreamResponse:
    context = request.app[CONTEXT]
    form_values = {name: values.get(name, "") for name in _FIELDS_REFILLED_ON_ERROR}
    form_values["place"] = without_credentials(form_values["place"])
    mailbox = circle = None
    if not (form_values["link"] or form_values["restores"]):
        mailbox = await context.services.mailboxes.mailbox(form_values["name"])
        circle = next(
            (candidate for candidate in await context.joined_circles() if candidate.name == mailbox.circle),
            None,
        )
    return context.render(
        request,
        "mailbox/form.html",
        status=422 if failure else 200,
        typed=form_values,
        trouble=failure,
        mailbox=mailbox,
        mailbox_notices=mailbox_form_notices(mailbox) if mailbox else (),
        is_admin=bool(circle and circle.admin),
    )


async def _show_mailbox(request: web.Request) -> web.StreamResponse:
    name = request.query.get("name")
    return await mailbox_form(request, {"name": name} if name else {"restores": "yes"})


async def _handle_action(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    mailboxes = context.services.mailboxes
    form_values = {name: form_field(fields, name).strip() for name in _FIELDS_REFILLED_ON_ERROR}
    action = form_field(fields, "act")
    place = MailboxPlace(form_values["place"], form_values["user"], form_field(fields, "password"))
    is_confirmed = form_field(fields, "sure") == "yes"
    try:
        if form_values["link"]:
            return await _join_by_mailbox(
                request, JoinRequest(form_values["link"], None, is_confirmed, None if action else place)
            )
        if action in ("off", "end"):
            mailbox = await (mailboxes.stop if action == "off" else mailboxes.end)(form_values["name"])
        elif action in ("admit", "decline"):
            mailbox = await mailboxes.decide_guest(
                form_values["name"], GuestDecision(form_field(fields, "guest"), action == "admit")
            )
        else:
            mailbox = await mailboxes.use(
                form_values["name"], MailboxRequest(place, form_values["hint"] or None, is_confirmed)
            )
    except DomainError as error:
        return await mailbox_form(request, form_values, error)
    if not (mailbox.address or mailbox.circle in context.items.collections.circle_names()):
        return redirect_to("/circles")
    view = "/circle" if form_values["restores"] and not mailbox.waits_until else "/circle/mailbox"
    return redirect_to(f"{view}?{urlencode({'name': mailbox.circle})}")


async def _join_by_mailbox(request: web.Request, join_request: JoinRequest) -> web.StreamResponse:
    join_result = await request.app[CONTEXT].services.mailboxes.join(join_request)
    return redirect_to(
        "/circle?" + urlencode({"name": join_result.circle.name}) if join_result.circle else "/circles"
    )
