"""Immutable snapshot of the people that the user knows: trust, distance, names, quotas and circles."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping
from dataclasses import field
from functools import cached_property
from typing import Protocol

from pkn_protocol.control.people import Trust
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.ids import AuthorId, DeviceId, did_key
from pkn_protocol.teams.sections import (
    followed_team,
    is_added_by_team_admin,
    people_added_since,
    people_due_for_removal,
)
from pkn_protocol.teams.team import AnyCircle, Team, readers_of
from pkn_protocol.trust.colleagues import Colleagues, record_distance
from pkn_protocol.trust.graph import HORIZON, distances, introducers, weights
from pkn_protocol.trust.leads import Partners
from pkn_protocol.trust.quotas import Quota, author_quotas
from pkn_protocol.values import dataclass
from pknd.social.trust.member_names import MemberNames, index_member_names
from pknd.social.trust.own_circles import TRUSTED
from pknd.storage.store.index.doubted_authors import all_doubted_authors
from pknd.storage.store.records.removed_devices import removed_devices
from pknd.storage.store.settings import LEADS_BY_DEFAULT, SENDS_QUERIES_TO_TEAM, TEAM_OF_TWO
from pknd.storage.store.social.acquaintances import acquaintances
from pknd.storage.store.social.circle_members import recorded_circles, recorded_members
from pknd.storage.store.social.circles import circle_choices
from pknd.storage.store.social.people import Claims, Opinion, chosen_petnames, opinions, read_claims
from pknd.storage.store.social.teams import known_circle, known_circles, teams

_NEW_MEMBER_SEEK_MS = 30 * 24 * 3_600_000
"""Time for which an admin's device tries to reach people whom they added to a section. Covers a holiday."""


