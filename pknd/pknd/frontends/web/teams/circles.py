"""Views of circles: their list, a circle's start page, its people and its settings.

The web interface calls a circle a team.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Any
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.circles import Circle, CircleMember, CircleRequest
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.control.roles import RoleRequest
from pkn_protocol.teams.sections import followed_team
from pknd.base.errors import DomainError
from pknd.frontends.web.common.form_errors import FieldError
from pknd.frontends.web.context import CONTEXT, KnownPeople, WebContext, form_field, redirect_to
from pknd.frontends.web.news.home import needs_personal_home, show_personal_home
from pknd.frontends.web.news.inbox import is_seen_by_user
from pknd.frontends.web.notices.team import team_notices
from pknd.frontends.web.questions.listing import urgent_questions
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.search.model_offer import offer_for_home
from pknd.frontends.web.teams.collections import folder_context
from pknd.frontends.web.teams.recent_changes import recent_change_lines
from pknd.inbox.people import describe_own_departure
from pknd.social.trust.audiences import audience_label, match_left_circles

_MAX_RECENT_CHANGES = 8
_MAX_NEWS = 200
"""The most page changes that are loaded for the list "Since your last visit"."""
_ACTION_ROUTE_PATTERN = (
    "new|add|admit|refuse|remove|admin|role|unlink|accept|delete|leave|join|continue|default|rename"
)
_VIEW_AFTER_ACTION = {"new": "", "join": "", "continue": "", "rename": "/settings", "default": "/settings"}
_PendingNotices = dict[str, list[str]]
"""The warnings from the user's last action in each circle, by the circle's name.

