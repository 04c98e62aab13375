"""Views of circles: the list, a circle's home, and its people. The browser calls a circle a team."""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Any
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.circles import OLDER_MEMBERS_MISS, Circle, CircleMember, CircleRequest
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.control.roles import OLDER_MEMBERS_IGNORE_ROLES, RoleRequest
from pkn_protocol.teams.sections import followed_team
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, Face, Near, field, go_to
from pknd.faces.web.news.home import needs_own_home, own_home, warnings_of
from pknd.faces.web.news.inbox import is_read
from pknd.faces.web.questions.listing import first_questions, needs_user
from pknd.faces.web.teams.collections import folder_context
from pknd.faces.web.teams.recent_changes import recent_lines
from pknd.finding.news.people import describe_own_departure
from pknd.social.trust.audiences import audience_label, match_circles

_RECENT = 8
_MAX_NEWS = 200
"""Changed pages that are read for "Since your last visit"."""
_ACTS = "new|add|remove|admin|role|unlink|accept|delete|leave|join|continue|default"
_Said = dict[str, list[str]]
"""The consequences of the last act in each circle, until its view has shown them."""


def routes() -> list[web.RouteDef]:
    said: _Said = {}
    # Names stand in the query: a browser would take a circle ".." out of a path.
    return [
        web.get("/circles", _all),
        web.get("/", partial(_start, said)),
        web.get("/circle", partial(_home, said)),
        web.get("/circle/people", partial(_people, said)),
        web.post(f"/circles/{{act:{_ACTS}}}", partial(_act, said)),
    ]


