"""The welcome views of the first visit, where the user joins a team, creates a team, or writes notes.

The form for joining a team is also used after the first visit.
"""

import asyncio
from collections.abc import Mapping
from functools import partial
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import JoinRequest
from pkn_protocol.invitations.invitation import Kind
from pkn_protocol.invitations.message import (
    INVITER_LABEL,
    MAX_FILE_BYTES,
    TEAM_LABEL,
    read_message_field,
)
from pkn_protocol.invitations.text import is_friend_invitation
from pkn_protocol.text.encodings import decode_text
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.frontends.web.common.trees import TreeView
from pknd.frontends.web.context import CONTEXT, WebContext, form_field, redirect_to
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.settings.login import try_install_service
from pknd.frontends.web.teams.invitations import preview_readable_items
from pknd.frontends.web.teams.mailboxes import has_mailbox, mailbox_form
from pknd.social.circles.control.arguments import validate_circle_name
from pknd.storage.store.changes import Topic

_FRONT_PAGE_SECONDS = 6.0
"""The longest wait for a team's front page to arrive after the user has joined.

If the team has no front page, the wait always takes this long.
"""
_DEBOUNCE_SECONDS = 0.1
_NOBODY_REACHED_WARNING = (
    "Nobody who can let you in was reached. pkn goes on trying until the invitation expires."
)
_FORM_FIELD_NAMES = ("name", "link", "team", "login", "sure")


def routes() -> list[WebRoute]:
    return [
        get("/welcome", _show_welcome),
        post("/welcome", _submit_form),
        get("/join", _show_join_form),
        post("/join", _submit_form),
    ]


async def _show_welcome(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    choice = request.query.get("way", "")
    if not await context.items.identity.needs_name():
        return redirect_to("/")
    if choice in ("team", "notes"):
        return _render_form(request, choice, await _form_defaults(context))
    return context.render(request, "welcome/ways.html")


async def _show_join_form(request: web.Request) -> web.StreamResponse:
    """Show the form for joining, filled in if an invitation file was opened. No peer is contacted."""
    context = request.app[CONTEXT]
    form_values = await _form_defaults(context)
    invitation = context.opened_invitations.get(request.query.get("offer", ""))
    if invitation is None:
        return _render_form(request, "join", form_values)
    try:
        is_team = context.network.joins.check_invitation(invitation).kind is Kind.CIRCLE
    except DomainError as error:
        return _render_form(request, "join", form_values, failure=error)
    offer = {
        "is_team": is_team,
        "team": read_message_field(invitation, TEAM_LABEL),
        "inviter": read_message_field(invitation, INVITER_LABEL),
    }
    return _render_form(request, "join", form_values | {"link": invitation}, offer=offer)


async def _form_defaults(context: WebContext) -> dict[str, str]:
    if not await context.items.identity.needs_name():
        return {}
    return {"name": "", "login": "" if system.login_risk else "on"}


def _render_form(
    request: web.Request,
    choice: str,
    form_values: Mapping[str, str],
    *,
    failure: DomainError | None = None,
    offer: Mapping[str, object] | None = None,
) -> web.StreamResponse:
    return request.app[CONTEXT].render(
        request,
        "welcome/form.html",
        status=422 if failure else 200,
        way=choice,
        is_new="name" in form_values,
        typed={**dict.fromkeys(_FORM_FIELD_NAMES, ""), **form_values},
        trouble=failure,
        offer=offer,
        login_risk=system.login_risk,
    )


async def _submit_form(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    form_values = {name: form_field(fields, name).strip() for name in _FORM_FIELD_NAMES if name in fields}
    if await context.items.identity.needs_name():
        form_values.setdefault("name", "")
    if isinstance(upload := fields.get("file"), web.FileField):
        with upload.file as file:
            data = await asyncio.to_thread(file.read, MAX_FILE_BYTES)
            form_values["link"] = await asyncio.to_thread(decode_text, data)
    link = form_values.get("link", "")
    if link or request.path == "/join":
        choice = "join"
    elif "team" in form_values:
        choice = "team"
    else:
        choice = "notes"
    preview_page = (
        await preview_readable_items(request, "/connect", {"address": link})
        if is_friend_invitation(link)
        else None
    )
    try:
        address, warnings = await _apply_welcome_choice(
            context, choice if preview_page is None else "notes", form_values
        )
    except DomainError as error:
        return _render_form(request, choice, form_values, failure=error)
    if form_values.get("login"):
        warnings += await try_install_service(context.home)
    redirect = context.redirect_with_warnings(request, address, warnings)
    if preview_page is not None:
        return preview_page
    return await mailbox_form(request, {"link": link}) if has_mailbox(link) else redirect


async def _apply_welcome_choice(
    context: WebContext, choice: str, form_values: Mapping[str, str]
) -> tuple[str, list[str]]:
    """Set the user's name, and carry out their choice. Return the next URL, and warnings to show there."""
    link = form_values.get("link", "")
    if form_values.get("name") == "":
        raise DomainError(ErrorCode.BAD_REQUEST, "type your name")
    if choice == "team":
        validate_circle_name(form_values["team"])
    if choice == "join":
        if not link:
            raise DomainError(ErrorCode.BAD_REQUEST, "paste the invitation, or choose its file")
        context.network.joins.check_invitation(link)
    if "name" in form_values:
        # Before the rest, because a team lists people by the name that they have when they join.
        await context.social.settings.set("name", form_values["name"])
        await context.network.devices.save_default_name()
    if choice == "notes":
        return "/write?to=private", []
    if choice == "team":
        return _team_address(
            (await context.social.circles.create(form_values["team"], CircleRequest())).name
        ), []
    return (
        ("/", [])
        if has_mailbox(link)
        else await _accept_invitation(context, JoinRequest(link, yes="sure" in form_values))
    )


async def _accept_invitation(context: WebContext, join_request: JoinRequest) -> tuple[str, list[str]]:
    join_result = await context.network.joins.join(join_request)
    if join_result.person is not None and join_result.circle is None:
        return f"/people/{join_result.person.id}", []
    if join_result.circle is None:
        return ("/circles", []) if join_result.kind == "circle" else ("/people", [_NOBODY_REACHED_WARNING])
    has_front_page = partial(_has_front_page, context, join_result.circle.name)
    await context.changes.wait_until(
        has_front_page, Topic.COMMITS, seconds=_FRONT_PAGE_SECONDS, gather=_DEBOUNCE_SECONDS
    )
    return _team_address(join_result.circle.name), []


def _team_address(name: str) -> str:
    return "/circle?" + urlencode({"name": name})


async def _has_front_page(context: WebContext, circle: str) -> bool:
    view = TreeView(
        await context.items.collections.branch(TreeRequest(circle, limit=1)), await context.known_people()
    )
    return any(entry.is_front for entry in view.folder.entries)