@dataclass(frozen=True)
class PeopleView:
    """Snapshot of people and circles. A new one replaces it when trust, names or members change."""

    me: AuthorId
    opinions: Mapping[AuthorId, Opinion]
    names: Mapping[AuthorId, str]
    distances: Mapping[AuthorId, int]
    vouches: Mapping[AuthorId, frozenset[AuthorId]]
    quotas: Mapping[AuthorId, Quota]
    weights: Mapping[AuthorId, float]
    doubted_authors: frozenset[AuthorId] = frozenset()
    """Authors whose summaries of their texts (sketches) are not trusted in searches."""
    introducers: Mapping[AuthorId, AuthorId] = field(default_factory=dict)
    """For each person who is not trusted directly, the trusted person who connects the user to them."""
    circles: Mapping[str, AnyCircle] = field(default_factory=dict)
    """The named circles that the user is in, by circle id."""
    joinable_circles: Mapping[str, AnyCircle] = field(default_factory=dict)
    """Circles that the user could join: those they left, or were added to by an untrusted person."""
    removed_devices: frozenset[tuple[AuthorId, DeviceId]] = frozenset()
    """Devices that their owners have revoked."""
    joined_circle_ids: frozenset[str] = frozenset()
    """Ids of the circles that the user explicitly created or joined."""
    chosen_petnames: Mapping[AuthorId, str] = field(default_factory=dict)
    """The local names (petnames) that the user typed for people, as opposed to automatic ones."""
    member_names: MemberNames = field(default_factory=MemberNames)
    former_contacts: frozenset[AuthorId] = frozenset()
    """People who were once trusted or in a circle with the user, and are not blocked. Their items stay."""
    teams: Mapping[str, Team] = field(default_factory=dict)
    """The circles that have a change log and so can have several admins, even if the user has left.

    Sections come last, so that peers hear of a team's changes before those of its sections.
    """
    stale_members: Mapping[str, frozenset[AuthorId]] = field(default_factory=dict)
    """The people whom a section still lists although they are not in its team, by section id."""
    new_section_members: frozenset[AuthorId] = frozenset()
    """The people whom the user recently added to a section. They cannot look for it until notified."""
    left_circles: Mapping[str, AnyCircle] = field(default_factory=dict)
    """The circles that the user took part in, and has left or was removed from."""
    past_shared_circles: Mapping[AuthorId, tuple[str, ...]] = field(default_factory=dict)
    """For each person, the names of the `left_circles` that they shared with the user."""
    queried_teams: Mapping[str, bool] = field(default_factory=dict)
    """For each team id, whether the user's queries go there. A team is absent until the user decides."""
    introduction_teams: frozenset[str] = frozenset()
    """Ids of the teams of two that were created by introducing two people."""
    claims: Mapping[AuthorId, Claims] = field(default_factory=dict)
    """Each author's claims, from which `names` and `vouches` are derived. The next view reuses them."""
    max_disk: int | None = None
    """The disk space in bytes that `quotas` divide among the authors."""
    partners: Partners = field(default_factory=Partners)
    leads: Mapping[AuthorId, tuple[AuthorId, ...]] = field(default_factory=dict)
    """The friends of partners who are otherwise strangers, each with the partners who named them."""
    leads_by_default: bool = False
    """True if the user names their friends to partners unless the setting forbids it."""

    def trust(self, author: AuthorId) -> Trust:
        if author == self.me:
            return Trust.SELF
        opinion = self.opinions.get(author)
        return Trust.NONE if opinion is None else Trust(opinion.trust)

    def petname(self, author: AuthorId) -> str | None:
        opinion = self.opinions.get(author)
        return None if opinion is None else opinion.petname

    def name(self, author: AuthorId) -> tuple[str, bool]:
        """Return a person's display name, and whether it is only their own unverified claim."""
        petname = self.petname(author)
        if petname is not None:
            return petname, False
        if author != self.me and author in self.member_names.display_names:
            return self.member_names.display_names[author], False
        claimed = self.names.get(author)
        if claimed is None:
            return did_key(author)[8:20], False
        return claimed, author != self.me

    def peer_label(self, peer: AuthorId) -> str:
        """Return a connected peer's name for use in a sentence. A name that is only claimed is quoted."""
        name, is_claimed = self.name(peer)
        return "your other computer" if peer == self.me else f"“{name}”" if is_claimed else name

    def join_names(self, people: Iterable[AuthorId], separator: str = ", ") -> str:
        """Join the names of people in alphabetical order, for a message."""
        return separator.join(sorted(self.name(person)[0] for person in people))

    @cached_property
    def trusted(self) -> frozenset[AuthorId]:
        return frozenset(
            author for author, opinion in self.opinions.items() if opinion.trust == Trust.TRUSTED
        )

    @cached_property
    def blocked(self) -> frozenset[AuthorId]:
        return frozenset(
            author for author, opinion in self.opinions.items() if opinion.trust == Trust.BLOCKED
        )

    def readers(self, audience: str) -> frozenset[AuthorId]:
        """Return the other people who can read items for an audience. Not for `public`."""
        if audience == TRUSTED:
            return self.trusted
        if audience in self.circles:
            return self.members(audience) - {self.me}
        member = only_member(audience)
        return frozenset() if member is None else frozenset({member}) - {self.me}

    def members(self, circle: str) -> frozenset[AuthorId]:
        """Return a circle's members with the user, but without `stale_members`.

        The set is empty if the user is not in the circle.
        """
        people = self.circles[circle].people if circle in self.circles else frozenset()
        return people - self.stale_members[circle] if circle in self.stale_members else people

    def is_shut_out(self, circle: str, person: AuthorId) -> bool:
        """Tell whether the user and `person` must not share a section, since either is out of its team."""
        return person != self.me and not self.stale_members.get(circle, frozenset()).isdisjoint(
            (person, self.me)
        )

    def sections_of(self, team: str) -> list[AnyCircle]:
        """List the sections of a team that the user is in."""
        return [circle for circle in self.circles.values() if followed_team(circle) == team]

    @cached_property
    def shared_sections(self) -> Mapping[AuthorId, frozenset[str]]:
        """The sections that each other person shares with the user."""
        sections: dict[AuthorId, frozenset[str]] = {}
        for audience in (circle.id for circle in self.circles.values() if followed_team(circle)):
            for person in self.colleagues[audience]:
                sections[person] = sections.get(person, frozenset()) | {audience}
        return sections

    def former_members(self, circle: str) -> frozenset[AuthorId]:
        return self.circles[circle].former if circle in self.circles else frozenset()

    def all_time_admins(self, circle: str) -> frozenset[AuthorId]:
        """Return a circle's current and former admins."""
        return self.circles[circle].removers if circle in self.circles else frozenset()

    @cached_property
    def all_time_colleagues(self) -> frozenset[AuthorId]:
        """The current and former members of the user's circles, except the user and blocked people."""
        people = frozenset[AuthorId]().union(
            *map(self.members, self.circles), *map(self.former_members, self.circles)
        )
        return people - self.blocked - {self.me}

    def distance(self, author: AuthorId, audience: str | None) -> int | None:
        """Return an author's distance in the trust graph, for an item with this audience.

        A colleague's distance is 1 for items in a circle, and for items addressed to the user.
        """
        if audience == self._own_audience:
            return self.search_distances.get(author)
        return record_distance(self.distances.get(author), in_circle=audience in self.circles)

    @cached_property
    def _own_audience(self) -> str:
        return circle_of_one(self.me)

    @cached_property
    def colleagues(self) -> Colleagues:
        excluded = self.blocked | {self.me}
        return {audience: self.members(audience) - excluded for audience in self.circles}

    def circles_with(self, author: AuthorId | None) -> tuple[str, ...]:
        """List the names of the circles that the user shares with another person."""
        if author is None or self.trust(author) in (Trust.SELF, Trust.BLOCKED):
            return ()
        return tuple(
            sorted(circle.name for circle in self.circles.values() if author in self.members(circle.id))
        )

    def circles_left_by(self, author: AuthorId | None) -> tuple[str, ...]:
        """List the names of the user's circles that another person is no longer in."""
        return tuple(sorted(circle.name for circle in self.circles.values() if author in circle.former))

    @cached_property
    def teams_of_two(self) -> Mapping[str, AuthorId | None]:
        """Map the id of each team of two to the other person, or to None until that person joins.

        With a third member or a section, or after the other has left, it is an ordinary team.
        """
        pairs = {}
        for team in self.introduction_teams & self.circles.keys():
            others = self.circles[team].people - {self.me}
            is_offer = not others and not self.circles[team].former
            if (is_offer or len(others) == 1) and not self.sections_of(team):
                pairs[team] = next(iter(others), None)
        return pairs

    @cached_property
    def team_of_two_people(self) -> frozenset[AuthorId]:
        """The people with whom the user shares a team of two."""
        return frozenset(filter(None, self.teams_of_two.values())) - self.blocked

    @cached_property
    def circle_only_people(self) -> frozenset[AuthorId]:
        """The people who share a circle with the user but are outside the user's trust network."""
        people = {person for circle in self.circles for person in self.members(circle)}
        return frozenset(people - self.distances.keys() - self.blocked)

    @cached_property
    def search_distances(self) -> Mapping[AuthorId, int]:
        """Each person's distance as search uses it: the trust distance, but 1 for a colleague."""
        return {**self.distances, **{person: 1 for people in self.colleagues.values() for person in people}}

    @cached_property
    def queried_colleagues(self) -> frozenset[AuthorId]:
        """The colleagues who get the user's queries. Readers are often guests, and get none."""
        teams = (
            team
            for team in self.circles.values()
            if self.queried_teams.get(team.id) and not followed_team(team)
        )
        return frozenset[AuthorId]().union(*(self.members(team.id) - readers_of(team) for team in teams))

    @cached_property
    def neighbours(self) -> frozenset[AuthorId]:
        """Everyone whose machines this daemon connects to, and whose records it stores."""
        return self.trust_network | self.circle_only_people

    @cached_property
    def known_people(self) -> frozenset[AuthorId]:
        """The `neighbours`, plus former contacts and all present and former members of the user's circles."""
        return self.neighbours | self.all_time_colleagues | self.former_contacts

    @cached_property
    def trust_network(self) -> frozenset[AuthorId]:
        """The user's trust network: the user, trusted people, and the people whom those vouch for."""
        return frozenset(self.distances)


