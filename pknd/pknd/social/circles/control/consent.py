"""Confirmation prompts for taking over a circle as its new admin, or accepting a member's takeover."""

from collections.abc import Collection, Mapping, Sequence

from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.naming import name_with_key
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.teams.disputes import disputed_people
from pkn_protocol.teams.team import AnyCircle, LogCircle, readers_of
from pknd.base.errors import DomainError
from pknd.social.trust.audiences import full_circle_name
from pknd.social.trust.view import PeopleView

_MAX_LISTED_NAMES = 20
"""Maximum number of names in one list of a prompt. The rest appear as "and N more"."""


def confirm_switch_error(
    view: PeopleView, old: AnyCircle | None, new: AnyCircle, *, by_link: bool = False
) -> DomainError:
    """Build the error that asks the user to confirm a switch to another version of a circle's member list.

    Such versions arise when a member takes over a circle as its new admin. `old` is the current version,
    or None if this machine has none. `by_link` means that an invitation link led to the version `new`.
    """
    names = new.names
    facts = [f"{format_people(view, [new.owner], names)} {'continues' if new.root else 'made'} {new.name}"]
    admins = format_people(view, new.admins, names)
    if old is None:
        facts += [
            f"admins: {admins}",
            "your other computers follow too, also if they know other admins of it",
        ]
    else:
        names = {**names, **old.names}
        facts += [
            f"admins now: {format_people(view, old.admins, names)}",
            f"admins afterwards: {admins}",
            f"added: {format_people(view, new.people - old.people, names)}",
            f"dropped: {format_people(view, old.people - new.people, names)}",
        ]
        if new.owner in readers_of(old):
            facts.append(
                f"{format_people(view, [new.owner], names)} is a reader now, whose pending "
                "changes would count"
            )
    facts.append("these admins then decide who reads all that you write there")
    follow_step = NextStep(Step.FOLLOW_CONTINUATION, {"circle": full_circle_name(view, new)})
    # A link also reaches a continuation that has the full name of the present circle.
    step = NextStep(Step.CONFIRM) if by_link else follow_step
    return DomainError(ErrorCode.UNCONFIRMED, "; ".join(facts), Notice("nothing was changed", step))


def describe_takeover(view: PeopleView, old: AnyCircle, readmitted: Collection[AuthorId]) -> str:
    """Describe who is added and dropped if the user makes themselves the only admin of the circle `old`.

    `readmitted` are the old admins and former members whom the user includes as ordinary members.
    """
    added_people = {view.me, *readmitted} - old.people
    return (
        f"you would continue {old.name} as its only admin; admins now: "
        f"{format_people(view, old.admins, old.names)};"
        f" added: {format_people(view, added_people, old.names)};"
        f" dropped: {format_people(view, old.admins.difference(readmitted), old.names)}"
    )


def suggest_former_members(
    view: PeopleView, old: AnyCircle, readmitted: Collection[AuthorId]
) -> tuple[Candidate, ...]:
    """List former members to suggest adding back when the user takes over the circle `old` as its admin.

    Skip the people in `readmitted`, whom the user has already chosen to add.
    """
    removers = disputed_people(old.log) if isinstance(old, LogCircle) else {}
    # Without a dispute, a founder who is out may be one of many whom an admin removed.
    people = set(removers or (() if view.me in old.people else old.former))

    def label(person: AuthorId) -> str:
        removed_by = (
            f" (removed by {format_people(view, removers[person], old.names)})" if person in removers else ""
        )
        return format_people(view, [person], old.names) + removed_by

    candidates = (
        Candidate(did_key(person), label(person)) for person in people - {view.me, *readmitted} - view.blocked
    )
    return tuple(sorted(candidates, key=lambda candidate: candidate.label))


def format_people(view: PeopleView, people: Collection[AuthorId], names: Mapping[AuthorId, str]) -> str:
    """Join people's names for a message, such as "Ann, Bob, you". `names` are their names in a circle.

    An unverified name is shown with the start of the person's key, since anybody could claim that name.
    """

    def display_name(person: AuthorId) -> str:
        if person == view.me:
            return "you"
        if view.petname(person) or person in view.member_names.display_names:
            return view.name(person)[0]
        return name_with_key(names.get(person) or view.names.get(person, "no name"), did_key(person))

    return join_names(sorted(map(display_name, people))) or "nobody"


def join_names(names: Sequence[str]) -> str:
    return summarise_names(names, _MAX_LISTED_NAMES)
