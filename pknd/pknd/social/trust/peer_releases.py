"""The computers that are refused until they upgrade, and the words for their owners (SPEC, Channel)."""

import sqlite3
from collections.abc import Iterable

from pkn_protocol.amounts import join_with_and, summarise_names
from pkn_protocol.control.people import MUST_UPGRADE, MUST_UPGRADE_A_COMPUTER
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.base.version import is_too_old
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.admission.removed_devices import removed_devices
from pknd.storage.store.social.peers import reported_versions

_MAX_NAMED_PEOPLE = 20
"""Limit on the names in one sentence. The lists of peers and members mark all."""


@value_class
class DueUpgrades:
    """The people with a computer that last ran a release which is too old to connect."""

    people: frozenset[AuthorId] = frozenset()
    cut_off: frozenset[AuthorId] = frozenset()
    """Those of them who have no other known computer, so that no connection can reach them."""

    def mark(self, person: AuthorId) -> str | None:
        """Return the words that a list shows beside a person, if she must upgrade."""
        if person not in self.people:
            return None
        return MUST_UPGRADE if person in self.cut_off else MUST_UPGRADE_A_COMPUTER

    def are_all_cut_off(self, people: frozenset[AuthorId]) -> bool:
        """Tell whether there are people to reach, and waiting for a connection to any of them is in vain."""
        return bool(people) and people <= self.cut_off

    def demand(self, view: PeopleView, people: Iterable[AuthorId]) -> str | None:
        """Say which of these people must upgrade, in a clause. Return None if none of them must."""
        names = [
            self._name(view, person) for person in sorted(self.people.intersection(people), key=view.name)
        ]
        if len(names) > _MAX_NAMED_PEOPLE:
            return f"{summarise_names(names, _MAX_NAMED_PEOPLE)} {MUST_UPGRADE} pkn"
        return f"{join_with_and(names)} {MUST_UPGRADE} pkn" if names else None

    def warn_unheard(self, view: PeopleView, people: Iterable[AuthorId], event: str) -> tuple[str, ...]:
        """Return a warning if some of these people, or the user's other computers, cannot be told of `event`.

        It says "may", since a mailbox can still carry the news.
        """
        demand = self.demand(view, {view.me, *people} - view.blocked)
        return (f"{demand}, and may not hear of {event} until then",) if demand else ()

    def _name(self, view: PeopleView, person: AuthorId) -> str:
        if person == view.me:
            return "another computer of yours"
        return view.label(person) if person in self.cut_off else f"a computer of {view.label(person)}"


def read_due_upgrades(db: sqlite3.Connection, *, heard_since: int = 0) -> DueUpgrades:
    """Find who must upgrade. Removed computers do not count, nor old ones last heard before `heard_since`."""
    removed = removed_devices(db)
    people = set()
    reachable = set()
    for person, device, agent, last_seen in reported_versions(db):
        if (person, device) in removed:
            continue
        if not is_too_old(agent):
            reachable.add(person)
        elif (last_seen or 0) >= heard_since:
            people.add(person)
    return DueUpgrades(frozenset(people), frozenset(people - reachable))


def warn_unheard_deletion(
    db: sqlite3.Connection, view: PeopleView, audiences: Iterable[str | None]
) -> tuple[str, ...]:
    """Name those who may keep deleted items of these audiences, because they must upgrade. None is public."""
    readers = [
        view.friends_and_colleagues if audience in (None, PUBLIC) else view.readers(audience or "")
        for audience in set(audiences)
    ]
    if not readers:
        return ()
    return read_due_upgrades(db).warn_unheard(view, frozenset[AuthorId]().union(*readers), "the deletion")
