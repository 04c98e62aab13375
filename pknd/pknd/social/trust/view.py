"""Immutable snapshot of the people that the user knows: trust, distance, names, quotas and circles."""

import sqlite3
from collections.abc import Iterable, Mapping
from dataclasses import field
from functools import cached_property
from typing import Protocol

from pkn_protocol.channel.messages import REMOVAL_BYTES
from pkn_protocol.consents import Consent
from pkn_protocol.control.people import Trust
from pkn_protocol.control.query import Scope
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.naming import PersonName, name_with_key
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.ids import AuthorId, DeviceId, did_key
from pkn_protocol.records.reader_sets import ReaderSet, is_reader_set
from pkn_protocol.teams.sections import (
    followed_team,
    is_added_by_team_admin,
    people_added_since,
)
from pkn_protocol.teams.team import AnyCircle, LogCircle, readers_of
from pkn_protocol.trust.colleagues import Colleagues, record_distance
from pkn_protocol.trust.graph import HORIZON, distances, introducers, weights
from pkn_protocol.trust.leads import Partners
from pkn_protocol.trust.quotas import Quota, author_quotas
from pkn_protocol.values import dataclass
from pknd.social.trust.member_names import SELF_NAMES, MemberNames, contains_key, index_member_names
from pknd.social.trust.namesakes import Namesakes, name_skeleton
from pknd.social.trust.own_circles import TRUSTED
from pknd.storage.store.index.doubted_authors import all_doubted_authors
from pknd.storage.store.records.admission.removed_devices import removals_by_device
from pknd.storage.store.settings import (
    GIVES_FRIENDS_TO_TEAM,
    ON_BY_DEFAULT,
    SENDS_QUERIES_TO_TEAM,
    TEAM_OF_TWO,
)
from pknd.storage.store.social.acquaintances import acquaintances
from pknd.storage.store.social.circle_members import participations, recorded_circles, recorded_members
from pknd.storage.store.social.circles import circle_choices
from pknd.storage.store.social.people import (
    Claims,
    Opinion,
    chosen_petnames,
    opinions,
    read_claims,
    untrust_times,
)
from pknd.storage.store.social.reader_sets import reader_sets
from pknd.storage.store.social.teams import known_circle, known_circles, lost_logs, stale_members_of, teams

_MAX_CHARS_BEFORE_KEY = 48
"""Length of a claimed name that leaves room for a key before screens cut the name."""
_TRY_REACHING_NEW_MEMBER_MS = 30 * 24 * 3_600_000
"""Time for which an admin's device tries to reach a person whom the admin added to a section.

The time is long enough to outlast that person's holiday.
"""


