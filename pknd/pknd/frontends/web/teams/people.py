"""Views of people: the list, one person, and the comparison of fingerprints."""

import asyncio
from collections import defaultdict
from typing import NamedTuple

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.invitations import InvitationState
from pkn_protocol.control.people import Peer, Peers, Person, Trust
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pkn_protocol.reach.addresses import is_loopback
from pkn_protocol.tie_words import describe_removal, describe_ties
from pknd.frontends.block_plan import plan_block
from pknd.frontends.web.common.words import Speaker
from pknd.frontends.web.context import CONTEXT, KnownPeople, WebContext, redirect_to
from pknd.frontends.web.notices.computer import alert_notice
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.teams.collections import folder_context
from pknd.frontends.web.teams.recent_changes import recent_change_lines
from pknd.frontends.web.teams.trusting import compare_fingerprints, trust_person
from pknd.network.peers.service import parse_address

_MAX_RECENT_CHANGES = 6
_MAX_NEWEST_ITEMS = 6


class _PersonRow(NamedTuple):
    person: Person
    speaker: Speaker
    computers: list[Peer]
    """The person's computers, the one that stands for her first."""
    deleted_items: int
    """The number of items whose deletion the person has not confirmed."""


def routes() -> list[WebRoute]:
    return [
        get("/people", _show_people),
        get("/people/{person}", _show_person, phone=True),
        get("/people/{person}/meet", compare_fingerprints),
        get("/people/{person}/block", _ask_before_block),
        post("/people/{person}/trust", trust_person),
        post("/people/{person}/{act:untrust|block|unblock|vouch|unvouch}", _handle_action),
    ]


async def _show_people(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    known_people, invitation_list, join_list, network, holders = await asyncio.gather(
        context.known_people(),
        context.network.invitations.list_invitations(),
        context.network.joins.list_joins(),
        context.network.peer_list.list_peers(),
        context.network.readership.holders_of_recent_deletions(),
    )
    invitations = [
        invitation
        for invitation in invitation_list.invitations
        if invitation.state is InvitationState.OPEN and invitation.kind == "person"
    ]
    deleted_items = {holder.reader.author: holder.items for holder in holders.holders} if holders else {}
    computers = defaultdict(list)
    for peer in network.peers:
        computers[peer.author].append(peer)
    shows_all = "all" in request.query
    people = [
        _PersonRow(
            person, _as_speaker(known_people, person), computers[person.id], deleted_items.get(person.id, 0)
        )
        for person in _list_people(known_people, network, shows_all=shows_all)
    ]
    omitted = computers.keys() - {row.person.id for row in people} - {None}
    diagnosis = network.diagnosis
    return context.render(
        request,
        "people.html",
        near=known_people,
        people=people,
        network=network,
        offered_networks=(await context.network.discoverability.describe()).offered
        if network.unknown_nearby
        else (),
        addresses=[address for address in network.listen if not is_loopback(parse_address(address)[0])],
        diagnosis=diagnosis and alert_notice(diagnosis, "/people"),
        left=0 if shows_all else len(omitted),
        invitations=invitations,
        waiting=join_list.joins,
    )


def _list_people(known_people: KnownPeople, network: Peers, *, shows_all: bool) -> list[Person]:
    """List the people of the peer list in its order, then the vouched and the blocked ones, and the user."""
    listed = (peer for peer in network.peers if (peer.listed or shows_all) and peer.trust is not Trust.SELF)
    ids = [peer.author for peer in listed if peer.author]
    ids += [person.id for person in known_people.people if person.distance]
    ids += [person.id for person in known_people.people if person.trust is Trust.BLOCKED]
    ids += [known_people.me.id] if known_people.me else []
    return [person for author in dict.fromkeys(ids) if (person := known_people[author])]


async def _show_person(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    person = await context.social.people.person(request.match_info["person"])
    known_people = await context.known_people_with_counts()
    subjects, folder = await asyncio.gather(
        context.network.peer_list.subjects_of(person),
        folder_context(context, TreeRequest(author=person.id), known_people),
    )
    recent_changes = await recent_change_lines(
        context, TreeRequest(author=person.id), limit=_MAX_RECENT_CHANGES
    )
    vouchers = [
        known_people.display_name(voucher)
        for voucher_id in person.vouched_by
        if (voucher := known_people[voucher_id]) is not None
    ]
    two_person_team = next(
        (team for team, other in context.teams_of_two().items() if other == person.id), None
    )
    shared_filter = ListFilter(audience=two_person_team, limit=_MAX_NEWEST_ITEMS, attachments=False)
    copies = (await plan_block(context.services, person.id)).copies if person.trust is Trust.BLOCKED else ()
    return context.render(
        request,
        "person.html",
        pair=two_person_team,
        shared=(await context.items.service.list_items(shared_filter)).items if two_person_team else (),
        is_contact=context.is_contact(person.id),
        person=person,
        by=_as_speaker(known_people, person),
        called=known_people.display_name(person),
        subjects=subjects,
        near=known_people,
        vouchers=vouchers,
        ties=[*describe_ties(person, known_people.display_name(person)), *copies],
        recent=recent_changes,
        in_teams=await _newest_team_pages(context, person),
        **folder,
    )


async def _ask_before_block(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    person = await context.social.people.person(request.match_info["person"])
    if person.trust is Trust.BLOCKED:
        return redirect_to(f"/people/{person.id}")
    plan = await plan_block(context.services, person.id)
    name = (await context.known_people()).display_name(person)
    return context.render(request, "people/block.html", person=person, called=name, plan=plan)


async def _handle_action(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.read_form(request)
    people = context.social.people
    ref = request.match_info["person"]
    match request.match_info["act"]:
        case "untrust":
            person = await people.untrust(ref)
            return context.redirect_with_warnings(request, f"/people/{ref}", person.warnings)
        case "block":
            person = await people.block(ref)
            name = (await context.known_people()).display_name(person)
            return context.redirect_with_warnings(request, f"/people/{ref}", describe_removal(person, name))
        case "unblock":
            await people.unblock(ref)
        case action:
            await people.vouch(ref, withdraw=action == "unvouch")
    return redirect_to(f"/people/{ref}")


async def _newest_team_pages(context: WebContext, person: Person) -> list[ItemSummary]:
    """List a colleague's latest pages in the user's teams."""
    items: list[ItemSummary] = []
    teams = set(context.items.collections.circle_names()) - context.teams_of_two().keys()
    for team in teams if person.circles or person.former_circles else ():
        list_filter = ListFilter(author=person.id, audience=team, limit=_MAX_NEWEST_ITEMS, attachments=False)
        items += (await context.items.service.list_items(list_filter)).items
    return sorted(items, key=lambda item: -item.time)[:_MAX_NEWEST_ITEMS]


def _as_speaker(known_people: KnownPeople, person: Person) -> Speaker:
    go_between = None if person.distance in (0, 1) else known_people.voucher_name(person.id)
    return known_people.person_speaker(person, go_between)