class CurrentView(Protocol):
    """Any object that has the latest `PeopleView`, such as the people service."""

    @property
    def view(self) -> PeopleView: ...


def read_view(
    db: sqlite3.Connection, me: AuthorId, *, max_disk: int, now: int, earlier: PeopleView | None = None
) -> PeopleView:
    """Build a `PeopleView` from the store. Reuse the trust graph of the `earlier` view if it is unchanged."""
    stored_opinions = opinions(db)
    trusted = {author for author, opinion in stored_opinions.items() if opinion.trust == Trust.TRUSTED}
    blocked = {author for author, opinion in stored_opinions.items() if opinion.trust == Trust.BLOCKED}
    claims = read_claims(db, earlier.claims if earlier else {}, now=now)
    vouches = {author: claimed.vouched for author, claimed in claims.items() if claimed.vouched}
    reusable = None
    if earlier and earlier.trusted == trusted and earlier.blocked == blocked and earlier.max_disk == max_disk:
        vouchers = (author for author, distance in earlier.distances.items() if 0 < distance < HORIZON)
        reusable = (
            earlier
            if all(vouches.get(author) == earlier.vouches.get(author) for author in vouchers)
            else None
        )
    trust_distances = reusable.distances if reusable else distances(me, trusted, blocked, vouches)
    all_circles = known_circles(db)
    stale_members = _find_stale_members(all_circles)
    own_circles, joinable = _own_and_joinable_circles(
        db,
        me,
        {name: circle for name, circle in all_circles.items() if me not in stale_members.get(name, ())},
    )
    left_circles = {
        name: all_circles[name]
        for name in recorded_circles(db, me)
        if name in all_circles and name not in own_circles
    }
    return PeopleView(
        me=me,
        opinions=stored_opinions,
        claims=claims,
        max_disk=max_disk,
        names={author: claimed.name for author, claimed in claims.items() if claimed.name is not None},
        distances=trust_distances,
        vouches=vouches,
        quotas=reusable.quotas
        if reusable
        else author_quotas(me, trusted, blocked, vouches, max_disk=max_disk),
        weights=reusable.weights if reusable else weights(me, trusted, blocked, vouches),
        doubted_authors=all_doubted_authors(db),
        introducers=reusable.introducers if reusable else introducers(trust_distances, vouches),
        circles=own_circles,
        joinable_circles=joinable,
        teams=dict(sorted(teams(db).items(), key=lambda pair: pair[1].followed_team_id is not None)),
        stale_members=stale_members,
        left_circles=left_circles,
        queried_teams=SENDS_QUERIES_TO_TEAM.members(db),
        leads_by_default=LEADS_BY_DEFAULT.exists(db),
        introduction_teams=frozenset(TEAM_OF_TWO.members(db)),
        past_shared_circles=_past_shared_circles(db, me, left_circles.values()),
        new_section_members=frozenset[AuthorId]().union(
            *(people_added_since(circle, me, now - _NEW_MEMBER_SEEK_MS) for circle in own_circles.values())
        ),
        removed_devices=removed_devices(db),
        joined_circle_ids=frozenset(circle for circle, is_in in circle_choices(db).items() if is_in),
        chosen_petnames=chosen_petnames(db),
        member_names=index_member_names(
            own_circles.values(), [opinion.petname for opinion in stored_opinions.values() if opinion.petname]
        ),
        former_contacts=frozenset(acquaintances(db, me)).difference(
            trusted, blocked, *(circle.people for circle in own_circles.values())
        ),
    )