They are kept until the circle's view has shown them.
"""


def routes() -> list[WebRoute]:
    notices: _PendingNotices = {}
    # Names stand in the query: a browser would take a circle ".." out of a path.
    return [
        get("/circles", _show_circles),
        get("/", partial(_show_start_page, notices), phone=True),
        get("/circle", partial(_show_circle_home, notices), phone=True),
        get("/circle/people", partial(_show_circle_people, notices), phone=True),
        get("/circle/settings", partial(_show_circle_settings, notices)),
        get("/circle/notices", _show_circle_notices, phone=True),
        post(f"/circles/{{act:{_ACTION_ROUTE_PATTERN}}}", partial(_handle_action, notices)),
    ]


async def _show_circles(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    known_people = await context.known_people()
    listing = await context.social.circles.circles()
    return context.render(
        request,
        "circles.html",
        circles=[circle for circle in listing.circles if circle.name not in context.teams_of_two()],
        joins=[join for join in (await context.network.joins.list_joins()).joins if join.kind == "circle"],
        near=known_people,
        others=_trusted_people(known_people),
        back=request.query.get("back", ""),
    )


async def _show_start_page(notices: _PendingNotices, request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if (team := context.only_team()) and not await needs_personal_home(context):
        return await _show_circle_home(notices, request, team)
    return await show_personal_home(request)


async def _show_circle_home(
    notices: _PendingNotices, request: web.Request, name: str = ""
) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if not name and (response := await _render_circle_departure_page(request)) is not None:
        return response
    circle = await context.social.circles.circle(name or request.query.get("name", ""), count_copies=False)
    if other_person := context.teams_of_two().get(circle.name):
        return redirect_to(f"/people/{other_person}")
    known_people = await context.known_people()
    variables = _common_template_context(request, notices, circle, known_people)
    variables["notices"] = await team_notices(request, circle, known_people, is_home=circle.joined)
    if not circle.joined:
        return context.render(request, "circle_outside.html", **variables)
    is_start_page = context.only_team() == circle.name
    shelf = context.items.shelf
    tree_request = TreeRequest(circle.name)
    since = await shelf.previous_visit(circle.name, record_visit=is_seen_by_user(request))
    news = since and await recent_change_lines(context, tree_request, limit=_MAX_NEWS, since=since)
    questions = await urgent_questions(context, None if is_start_page else circle.name)
    return context.render(
        request,
        "circle.html",
        model_offer=await offer_for_home(request) if is_start_page else None,
        pinned=await shelf.pinned(circle.name),
        since=since,
        has_news=bool(news and news.lines),
        recent=news
        if news and news.lines
        else await recent_change_lines(context, tree_request, limit=_MAX_RECENT_CHANGES),
        people_address=_circle_address(circle.name, "/people"),
        parent_address=_circle_address(circle.team) if circle.team else "",
        questions_for_you=[question for question in questions if question.needs_user],
        questions=[question for question in questions if not question.needs_user],
        **variables,
        **await folder_context(context, tree_request, known_people),
    )


async def _show_circle_notices(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    circle = await context.social.circles.circle(request.query.get("name", ""), count_copies=False)
    board = await team_notices(request, circle, await context.known_people(), is_home=circle.joined)
    return context.render(request, "notices/list.html", notices=board)


async def _show_circle_people(notices: _PendingNotices, request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if (response := await _render_circle_departure_page(request)) is not None:
        return response
    known_people = await context.known_people()
    circle = await context.social.circles.circle(request.query.get("name", ""))
    if not circle.joined:
        return redirect_to(_circle_address(circle.name))
    circles = {
        joined_circle.name: joined_circle for joined_circle in await context.joined_circles(counted=True)
    }
    member_ids = {member.id for member in _members(circle)}
    team = circles.get(circle.team or "")
    invitations = (await context.network.invitations.list_invitations()).invitations
    return context.render(
        request,
        "circle_people.html",
        notices=await team_notices(request, circle, known_people, is_home=False),
        invitations=[invitation for invitation in invitations if invitation.circle == circle.name],
        others=[
            person
            for person in _trusted_people(known_people)
            if person.id not in member_ids and not circle.team
        ],
        team_others=[member for member in (_members(team) if team else ()) if member.id not in member_ids],
        sections=[(circles[name], _members(circles[name])) for name in circle.sections if name in circles],
        **_common_template_context(request, notices, circle, known_people),
    )


async def _show_circle_settings(notices: _PendingNotices, request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if (response := await _render_circle_departure_page(request)) is not None:
        return response
    circle = await context.social.circles.circle(request.query.get("name", ""), count_copies=False)
    if not circle.joined:
        return redirect_to(_circle_address(circle.name))
    known_people = await context.known_people()
    return context.render(
        request,
        "circle_settings.html",
        notices=await team_notices(request, circle, known_people, is_home=False),
        is_default=(await context.social.settings.setting("default_audience")).value == circle.name,
        **_common_template_context(request, notices, circle, known_people),
    )


async def _render_circle_departure_page(request: web.Request) -> web.StreamResponse | None:
    """Render the page that explains the user's departure from a circle.

    Return None unless the user was in the circle and has no offer to come back.
    """
    context = request.app[CONTEXT]
    name = request.query.get("name", "")
    view = context.social.people.view
    left_circles = match_left_circles(view, name)
    if not left_circles:
        return None
    circle = left_circles[0]
    listed_circles = (await context.social.circles.circles(with_counts=False)).circles
    if any(
        listed_circle.name == name and (listed_circle.continuations or circle.id not in view.joinable_circles)
        for listed_circle in listed_circles
    ):
        return None
    return context.render(
        request,
        "circle_left.html",
        name=name,
        departure=describe_own_departure(view, circle.id),
        is_own_choice=circle.id in view.joinable_circles,
        is_listed=view.me in circle.people,
        has_admins=bool(circle.admins - {view.me}),
        team=audience_label(view, parent_team) if (parent_team := followed_team(circle)) else None,
    )


def _common_template_context(
    request: web.Request, notices: _PendingNotices, circle: Circle, known_people: KnownPeople
) -> dict[str, Any]:
    people = _members(circle)
    return {
        "circle": circle,
        "near": known_people,
        "people": sorted(people, key=lambda member: not member.admin),
        "namesakes": Counter(member.name for member in (*people, *circle.returning, *circle.voided)),
        "has_admin": any(member.admin for member in people),
        "said": notices.pop(circle.name, ()) if is_seen_by_user(request) else (),
    }


def _members(circle: Circle) -> tuple[CircleMember, ...]:
    return circle.members if circle.owner_left else (circle.owner, *circle.members)


def _circle_address(name: str, subpath: str = "") -> str:
    return f"/circle{subpath}?" + urlencode({"name": name})


async def _handle_action(notices: _PendingNotices, request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    name = form_field(fields, "name")
    action = request.match_info["act"]
    people = tuple(person for person in fields.getall("person", ()) if isinstance(person, str))
    circle_request = CircleRequest(
        people,
        form_field(fields, "past") == "yes",
        form_field(fields, "called") or None,
        form_field(fields, "sure") == "yes",
        form_field(fields, "strict") == "yes",
        team=form_field(fields, "team") or None,
        ask=True,
    )
    if action == "add" and not people:
        raise FieldError("person", "nobody is ticked", "tick at least one person")
    was_member = name in context.items.collections.circle_names()
    try:
        if action == "role":
            role = RoleRequest(form_field(fields, "person"), form_field(fields, "role"), circle_request.yes)
            circle = await context.social.roles.set_role(name, role)
        else:
            circle = await _run_action(context, action, name, circle_request)
    except DomainError as error:
        view = "/settings" if action in ("delete", "leave") else "/people"
        back_url = "/circles" if action in ("join", "continue") else _circle_address(name, view)
        return confirm_or_raise(
            request, error, fields.items(), back=back_url, offers_choices=action == "continue"
        )
    if action == "join" and not circle.joined:
        raise DomainError(ErrorCode.CONFLICT, f"you are not in {circle.name} yet", "; ".join(circle.warnings))
    if action == "delete" or not circle.joined:
        confirmations = {
            "delete": [f"you have deleted {name}"],
            "leave": [f"you have left {name}"] * was_member,
        }
        return context.redirect_with_warnings(
            request, "/circles", [*confirmations.get(action, ()), *circle.warnings]
        )
    if "inbox" in fields:
        return redirect_to("/inbox")
    warnings = [warning for warning in circle.warnings if warning != circle.untold]  # A notice says that.
    if action == "add" and circle_request.name:
        warnings += _confirm_member_name(await context.known_people(), people[0], circle_request.name)
    notices[circle.name] = warnings
    return redirect_to(_circle_address(circle.name, _VIEW_AFTER_ACTION.get(action, "/people")))


def _confirm_member_name(known_people: KnownPeople, member: str, name: str) -> list[str]:
    person = known_people[member]
    sentences = [f"the team now calls them “{name}”"]
    if person is not None and person.petname not in (None, name):
        sentences.append(f"you still see your own name for them, “{person.petname}”; change it under People")
    return sentences


async def _run_action(context: WebContext, action: str, name: str, circle_request: CircleRequest) -> Circle:
    circles = context.social.circles
    if action == "default":
        circle = await circles.circle(name)
        await context.social.settings.set("default_audience", circle.name)
        return circle
    if action in ("admin", "delete") and not circle_request.yes:
        await _require_confirmation(context, action, name, circle_request)
    actions_without_request = {"delete": circles.delete, "unlink": circles.revoke_links}
    actions_with_request: dict[str, Callable[[str, CircleRequest], Awaitable[Circle]]] = {
        "new": circles.create,
        "add": circles.add,
        "rename": circles.rename,
        "admit": circles.admit_guests,
        "refuse": circles.refuse_guests,
        "remove": circles.remove,
        "admin": circles.promote,
        "accept": circles.accept_pending,
        "join": circles.join,
        "leave": circles.leave,
        "continue": circles.continue_circle,
    }
    return await (
        actions_without_request[action](name)
        if action in actions_without_request
        else actions_with_request[action](name, circle_request)
    )


async def _require_confirmation(
    context: WebContext, action: str, name: str, circle_request: CircleRequest
) -> None:
    """Raise an error that asks for confirmation before a member is made admin or a circle is deleted.

    The check is here because the circle service does not ask for it, so that scripts need not confirm.
    """
    circle = await context.social.circles.circle(name)
    if action == "delete":
        text = f"deleting {circle.name} ends it for all its people, and cannot be undone"
    else:
        chosen_names = [
            member.name for member in (circle.owner, *circle.members) if member.id in circle_request.people
        ]
        text = (
            f"as an admin, {', '.join(chosen_names or circle_request.people)} reads all of {circle.name},"
            " and can remove anybody, you too"
        )
        if any(
            member.reader and member.id in circle_request.people for member in (circle.owner, *circle.members)
        ):
            text += "; their pending changes as a reader then count"
    if circle.admin:
        raise DomainError(ErrorCode.UNCONFIRMED, text)


def _trusted_people(known_people: KnownPeople) -> list[Person]:
    """List the people whom the user trusts, and so can add to a circle.

    Other people are not offered, because their names are unconfirmed.
    """
    return [person for person in known_people.people if person.trust is Trust.TRUSTED]


def confirm_or_raise(
    request: web.Request,
    error: DomainError,
    fields: Iterable[tuple[str, object]],
    *,
    back: str,
    offers_choices: bool = False,
) -> web.StreamResponse:
    """Show a confirmation form for an `UNCONFIRMED` error, and raise any other error.

    The form sends the same fields again.
    """
    if error.code != ErrorCode.UNCONFIRMED:
        raise error
    return request.app[CONTEXT].render(
        request,
        "circle_confirm.html",
        message=error.message,
        choices=error.candidates if offers_choices else (),
        action=request.path,
        back=back,
        fields=fields,
    )
