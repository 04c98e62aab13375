"""Takeovers of a circle whose admins are gone. The code calls a takeover a continuation.

Each member accepts or declines a takeover. A takeover starts a new log of member changes.
The log's first change is called the root, and identifies the takeover (SPEC, Several admins).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable, Iterator
from typing import TypeVar

from pkn_protocol.invitations.invitation import Invitation
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.teams.changes import Add, Change, Link, ReaderLink, Remove, sign_change
from pkn_protocol.teams.continuing import carried_over, may_offer
from pkn_protocol.teams.log import ORIGINAL
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.social.circles.departures import carry_over_departure
from pknd.social.circles.legacy.abilities import Ability, lacking
from pknd.social.circles.sections import stored_due
from pknd.social.circles.team_upkeep import note_compared
from pknd.social.circles.team_writer import TeamWriter
from pknd.social.trust.audiences import circles_called
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.settings import CONTINUATION_ANSWERED
from pknd.storage.store.social.circles import rostered_circles, set_circle_choice
from pknd.storage.store.social.people import claimed_names, device_block, devices_of
from pknd.storage.store.social.teams import (
    add_changes,
    choose_log_root,
    continuations,
    known_circle,
    team_from_root,
)

_C = TypeVar("_C", bound=AnyCircle)


def continue_circle(
    db: sqlite3.Connection, env: Environment, old: AnyCircle, brought: Collection[AuthorId] = ()
) -> list[Record]:
    """Take over a circle with the user as its only admin, and return the records to send.

    `brought` are earlier admins or former members who come along as plain members.
    """
    me, now, names = env.keys.author, env.now(), {**claimed_names(db), **old.names}
    due = stored_due(db, old) - {me}
    seat = Add(me, names.get(me, ""), admin=True, continues=True)
    first = sign_change(seat, circle=old.id, author=me, key=env.keys.device_key, time=now)
    add_changes(db, {first: device_block(db, env.keys.device) or b""}, root=first.id, now=now)
    follow(db, old.id, first.id)
    note_compared(db, old.id, now)
    writer = TeamWriter(db, env, old.id)
    writer.write(*carried_over(old, me, names))
    writer.write(*(_seat_again(old, one, names.get(one, "")) for one in brought))
    # A section's continuation must not keep people who are out of its team.
    writer.write(*map(Remove, sorted(due & writer.team.people)))
    key = writer.key()
    return [
        record
        for person in sorted(writer.team.former | writer.team.readers)
        for record in carry_over_departure(db, env, old, key, person)
    ]


def _seat_again(old: AnyCircle, person: AuthorId, name: str) -> Add:
    """Build the change that adds a person again. They may read earlier items only if they could before.

    A reader stays a reader. An admin becomes a plain member.
    """
    if not isinstance(old, Team):
        return Add(person, name, past=person == old.owner)
    past = any(add.past for seat, add in old.log.all_seats(person) if not old.log.is_void(seat.id))
    return Add(person, name, past=past, role=old.last_role(person))


def follow(db: sqlite3.Connection, circle: str, root: bytes) -> None:
    """Join a circle, and store which of its competing member lists the user accepts.

    Lists compete after a member takes over as the new admin. `root` identifies the chosen list.
    """
    choose_log_root(db, circle, root)  # `root` is the first change in the chosen list's log.
    set_circle_choice(db, circle, is_in=True)
    for other in continuations(db):
        if other.id == circle:
            note_answered(db, other)


def note_answered(db: sqlite3.Connection, offer: Team) -> None:
    CONTINUATION_ANSWERED.of(offer.root).put(db, True)


def offers(db: sqlite3.Connection, me: AuthorId, blocked: Collection[AuthorId]) -> list[Team]:
    """List the unanswered offers in which another person proposes to become a circle's new admin."""
    return [
        one
        for one in continuations(db)
        if one.owner not in blocked
        and CONTINUATION_ANSWERED.of(one.root).get(db) is None
        and may_offer(one, known_circle(db, one.id), me)
    ]


def _alternatives(db: sqlite3.Connection, me: AuthorId) -> list[AnyCircle]:
    """List the variants of circles that the user could switch to, newest last.

    A circle has several variants once a member takes it over as its new admin. The original is one of them.
    """
    continued, listed = continuations(db), rostered_circles(db)
    originals = [
        team_from_root(db, one, ORIGINAL) or listed.get(one) for one in {one.id for one in continued}
    ]
    return [
        one
        for one in (*originals, *continued)
        if one is not None
        and me in one.people
        and ((held := known_circle(db, one.id)) is None or held.root != one.root)
    ]