async def _all(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    near, found = await face.speakers(), await face.social.circles.circles()
    return face.render(
        request,
        "circles.html",
        circles=[circle for circle in found.circles if circle.name not in face.pairs()],
        joins=[one for one in (await face.network.joins.list_joins()).joins if one.kind == "circle"],
        near=near,
        others=_candidates(near),
        back=request.query.get("back", ""),
    )


async def _start(said: _Said, request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if (team := face.only_team()) and not await needs_own_home(face):
        return await _home(said, request, team)
    return await own_home(request)


async def _home(said: _Said, request: web.Request, name: str = "") -> web.StreamResponse:
    face = request.app[FACE]
    if not name and (answer := await _if_out(request)) is not None:
        return answer
    circle = await face.social.circles.circle(name or request.query.get("name", ""), count_copies=False)
    if other := face.pairs().get(circle.name):
        return go_to(f"/people/{other}")
    near = await face.speakers()
    context = await _shared_context(face, said, circle, near)
    if not circle.joined:
        return face.render(request, "circle_outside.html", **context)
    is_start = face.only_team() == circle.name
    shelf, wanted = face.library.shelf, TreeRequest(circle.name)
    since = await shelf.previous_visit(circle.name, record_visit=is_read(request))
    news = since and await recent_lines(face, wanted, limit=_MAX_NEWS, since=since)
    questions = await first_questions(face, None if is_start else circle.name)
    return face.render(
        request,
        "circle.html",
        pinned=await shelf.pinned(circle.name),
        since=since,
        has_news=bool(news and news.lines),
        recent=news if news and news.lines else await recent_lines(face, wanted, limit=_RECENT),
        undelivered=[
            one
            for one in await face.network.deliveries.undelivered()
            if is_start or one.audience == circle.name
        ],
        questions_for_you=[question for question in questions if needs_user(question)],
        questions=[question for question in questions if not needs_user(question)],
        **(await warnings_of(request) if is_start else {"alerts": ()}),
        **context,
        **await folder_context(face, wanted, near),
    )


async def _people(said: _Said, request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if (answer := await _if_out(request)) is not None:
        return answer
    near, circle = await face.speakers(), await face.social.circles.circle(request.query.get("name", ""))
    if not circle.joined:
        return go_to(_address(circle.name))
    circles = {one.name: one for one in await face.circles(counted=True)}
    members = {one.id for one in _members(circle)}
    team = circles.get(circle.team or "")
    invitations = (await face.network.invitations.list_invitations()).invitations
    return face.render(
        request,
        "circle_people.html",
        invitations=[one for one in invitations if one.circle == circle.name],
        is_default=(await face.social.settings.setting("default_audience")).value == circle.name,
        older_members_miss=OLDER_MEMBERS_MISS,
        older_members_ignore_roles=OLDER_MEMBERS_IGNORE_ROLES,
        others=[one for one in _candidates(near) if one.id not in members and not circle.team],
        team_others=[one for one in (_members(team) if team else ()) if one.id not in members],
        sections=[(circles[name], _members(circles[name])) for name in circle.sections if name in circles],
        **await _shared_context(face, said, circle, near),
    )


async def _if_out(request: web.Request) -> web.StreamResponse | None:
    """Say what happened, if the user was in the circle and has no offer to come back."""
    face, name = request.app[FACE], request.query.get("name", "")
    view = face.social.people.view
    if not (left := match_circles(view.left_circles, view, name)) or match_circles(view.circles, view, name):
        return None
    circle = left[0]
    listed = (await face.social.circles.circles(with_counts=False)).circles
    if any(
        one.name == name and (one.continuations or circle.id not in view.joinable_circles) for one in listed
    ):
        return None
    return face.render(
        request,
        "circle_left.html",
        name=name,
        departure=describe_own_departure(view, circle.id),
        is_own_choice=circle.id in view.joinable_circles,
        is_listed=view.me in circle.people,
        has_admins=bool(circle.admins - {view.me}),
        team=audience_label(view, outer) if (outer := followed_team(circle)) else None,
    )


async def _shared_context(face: Face, said: _Said, circle: Circle, near: Near) -> dict[str, Any]:
    people = _members(circle)
    return {
        "circle": circle,
        "mailbox": await face.services.mailboxes.mailbox(circle.name)
        if circle.mailbox and circle.joined
        else None,
        "near": near,
        "people": sorted(people, key=lambda one: not one.admin),
        "namesakes": Counter(one.name for one in (*people, *circle.returning, *circle.voided)),
        "said": said.pop(circle.name, ()),
    }


def _members(circle: Circle) -> tuple[CircleMember, ...]:
    return circle.members if circle.owner_left else (circle.owner, *circle.members)


def _address(name: str, part: str = "") -> str:
    return f"/circle{part}?" + urlencode({"name": name})


async def _act(said: _Said, request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    name, act = field(fields, "name"), request.match_info["act"]
    people = tuple(one for one in fields.getall("person", ()) if isinstance(one, str))
    wanted = CircleRequest(
        people,
        field(fields, "past") == "yes",
        field(fields, "called") or None,
        field(fields, "sure") == "yes",
        field(fields, "strict") == "yes",
        team=field(fields, "team") or None,
        ask=True,
    )
    was_in = name in face.library.collections.circle_names()
    try:
        if act == "role":
            role = RoleRequest(field(fields, "person"), field(fields, "role"), wanted.yes)
            circle = await face.social.roles.set_role(name, role)
        else:
            circle = await _carry_out(face, act, name, wanted)
    except DomainError as error:
        back = "/circles" if act in ("join", "continue") else _address(name, "/people")
        return ask_or_raise(request, error, fields.items(), back=back, offers_choices=act == "continue")
    if act == "join" and not circle.joined:
        raise DomainError(ErrorCode.CONFLICT, f"you are not in {circle.name} yet", "; ".join(circle.warnings))
    if act == "delete" or not circle.joined:
        done = {"delete": [f"you have deleted {name}"], "leave": [f"you have left {name}"] * was_in}
        return face.saved(request, "/circles", [*done.get(act, ()), *circle.warnings])
    # The form has a field in place of the flag.
    said[circle.name] = [one.partition("; --past")[0] for one in circle.warnings]
    return go_to(_address(circle.name, "" if act in ("new", "join", "continue") else "/people"))


async def _carry_out(face: Face, act: str, name: str, wanted: CircleRequest) -> Circle:
    circles = face.social.circles
    if act == "default":
        circle = await circles.circle(name)
        await face.social.settings.set("default_audience", circle.name)
        return circle
    if act in ("admin", "delete") and not wanted.yes:
        await _ask_first(face, act, name, wanted)
    plain = {"delete": circles.delete, "unlink": circles.revoke_links}
    with_request: dict[str, Callable[[str, CircleRequest], Awaitable[Circle]]] = {
        "new": circles.create,
        "add": circles.add,
        "remove": circles.remove,
        "admin": circles.promote,
        "accept": circles.accept_withheld,
        "join": circles.join,
        "leave": circles.leave,
        "continue": circles.continue_circle,
    }
    return await (plain[act](name) if act in plain else with_request[act](name, wanted))


async def _ask_first(face: Face, act: str, name: str, wanted: CircleRequest) -> None:
    """Raise the question before an admin is named or a circle deleted. The service asks no script."""
    circle = await face.social.circles.circle(name)
    if act == "delete":
        text = f"deleting {circle.name} ends it for all its people, and cannot be undone"
    else:
        chosen = [one.name for one in (circle.owner, *circle.members) if one.id in wanted.people]
        text = (
            f"as an admin, {', '.join(chosen or wanted.people)} reads all of {circle.name},"
            " and can remove anybody, you too"
        )
        if any(one.reader and one.id in wanted.people for one in (circle.owner, *circle.members)):
            text += "; their withheld changes as a reader then count"
    if circle.admin:
        raise DomainError(ErrorCode.UNCONFIRMED, text)


def _candidates(near: Near) -> list[Person]:
    """The people to choose from. The name of anybody else is only claimed."""
    return [one for one in near.people if one.trust is Trust.TRUSTED]


def ask_or_raise(
    request: web.Request,
    error: DomainError,
    fields: Iterable[tuple[str, object]],
    *,
    back: str,
    offers_choices: bool = False,
) -> web.StreamResponse:
    """Show an error that is a question, with a form that sends the same fields again. Raise any other."""
    if error.code != ErrorCode.UNCONFIRMED:
        raise error
    return request.app[FACE].render(
        request,
        "circle_confirm.html",
        message=error.message,
        choices=error.candidates if offers_choices else (),
        action=request.path,
        back=back,
        fields=fields,
    )
