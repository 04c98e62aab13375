"""Pages of circles: all of them, and one with its people and items."""

from __future__ import annotations

from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.control.summaries import ListFilter
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, Near, field, go_to

_ITEMS = 50


def routes() -> list[web.RouteDef]:
    # Names stand in the query: a browser would take a circle ".." out of a path.
    return [
        web.get("/circles", _all),
        web.get("/circle", _one),
        web.post("/circles/{act:new|add|remove|accept|delete|leave|join|default}", _act),
    ]


async def _all(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    near, found = await face.near(), await face.services.circles.circles()
    return face.page(request, "circles.html", circles=found.circles, near=near, others=_candidates(near))


async def _one(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    near, circle = await face.near(), await face.services.circles.circle(request.query.get("name", ""))
    wanted = ListFilter(audience=circle.name, limit=_ITEMS, cursor=request.query.get("after"))
    found = await face.services.items.listed(wanted) if circle.joined else None
    members = {one.id for one in circle.members}
    others = [one for one in _candidates(near) if one.id not in members]
    links = [
        one
        for one in (await face.services.invitations.invitations()).invitations
        if one.circle == circle.name
    ]
    is_default = (await face.services.config.setting("default_audience")).value == circle.name
    return face.page(
        request,
        "circle.html",
        links=links,
        is_default=is_default,
        circle=circle,
        near=near,
        found=found,
        others=others,
    )


async def _act(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    circles, name, act = face.services.circles, field(fields, "name"), request.match_info["act"]
    people = tuple(one for one in fields.getall("person", ()) if isinstance(one, str))
    with_people = {"new": circles.new, "add": circles.add, "remove": circles.remove, "accept": circles.accept}
    if act in with_people:
        wanted = CircleRequest(people, field(fields, "past") == "yes", field(fields, "called") or None)
        circle = await with_people[act](name, wanted)
    elif act == "default":
        circle = await circles.circle(name)
        await face.services.config.set("default_audience", circle.name)
    else:
        circle = await {"delete": circles.delete, "leave": circles.leave, "join": circles.join}[act](name)
    if act == "join" and not circle.joined:
        raise DomainError(ErrorCode.CONFLICT, f"you are not in {circle.name} yet", "; ".join(circle.warnings))
    return go_to("/circles" if act == "delete" else "/circle?" + urlencode({"name": circle.name}))


def _candidates(near: Near) -> list[Person]:
    """The people to choose from. The name of anybody else is only claimed."""
    return [one for one in near.people if one.trust is Trust.TRUSTED]