def rival_of_link(
    db: sqlite3.Connection, me: AuthorId, circle: str, invitation: Invitation, key: bytes
) -> AnyCircle | None:
    """Find the version of a circle that an invitation is for. `key` is the invitation's public key.

    A circle gets another version, with its own member list, when a member takes it over as new admin.
    Return None if no version has the invitation, or if the user already uses that version.
    """

    def has_link(one: AnyCircle) -> bool:
        if not isinstance(one, Team):
            return invitation.is_by(one.owner)
        # The inviter must have signed the invitation into this log, since anybody can repeat its key.
        links: list[tuple[Change, Link | ReaderLink]] = [*one.log.acts(Link), *one.log.admin_acts(ReaderLink)]
        return any(act.key == key and invitation.is_by(made.author) for made, act in links)

    if isinstance(held := known_circle(db, circle), Team) and has_link(held):
        return None
    return next((one for one in reversed(_alternatives(db, me)) if one.id == circle and has_link(one)), None)


def needs_consent(db: sqlite3.Connection, me: AuthorId, circle: str) -> bool:
    """Tell whether the user must confirm before accepting a person as the new admin who took over a circle.

    True if this machine knows the circle or the user has other machines, as a member list may be replaced.
    """
    return known_circle(db, circle) is not None or len(devices_of(db, me)) > 1


def doubts(
    db: sqlite3.Connection, env: Environment, view: PeopleView, old: AnyCircle, online: frozenset[AuthorId]
) -> Iterator[str]:
    """Yield the warnings that the user must confirm before taking over the circle `old`."""
    if others := {one.owner for one in offers(db, view.me, view.blocked) if one.id == old.id}:
        yield f"{view.listed(others)} already continued {old.name}, and you could join that"
    if view.me in old.people and (old.admins - stored_due(db, old)) & online:
        yield f"an admin of {old.name} is online, so you would split it"
    if view.me in old.people and not old.has_past(view.me):
        yield "you cannot read its earliest pages, so newcomers would not get them"
    if env.store.pause.is_active:
        yield "this computer is back at an earlier state, and may list people who were removed since"
    if behind := lacking(db, old.people - old.admins, Ability.TEAM_LOG):
        yield f"{view.listed(behind)} must update pkn to come along"


def offer_called(db: sqlite3.Connection, view: PeopleView, ref: str) -> Team | None:
    """Find a person's offer to become the new admin of the circle named `ref`."""
    found = _called(view, ref, offers(db, view.me, view.blocked))
    # Offers by several people are ambiguous.
    return found[-1] if len({one.owner for one in found}) == 1 else None


def continuation_to_join(
    db: sqlite3.Connection, view: PeopleView, ref: str, *, asked: bool
) -> AnyCircle | None:
    """Find the version of a circle that `pkn circle join REF` switches to, or None for an ordinary join.

    A circle gets another version, with its own member list, when a member takes it over as new admin.
    `asked` means the user will be asked to confirm, so a name that also fits the current version may switch.
    """
    offer, meant = offer_called(db, view, ref), _present_called(view, ref)
    if "/" in ref:
        stored = next(reversed(_called(view, ref, _alternatives(db, view.me))), None)
        return offer or (stored if asked or not meant else None)
    # Somebody whom an admin has added means that admin's circle, and may not have seen the offer.
    if any(one.admins and one.id in view.offered for one in meant):
        return None
    # The name alone gives no further person what the user writes.
    if offer is not None and all(one.id == offer.id and offer.people <= one.people for one in meant):
        return offer
    return None


def names_only_a_rival(view: PeopleView, ref: str) -> bool:
    """Tell whether `ref` has the form `OWNER/NAME` and names no circle that the user is in or was added to.

    Such a name can only mean a competing version of a circle, which has a different admin.
    """
    return "/" in ref and not _present_called(view, ref)


def _present_called(view: PeopleView, ref: str) -> list[AnyCircle]:
    return circles_called({**view.offered, **view.circles}, view, ref, members=True)


def _called(view: PeopleView, ref: str, circles: Iterable[_C]) -> list[_C]:
    return [
        one for one in circles if circles_called({one.id: one}, view, " ".join(ref.split()), members=True)
    ]
