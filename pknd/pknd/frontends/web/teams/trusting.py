"""The views in which the user compares six words, and trusts a person."""

import asyncio

from aiohttp import web

from pkn_protocol.control.people import Trust
from pkn_protocol.naming import tame_claimed_name
from pknd.frontends.web.common.form_errors import FieldError
from pknd.frontends.web.context import CONTEXT, KnownPeople, form_field, redirect_to


async def compare_fingerprints(request: web.Request) -> web.StreamResponse:
    """Show the key fingerprints of the user and another person, so that the two can compare them aloud.

    Also show which items that person could read once the user trusts them, and any friend of the same name.
    """
    context = request.app[CONTEXT]
    people = context.social.people
    person = await people.person(request.match_info["person"])
    me, readable_items_summary = await asyncio.gather(
        context.items.identity.identity(), people.summarise_readable()
    )
    namesake_id = person.may_replace or next(iter(person.namesakes), None)
    namesake = await people.person(namesake_id) if namesake_id else None
    # The whole view asks whether this name is true, so the name needs no mark.
    bare_name = person.petname or person.member_name or tame_claimed_name(person.name or "")
    return context.render(
        request,
        "meet.html",
        person=person,
        called=bare_name or KnownPeople.display_name(person),
        proposed_name=person.petname or await people.propose_petname(person.id) or "",
        namesake=namesake,
        namesake_called=KnownPeople.display_name(namesake) if namesake else "",
        theirs=person.fingerprint.split(),
        mine=me.fingerprint.split(),
        readable=readable_items_summary,
    )


async def trust_person(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    person = await context.social.people.person(request.match_info["person"])
    replaced = form_field(fields, "replaces") or None
    if (person.trust is not Trust.TRUSTED or replaced) and form_field(fields, "same") != "yes":
        raise FieldError("same", "Compare the six words first.")
    # The form's name is for a second person. A replacement takes the old key's name.
    name = None if replaced else " ".join(form_field(fields, "name").split()) or None
    await context.social.people.trust(person.id, petname=name, replaces=replaced)
    return redirect_to(f"/people/{person.id}")
