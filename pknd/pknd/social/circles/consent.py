"""Confirmation prompts for taking over a circle as its new admin, or accepting a member's takeover."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.teams.disputes import disputed_people
from pkn_protocol.teams.team import AnyCircle, Team, readers_of
from pknd.base.errors import DomainError
from pknd.social.trust.audiences import full_circle_name
from pknd.social.trust.member_names import with_key
from pknd.social.trust.view import PeopleView

_MAX_LISTED_NAMES = 20
"""Maximum number of names in one list of a prompt. The rest appear as "and N more"."""


def following_question(
    view: PeopleView, old: AnyCircle | None, new: AnyCircle, *, by_link: bool = False
) -> DomainError:
    """Build the error that asks the user to confirm a switch to another version of a circle's member list.

    Such versions arise when a member takes over a circle as its new admin. `old` is the current version,
    or None if this machine has none. `by_link` means that an invitation link led to the version `new`.
    """
    names = new.names
    facts = [f"{named(view, [new.owner], names)} {'continues' if new.root else 'made'} {new.name}"]
    admins = named(view, new.admins, names)
    if old is None:
        facts += [
            f"admins: {admins}",
            "your other computers follow too, also if they know other admins of it",
        ]
    else:
        names = {**names, **old.names}
        facts += [
            f"admins now: {named(view, old.admins, names)}",
            f"admins afterwards: {admins}",
            f"added: {named(view, new.people - old.people, names)}",
            f"dropped: {named(view, old.people - new.people, names)}",
        ]
        if new.owner in readers_of(old):
            facts.append(
                f"{named(view, [new.owner], names)} is a reader now, whose withheld changes would count"
            )
    facts.append("these admins then decide who reads all that you write there")
    by_name = NextStep(Step.FOLLOW_CONTINUATION, {"circle": full_circle_name(view, new)})
    # A link also reaches a continuation that has the full name of the present circle.
    step = NextStep(Step.CONFIRM) if by_link else by_name
    return DomainError(ErrorCode.UNCONFIRMED, "; ".join(facts), Notice("nothing was changed", step))


def founding_facts(view: PeopleView, old: AnyCircle, brought: Collection[AuthorId]) -> str:
    """Describe who is added and dropped if the user makes themselves the only admin of the circle `old`.

    `brought` are the old admins and former members whom the user includes as ordinary members.
    """
    added = {view.me, *brought} - old.people
    return (
        f"you would continue {old.name} as its only admin; admins now: {named(view, old.admins, old.names)};"
        f" added: {named(view, added, old.names)};"
        f" dropped: {named(view, old.admins.difference(brought), old.names)}"
    )


def left_out(view: PeopleView, old: AnyCircle, brought: Collection[AuthorId]) -> tuple[Candidate, ...]:
    """List former members to suggest adding back when the user takes over the circle `old` as its admin.

    Skip the people in `brought`, whom the user has already chosen to add.
    """
    removers = disputed_people(old.log) if isinstance(old, Team) else {}
    # Without a dispute, a founder who is out may be one of many whom an admin removed.
    people = set(removers or (() if view.me in old.people else old.former))

    def label(person: AuthorId) -> str:
        by = f" (removed by {named(view, removers[person], old.names)})" if person in removers else ""
        return named(view, [person], old.names) + by

    found = (Candidate(did_key(one), label(one)) for one in people - {view.me, *brought} - view.blocked)
    return tuple(sorted(found, key=lambda one: one.label))


def named(view: PeopleView, people: Collection[AuthorId], names: Mapping[AuthorId, str]) -> str:
    """Join people's names for a message, such as "Ann, Bob, you". `names` are their names in a circle.

    An unverified name is shown with the start of the person's key, since anybody could claim that name.
    """

    def one(person: AuthorId) -> str:
        if person == view.me:
            return "you"
        if view.petname(person) or person in view.member_names.shown:
            return view.name(person)[0]
        return with_key(names.get(person) or view.names.get(person, "no name"), person)

    return few(sorted(map(one, people))) or "nobody"


def few(names: Sequence[str]) -> str:
    return summarise_names(names, _MAX_LISTED_NAMES)