def is_participant(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> bool:
    """Tell whether the user takes part in a circle: they joined it, or trust the admin who added them.

    A member of a team also takes part in the sections that its admins pick them for.
    """
    if _has_consented(db, me, circle):
        return True
    team = known_circle(db, audience) if (audience := followed_team(circle)) else None
    if team is None or circle.id in circle_choices(db):
        return False
    # The user stays when the admin who picked them leaves.
    is_added_by_admin = (
        is_added_by_team_admin(circle, team, me) and me in team.people and _has_consented(db, me, team)
    )
    return is_added_by_admin or recorded_circles(db, me).get(circle.id, False)


def _has_consented(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> bool:
    if (choice := circle_choices(db).get(circle.id)) is not None:
        return choice
    sponsors = circle.added_by(me)
    # Untrusting one admin, who may have left, does not take the user out of the other admins' circle.
    if circle.admins - sponsors and recorded_circles(db, me).get(circle.id):
        return True
    trust_query = "SELECT 1 FROM person WHERE author = ? AND trust = ?"
    return me in sponsors or any(
        db.execute(trust_query, (sponsor, TRUSTED)).fetchone() for sponsor in sponsors
    )


def _past_shared_circles(
    db: sqlite3.Connection, me: AuthorId, left_circles: Iterable[AnyCircle]
) -> dict[AuthorId, tuple[str, ...]]:
    circle_names: dict[AuthorId, tuple[str, ...]] = {}
    for circle in left_circles:
        # A removed member may get a list that names nobody.
        for person in (recorded_members(db, circle.id) | circle.former) - {me}:
            circle_names[person] = (*circle_names.get(person, ()), circle.name)
    return circle_names


def _find_stale_members(circles: Mapping[str, AnyCircle]) -> dict[str, frozenset[AuthorId]]:
    return {
        name: people
        for name, circle in circles.items()
        if (people := people_due_for_removal(circle, circles.get(followed_team(circle) or "")))
    }


def _own_and_joinable_circles(
    db: sqlite3.Connection, me: AuthorId, all_circles: Mapping[str, AnyCircle]
) -> tuple[dict[str, AnyCircle], dict[str, AnyCircle]]:
    """Split circles into those that the user is in, and those that the user could join."""
    own_circles: dict[str, AnyCircle] = {}
    joinable: dict[str, AnyCircle] = {}
    choices = circle_choices(db)
    for name, circle in all_circles.items():
        if me in circle.people:
            (own_circles if is_participant(db, me, circle) else joinable)[name] = circle
        elif choices.get(name) is False:
            # The user has left. An admin may add them again.
            joinable[name] = circle
    return own_circles, joinable
