"""Views of people: the list, one person, and the comparison of six words."""

from __future__ import annotations

import asyncio

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import InvitationState
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pknd.base.errors import DomainError
from pknd.faces.web.common.words import Speaker
from pknd.faces.web.face import FACE, Face, Near, field, go_to
from pknd.faces.web.teams.collections import folder_context
from pknd.faces.web.teams.recent_changes import recent_lines

_MAX_STRANGERS = 20
_KNOWN_TAGS, _RECENT = 5, 6
_NEWEST, _FRIENDS = 6, 12


def routes() -> list[web.RouteDef]:
    return [
        web.get("/people", _everybody),
        web.get("/people/{person}", _one),
        web.get("/people/{person}/meet", _meet),
        web.post("/people/{person}/trust", _trust),
        web.post("/people/{person}/{act:untrust|block|unblock|vouch|unvouch}", _act),
    ]


async def _everybody(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    near, made, waiting = await asyncio.gather(
        face.near(), face.network.invitations.list_invitations(), face.network.joins.list_joins()
    )
    invitations = [
        one for one in made.invitations if one.state is InvitationState.OPEN and one.kind == "person"
    ]
    known = [
        one for one in near.people if one.distance is not None or one.circles or one.trust is Trust.BLOCKED
    ]
    strangers = [one for one in near.people if one not in known and (one.items or one.online)]
    strangers.sort(key=lambda one: (not (one.former_circles or one.met_in), not one.online, -one.items))
    shown = [*known, *strangers[:_MAX_STRANGERS]]
    tags = await asyncio.gather(*(_subjects(face, one) for one in shown))
    people = [(one, _placed(near, one), subjects) for one, subjects in zip(shown, tags, strict=True)]
    left = max(len(strangers) - _MAX_STRANGERS, 0)
    friends = [one for one in known if one.trust is Trust.TRUSTED and one.items]
    friends = sorted(friends, key=lambda one: -(one.last_seen or 0))[:_FRIENDS]
    return face.render(
        request,
        "people.html",
        near=near,
        newest=await _newest(face, friends),
        people=people,
        left=left,
        invitations=invitations,
        waiting=waiting.joins,
    )


async def _one(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    person = await face.social.people.person(request.match_info["person"])
    near = await face.near()
    subjects, folder = await asyncio.gather(
        _subjects(face, person),
        folder_context(face, TreeRequest(author=person.id), near),
    )
    recent = await recent_lines(face, TreeRequest(author=person.id), limit=_RECENT)
    vouchers = [near.called(one) for known in person.vouched_by if (one := near[known]) is not None]
    pair = next((team for team, other in face.pairs().items() if other == person.id), None)
    shared = ListFilter(audience=pair, limit=_NEWEST, attachments=False)
    return face.render(
        request,
        "person.html",
        pair=pair,
        shared=(await face.library.items.list_items(shared)).items if pair else (),
        is_contact=face.is_contact(person.id),
        person=person,
        by=_placed(near, person),
        called=near.called(person),
        subjects=subjects,
        near=near,
        vouchers=vouchers,
        recent=recent,
        in_teams=await _in_teams(face, person),
        **folder,
    )


async def _meet(request: web.Request) -> web.StreamResponse:
    """Six words to read to each other, and what trust would let the person read."""
    face = request.app[FACE]
    person = await face.social.people.person(request.match_info["person"])
    me, readable = await asyncio.gather(
        face.library.identity.identity(), face.social.people.summarise_readable()
    )
    return face.render(
        request,
        "meet.html",
        person=person,
        called=Near.called(person),
        theirs=person.fingerprint.split(),
        mine=me.fingerprint.split(),
        readable=readable,
    )


async def _trust(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    ref = request.match_info["person"]
    person = await face.social.people.person(ref)
    if person.trust is not Trust.TRUSTED and field(fields, "same") != "yes":
        raise DomainError(ErrorCode.BAD_REQUEST, "Compare the six words first.")
    name = " ".join(field(fields, "name").split()) or None
    await face.social.people.trust(ref, petname=name)
    return go_to(f"/people/{ref}")


async def _act(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.form(request)
    people, ref = face.social.people, request.match_info["person"]
    match request.match_info["act"]:
        case "untrust":
            await people.untrust(ref)
        case "block":
            await people.block(ref)
        case "unblock":
            await people.unblock(ref)
        case act:
            await people.vouch(ref, withdraw=act == "unvouch")
    return go_to(f"/people/{ref}")


async def _newest(face: Face, friends: list[Person]) -> list[ItemSummary]:
    """List the friends' latest notes outside of teams."""
    teams, found = face.library.collections.circle_names(), list[ItemSummary]()
    for audience in ("trusted", "public") if teams else (None,):
        for one in friends:
            wanted = ListFilter(author=one.id, audience=audience, limit=_NEWEST, attachments=False)
            found += (await face.library.items.list_items(wanted)).items
    return sorted(found, key=lambda one: -one.time)[:_NEWEST]


async def _in_teams(face: Face, person: Person) -> list[ItemSummary]:
    """List a colleague's latest pages in the user's teams."""
    found: list[ItemSummary] = []
    teams = set(face.library.collections.circle_names()) - face.pairs().keys()
    for team in teams if person.circles or person.former_circles else ():
        wanted = ListFilter(author=person.id, audience=team, limit=_NEWEST, attachments=False)
        found += (await face.library.items.list_items(wanted)).items
    return sorted(found, key=lambda one: -one.time)[:_NEWEST]


def _placed(near: Near, person: Person) -> Speaker:
    return near.placed(person, near.via(person.id) if person.distance not in (None, 0, 1) else None)


async def _subjects(face: Face, person: Person) -> list[str]:
    """What somebody writes about, by the tags they use most."""
    if not person.items:
        return []
    return [one.tag for one in (await face.library.items.tags(author=person.id, limit=_KNOWN_TAGS)).tags]