@dataclass(frozen=True)
class PeopleView:
    """Snapshot of people and circles. A new one replaces it when trust, names or members change."""

    me: AuthorId
    opinions: Mapping[AuthorId, Opinion]
    """For each person, whether the user trusts or blocks them, and their petname."""
    names: Mapping[AuthorId, str]
    """The name in each person's own profile. Nobody has verified these names."""
    distances: Mapping[AuthorId, int]
    vouches: Mapping[AuthorId, frozenset[AuthorId]]
    quotas: Mapping[AuthorId, Quota]
    weights: Mapping[AuthorId, float]
    """Each person's weight in the trust graph: 1 if trusted, and less if only vouched for."""
    doubted_authors: frozenset[AuthorId] = frozenset()
    """Authors whose sketches (compact lists of a text's words) searches ignore, because one was false."""
    introducers: Mapping[AuthorId, AuthorId] = field(default_factory=dict)
    """For each person in the trust network, the trusted person whose vouches lead to that person.

    A trusted person maps to themselves.
    """
    circles: Mapping[str, AnyCircle] = field(default_factory=dict)
    """The named circles that the user is in, by circle id."""
    joinable_circles: Mapping[str, AnyCircle] = field(default_factory=dict)
    """Circles that the user could join: the user has left them, or was added by an untrusted person."""
    removed_devices: Mapping[tuple[AuthorId, DeviceId], bytes | None] = field(default_factory=dict)
    """Devices that their owners have revoked, each with the retraction that its refusal carries."""
    joined_circle_ids: frozenset[str] = frozenset()
    """Ids of the circles that the user explicitly created or joined."""
    chosen_petnames: Mapping[AuthorId, str] = field(default_factory=dict)
    """The local names (petnames) that the user typed for people, as opposed to automatic ones."""
    member_names: MemberNames = field(default_factory=MemberNames)
    former_contacts: frozenset[AuthorId] = frozenset()
    """People who were once trusted or in a circle with the user, and are not blocked.

    Their items stay on this machine.
    """
    untrusted: frozenset[AuthorId] = frozenset()
    """People whom the user has ceased to trust or to block. A friend's vouch does not outweigh that."""
    teams: Mapping[str, LogCircle] = field(default_factory=dict)
    """The circles that have a change log.

    Circles that the user has left are included. Sections (restricted parts of a team) come last, so that
    peers hear of a team's changes before the changes of its sections.
    """
    lost_teams: frozenset[str] = frozenset()
    """Ids of the teams whose log a repair has lost."""
    stale_members: Mapping[str, frozenset[AuthorId]] = field(default_factory=dict)
    """By circle id, the members who are not in a section's team, or whom a conversion has brought back."""
    new_section_members: frozenset[AuthorId] = frozenset()
    """The people whom the user recently added to a section (a restricted part of a team).

    These people cannot ask for the section until they are told that it exists.
    """
    left_circles: Mapping[str, AnyCircle] = field(default_factory=dict)
    """The circles that the user took part in, and has left or was removed from."""
    past_shared_circles: Mapping[AuthorId, tuple[str, ...]] = field(default_factory=dict)
    """For each person, the names of the `left_circles` that the person and the user were both in."""
    queried_teams: Mapping[str, bool] = field(default_factory=dict)
    """By team id, whether the user's search queries are sent to that team.

    A team has no entry until the user has decided.
    """
    friend_sharing: Mapping[str, bool] = field(default_factory=dict)
    """By team id, whether the team may learn of the user's friends. It has no entry until she has decided."""
    introduction_teams: frozenset[str] = frozenset()
    """Ids of the teams that were created as a team of two, when two people were introduced to each other."""
    claims: Mapping[AuthorId, Claims] = field(default_factory=dict)
    """Cache of each author's profile name and vouches, from which `names` and `vouches` are derived.

    The next view reuses this cache.
    """
    max_disk: int | None = None
    """The disk space in bytes that `quotas` divide among the authors."""
    partners: Partners = field(default_factory=Partners)
    """The friends and close colleagues with whom the user exchanges lists of friends, and those lists."""
    leads: Mapping[AuthorId, tuple[AuthorId, ...]] = field(default_factory=dict)
    """The strangers whom `partners` have named as their friends. Each maps to the partners who did so."""
    refused_leads: Mapping[AuthorId, frozenset[AuthorId]] = field(default_factory=dict)
    """For each blocked or untrusted person, the `partners` who have named that person as their friend."""
    default_consents: frozenset[Consent] = frozenset()
    """The consents that are on while their settings are unset."""
    reader_sets: Mapping[str, ReaderSet] = field(default_factory=dict)
    """By audience, the stored sets of named readers: the user's own, and those that name the user."""
    typed_sets: dict[str, ReaderSet] = field(default_factory=dict, compare=False)
    """By audience, the sets that the user has named since the start, which may not be stored yet.

    All views share this memo, since an audience is a hash and can never mean other people.
    """

    def has_consented(self, consent: Consent, choice: bool | None) -> bool | None:
        """Apply the default to the user's choice of a setting. None means that she has yet to be asked."""
        return True if choice is None and consent in self.default_consents else choice

    def trust(self, author: AuthorId) -> Trust:
        if author == self.me:
            return Trust.SELF
        opinion = self.opinions.get(author)
        return Trust.NONE if opinion is None else Trust(opinion.trust)

    def petname(self, author: AuthorId) -> str | None:
        opinion = self.opinions.get(author)
        return None if opinion is None else opinion.petname

    def name(self, author: AuthorId) -> tuple[str, bool]:
        """Return a person's display name, and whether that name is only the person's own unverified claim.

        These are the two fields of a reply. A sentence uses `label`, which cannot drop the second.
        """
        if author in self.given_names:
            return self.given_names[author], False
        claimed_name = self.names.get(author)
        if claimed_name is None:
            return did_key(author)[8:20], False
        if author == self.me:
            return claimed_name, False
        return self.distinct_name(author, claimed_name), True

    def label(self, person: AuthorId) -> str:
        """Return a person's name for use in a sentence. A name that is only claimed is quoted."""
        return str(PersonName(*self.name(person)))

    def peer_label(self, peer: AuthorId) -> str:
        """Return the `label` of a connected peer, which may be the user's own."""
        return "your other computer" if peer == self.me else self.label(peer)

    def join_names(self, people: Iterable[AuthorId], separator: str = ", ") -> str:
        """Join the names of people in alphabetical order, for a message."""
        return separator.join(map(self.label, sorted(people, key=self.name)))

    def contributor(self, person: AuthorId) -> Contributor:
        """Describe a person for a reply."""
        return Contributor(did_key(person), *self.name(person), own=person == self.me)

    def distinct_name(self, person: AuthorId, claimed_name: str) -> str:
        """Return a claimed name, with the start of the person's key if it could mean somebody else."""
        is_shared = bool(self.namesakes.shown_as(claimed_name) - {person})
        if is_shared or name_skeleton(claimed_name) in SELF_NAMES or contains_key(claimed_name):
            return name_with_key(claimed_name[:_MAX_CHARS_BEFORE_KEY], did_key(person))
        return claimed_name

    def passed_on_name(self, name: str, signer: AuthorId | None) -> str:
        """Return the name that `signer` states for the writer of some words, quoted if it could mislead."""
        if signer == self.me and self.namesakes.given_to(name):
            # The user knows whose words they have passed on.
            return name
        return str(PersonName(name, claimed=self.namesakes.could_mislead(name, SELF_NAMES)))

    @cached_property
    def given_names(self) -> Mapping[AuthorId, str]:
        """The names that the user or a team has given to other people. A petname wins."""
        names = {
            person: name for person, name in self.member_names.display_names.items() if person != self.me
        }
        return names | {
            person: opinion.petname for person, opinion in self.opinions.items() if opinion.petname
        }

    @cached_property
    def namesakes(self) -> Namesakes:
        others = {person: name for person, name in self.names.items() if person != self.me}
        return Namesakes(self.given_names, others)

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
        """Return the people, apart from the user, who can read an audience's items.

        Do not call this for the audience `public`.
        """
        if audience == TRUSTED:
            return self.trusted
        if audience in self.circles:
            return self.members(audience) - {self.me}
        if is_reader_set(audience):
            return self.addressees(audience) - self.blocked
        return self.addressees(audience)

    def addressees(self, audience: str) -> frozenset[AuthorId]:
        """Return the people whom the user names with an audience, including blocked ones."""
        if reader_set := self.reader_set(audience):
            return reader_set.readers if reader_set.owner == self.me else frozenset()
        member = only_member(audience)
        return frozenset() if member is None else frozenset({member}) - {self.me}

    def reader_set(self, audience: str | None) -> ReaderSet | None:
        return self.reader_sets.get(audience or "") or self.typed_sets.get(audience or "")

    def named_readers(self, audience: str | None) -> tuple[Contributor, ...]:
        """Describe the readers of a reader set, the user first. Other audiences have none."""
        reader_set = self.reader_set(audience)
        if reader_set is None:
            return ()
        readers = []
        for person in reader_set.readers:
            is_known = person == self.me or person in self.given_names or person in self.names
            if is_known or person not in reader_set.names:
                readers.append(self.contributor(person))
            else:
                name = self.distinct_name(person, reader_set.names[person])
                readers.append(Contributor(did_key(person), name, author_claimed=True))
        return tuple(sorted(readers, key=lambda reader: (not reader.own, reader.author_name, reader.author)))

    def members(self, circle: str) -> frozenset[AuthorId]:
        """Return a circle's members, including the user.

        `stale_members` are left out. The set is empty if the user is not in the circle.
        """
        people = self.circles[circle].people if circle in self.circles else frozenset()
        return people - self.stale_members[circle] if circle in self.stale_members else people

    def is_shut_out(self, circle: str, person: AuthorId) -> bool:
        """Tell whether the user must not exchange a circle's records with `person`.

        That is so if the user or `person` is one of its `stale_members`.
        """
        return person != self.me and not self.stale_members.get(circle, frozenset()).isdisjoint(
            (person, self.me)
        )

    def sections_of(self, team: str) -> list[AnyCircle]:
        """List those of a team's sections (restricted parts) of which the user is a member."""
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
    def all_time_members(self) -> frozenset[AuthorId]:
        """The current and former members of the user's circles, except the user."""
        people = frozenset[AuthorId]().union(
            *map(self.members, self.circles), *map(self.former_members, self.circles)
        )
        return people - {self.me}

    @cached_property
    def all_time_colleagues(self) -> frozenset[AuthorId]:
        """Those of `all_time_members` who are not blocked."""
        return self.all_time_members - self.blocked

    def distance(self, author: AuthorId, audience: str | None) -> int | None:
        """Return an author's distance in the trust graph, for an item with this audience.

        A colleague's distance is 1 for items in a circle, and for items addressed to the user.
        """
        if audience == self._own_audience or is_reader_set(audience):
            return self.search_distances.get(author)
        return record_distance(self.distances.get(author), in_circle=audience in self.circles)

    @cached_property
    def _own_audience(self) -> str:
        return circle_of_one(self.me)

    @cached_property
    def colleagues(self) -> Colleagues:
        blocked_and_me = self.blocked | {self.me}
        return {audience: self.members(audience) - blocked_and_me for audience in self.circles}

    @cached_property
    def friends_and_colleagues(self) -> frozenset[AuthorId]:
        """The user, the trusted people, and the members of the user's circles who are not blocked."""
        return self.trusted.union({self.me}, *self.colleagues.values())

    def circles_with(self, author: AuthorId | None) -> tuple[str, ...]:
        """List the names of the circles that the user shares with another person."""
        if author is None or self.trust(author) in (Trust.SELF, Trust.BLOCKED):
            return ()
        return tuple(
            sorted(circle.name for circle in self.circles.values() if author in self.members(circle.id))
        )

    def circles_left_by(self, author: AuthorId | None) -> tuple[str, ...]:
        """List the names of the user's circles in which `author` is a former member."""
        return tuple(sorted(circle.name for circle in self.circles.values() if author in circle.former))

    @cached_property
    def teams_of_two(self) -> Mapping[str, AuthorId | None]:
        """Map the id of each team of two to the other person, or to None until that person joins.

        A team no longer counts as a team of two once it has a third member or a section, or the other person
        has left.
        """
        pairs = {}
        for team in self.introduction_teams & self.circles.keys():
            others = self.circles[team].people - {self.me}
            awaits_second_member = not others and not self.circles[team].former
            if (awaits_second_member or len(others) == 1) and not self.sections_of(team):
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
        """The colleagues who get the user's search queries."""
        return frozenset[AuthorId]().union(*map(self.queried_members, self.circles.values()))

    def queried_members(self, team: AnyCircle) -> frozenset[AuthorId]:
        """Return the members who get the user's queries. Readers get none, since they are often guests."""
        if not self.queried_teams.get(team.id) or followed_team(team):
            return frozenset()
        return self.members(team.id) - readers_of(team)

    def may_ask(self, person: AuthorId, scope: Scope) -> bool:
        """Tell whether a person may get the words of a search. This is the one rule of whom pkn asks.

        A team that gets the user's searches outweighs an untrust. A person whom a friend vouches for gets
        them from that friend, without the user's name.
        """
        if scope is Scope.LOCAL or person in self.blocked:
            return False
        if person == self.me or person in self.queried_colleagues:
            return True
        if scope is Scope.TEAMS or person in self.untrusted:
            return False
        return scope is Scope.EVERYONE or person in self.trusted

    @cached_property
    def mere_colleagues(self) -> frozenset[AuthorId]:
        """The members of the user's circles whom she does not trust herself."""
        return self.friends_and_colleagues - self.trusted - {self.me}

    @cached_property
    def confidants(self) -> frozenset[AuthorId]:
        """The people who may learn of the user's friends. A colleague needs her yes to a common team."""
        colleagues = (self.readers(team) for team in self.circles if self.friend_sharing.get(team))
        return self.trusted.union({self.me}, *colleagues)

    def authors_shown_to(self, asker: AuthorId) -> frozenset[AuthorId]:
        """Return the authors whose items may answer a person's search, which tells whom the user knows."""
        if asker in self.confidants:
            return self.neighbours
        return self.common_colleagues(asker) | {self.me, asker}

    def common_colleagues(self, person: AuthorId) -> frozenset[AuthorId]:
        """Return the members of the teams that the user shares with a person."""
        return frozenset[AuthorId]().union(
            *(people for people in self.colleagues.values() if person in people)
        )

    @cached_property
    def neighbours(self) -> frozenset[AuthorId]:
        """Everyone whose records this daemon stores: the trust network, and the user's colleagues."""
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
    """Build a `PeopleView` from the store.

    If the trust graph has not changed since the `earlier` view, the values computed from that graph are
    reused.
    """
    stored_opinions = opinions(db)
    trusted = {author for author, opinion in stored_opinions.items() if opinion.trust == Trust.TRUSTED}
    blocked = {author for author, opinion in stored_opinions.items() if opinion.trust == Trust.BLOCKED}
    claims = read_claims(db, earlier.claims if earlier else {}, now=now)
    vouches = {author: claimed.vouched for author, claimed in claims.items() if claimed.vouched}
    reusable_view = None
    if earlier and earlier.trusted == trusted and earlier.blocked == blocked and earlier.max_disk == max_disk:
        vouchers = (author for author, distance in earlier.distances.items() if 0 < distance < HORIZON)
        reusable_view = (
            earlier
            if all(vouches.get(author) == earlier.vouches.get(author) for author in vouchers)
            else None
        )
    trust_distances = reusable_view.distances if reusable_view else distances(me, trusted, blocked, vouches)
    all_circles = known_circles(db)
    stale_members = _find_stale_members(db, all_circles)
    own_circles, joinable = _own_and_joinable_circles(
        db,
        me,
        {
            circle_id: circle
            for circle_id, circle in all_circles.items()
            if me not in stale_members.get(circle_id, ())
        },
    )
    left_circles = {
        circle_id: all_circles[circle_id]
        for circle_id in recorded_circles(db, me)
        if circle_id in all_circles and circle_id not in own_circles
    }
    return PeopleView(
        me=me,
        opinions=stored_opinions,
        claims=claims,
        max_disk=max_disk,
        reader_sets=reader_sets(db, me),
        typed_sets=earlier.typed_sets if earlier else {},
        names={author: claimed.name for author, claimed in claims.items() if claimed.name is not None},
        distances=trust_distances,
        vouches=vouches,
        quotas=reusable_view.quotas
        if reusable_view
        else author_quotas(me, trusted, blocked, vouches, max_disk=max_disk),
        weights=reusable_view.weights if reusable_view else weights(me, trusted, blocked, vouches),
        doubted_authors=all_doubted_authors(db),
        introducers=reusable_view.introducers if reusable_view else introducers(trust_distances, vouches),
        circles=own_circles,
        joinable_circles=joinable,
        untrusted=frozenset(untrust_times(db)),
        teams=dict(sorted(teams(db).items(), key=lambda pair: pair[1].followed_team_id is not None)),
        lost_teams=lost_logs(db),
        stale_members=stale_members,
        left_circles=left_circles,
        queried_teams=SENDS_QUERIES_TO_TEAM.members(db),
        friend_sharing=GIVES_FRIENDS_TO_TEAM.members(db),
        default_consents=frozenset(consent for consent, flag in ON_BY_DEFAULT.items() if flag.exists(db)),
        introduction_teams=frozenset(TEAM_OF_TWO.members(db)),
        past_shared_circles=_past_shared_circles(db, me, left_circles.values()),
        new_section_members=frozenset[AuthorId]().union(
            *(
                people_added_since(circle, me, now - _TRY_REACHING_NEW_MEMBER_MS)
                for circle in own_circles.values()
            )
        ),
        removed_devices=removals_by_device(db, max_bytes=REMOVAL_BYTES),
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
    """Tell whether the user takes part in a circle, and is not merely listed as a member.

    The user takes part if they joined the circle, or trusted the admin who added them. The user also takes
    part in a section of their team if an admin of the team added them to that section.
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
    return is_added_by_admin or participations(db, me).get(circle.id, False)


def _has_consented(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> bool:
    if (choice := circle_choices(db).get(circle.id)) is not None:
        return choice
    # Ceasing to trust the admin who added the user does not take the user out of the circle.
    if participations(db, me).get(circle.id):
        return True
    sponsors = circle.added_by(me)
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


def _find_stale_members(
    db: sqlite3.Connection, circles: Mapping[str, AnyCircle]
) -> dict[str, frozenset[AuthorId]]:
    return {
        circle_id: people
        for circle_id, circle in circles.items()
        if (people := stale_members_of(db, circle, circles.get(followed_team(circle) or "")))
    }


def _own_and_joinable_circles(
    db: sqlite3.Connection, me: AuthorId, all_circles: Mapping[str, AnyCircle]
) -> tuple[dict[str, AnyCircle], dict[str, AnyCircle]]:
    """Split circles into those that the user is in, and those that the user could join."""
    own_circles: dict[str, AnyCircle] = {}
    joinable_circles: dict[str, AnyCircle] = {}
    join_choices = circle_choices(db)
    for circle_id, circle in all_circles.items():
        if me in circle.people:
            (own_circles if is_participant(db, me, circle) else joinable_circles)[circle_id] = circle
        elif join_choices.get(circle_id) is False:
            # The user has left. An admin may add them again.
            joinable_circles[circle_id] = circle
    return own_circles, joinable_circles
