"""Lookup of the people who could once read an item, and of the keys that they still have."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection

from pkn_protocol.records.circles import EpochKey, only_member
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import name_in
from pknd.social.trust.own_circles import PRIVATE, TRUSTED, granted_devices
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.acquaintances import acquaintances
from pknd.storage.store.social.circles import epoch_of, rostered_circles, rosters
from pknd.storage.store.social.people import author_of
from pknd.storage.store.social.teams import known_circle, teams


def earlier_keys(db: sqlite3.Connection, record: Record, *, but: bytes) -> list[EpochKey]:
    """List the keys under which former readers got what `record` deletes, except the one with this tag."""
    if record.audience in (None, PRIVATE):
        return []
    epochs = (
        epoch_of(db, tag) for tag in sorted(_scopes(db, record.item_id, record.audience).keys() - {but})
    )
    return [one.key for one in epochs if one and (one.author == record.author or name_in(one.circle))]


def key_holders(db: sqlite3.Connection, only: AuthorId | None = None) -> dict[bytes, set[AuthorId]]:
    """Map the tag of each circle key to everyone who was ever entitled to that key.

    Pass `only` if just one person matters, which is faster.
    """
    known = rosters(db)
    circles = rostered_circles(db)
    spans: dict[tuple[str, int, int], set[AuthorId]] = defaultdict(set)
    for roster in known:
        for person, first in {**roster.members, roster.owner: 0}.items():
            spans[roster.circle, max(first, roster.start), roster.number].add(person)
    holders: dict[bytes, set[AuthorId]] = defaultdict(set)
    for (circle, first, last), people in spans.items():
        for tag, number in circles[circle].epochs.items():
            if first <= number <= last:
                holders[tag] |= people
    for team in teams(db).values():
        for person in team.people | team.former if only is None else [only]:
            for tag in team.ever_readable_by(person):
                holders[tag].add(person)
    return holders


def former_readers(
    db: sqlite3.Connection, view: PeopleView, items: Collection[tuple[Cid, str | None]]
) -> dict[AuthorId, bool]:
    """Find the people who can no longer read these items. Map each to whether a retraction reaches them."""
    sealed: dict[str, dict[bytes, int]] = defaultdict(dict)
    for item, audience in items:
        if audience is not None and audience != PRIVATE:
            for tag, time in _scopes(db, item, audience).items():
                sealed[audience][tag] = min(time, sealed[audience].get(tag, time))
    found: set[AuthorId] = set()
    cut_off = set(view.blocked)
    for audience, scopes in sealed.items():
        if audience == TRUSTED:
            ever = _once_trusted(db, view.me, scopes, since=min(scopes.values()))
        elif (member := only_member(audience)) is not None:
            ever = {member}
        else:
            holders = key_holders(db)
            ever = {person for tag in scopes for person in holders[tag]}
            if audience not in view.circles and (circle := known_circle(db, audience)):
                # Members take nothing of the circle from somebody who is out of it.
                cut_off |= circle.people
        found |= ever - (view.readers(audience) - view.blocked)
    return {person: person not in cut_off for person in found - {view.me}}


def _once_trusted(
    db: sqlite3.Connection, me: AuthorId, tags: Collection[bytes], *, since: int
) -> set[AuthorId]:
    """Find the people who got one of these keys for `trusted`, or a later one, from any own device."""
    later = db.execute(
        "SELECT tag FROM epoch WHERE author = ? AND circle = ? AND made >= ?", (me, TRUSTED, since)
    )
    devices = {one for tag in {*tags, *(tag for (tag,) in later)} for one in granted_devices(db, tag)}
    changed = {one for (one,) in db.execute("SELECT author FROM person WHERE since >= ?", (since,))}
    return {one for device in devices if (one := author_of(db, device))} | changed & acquaintances(db, me)


def _scopes(db: sqlite3.Connection, item: Cid, audience: str | None) -> dict[bytes, int]:
    """Find the tags of the keys that encrypt an item or remark, each with the time of its first use."""
    return dict(
        db.execute(
            "SELECT scope, min(time) FROM record WHERE inner IN"
            " (SELECT rowid FROM record WHERE audience = ?2 AND (item = ?1 OR id = ?1"
            " OR rowid IN (SELECT record FROM replaced WHERE old = ?1))) GROUP BY scope"
            " UNION ALL SELECT scope, 0 FROM dropped_part WHERE id = ?1",
            (item, audience),
        )
    )
