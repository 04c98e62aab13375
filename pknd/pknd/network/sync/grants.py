"""Grants of circles over a connection: the own ones for members, and those that a member's device gave."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from contextlib import suppress

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.circles import CannotOpen, EpochKey, circle_granted, open_grant
from pkn_protocol.records.codec import RecordError, decode_record, verify_record
from pkn_protocol.records.ids import AuthorId, DeviceId, dag_cbor_cid
from pkn_protocol.records.model import Device, DeviceRetraction, Grant, Record
from pkn_protocol.records.rosters import ROSTER_FIELD
from pkn_protocol.teams.team import AnyCircle
from pkn_protocol.trust.quotas import Caps
from pknd.base import log
from pknd.network.channel.connection import Connection
from pknd.social.circles.membership import membership
from pknd.social.circles.rosters import farewells_for, keys_for, past_rosters, take_rosters
from pknd.social.people.service import People
from pknd.social.trust.own_circles import TRUSTED, granted_devices, known_epoch
from pknd.storage.environment import Environment
from pknd.storage.store.records.caps import CapCheck
from pknd.storage.store.records.ingest import Status, ingest
from pknd.storage.store.records.removed_devices import is_void, removal_notices, removed_at
from pknd.storage.store.social.circles import add_epoch, circles_of, latest_grants
from pknd.storage.store.social.teams import (
    circle_people,
)

_MAX_GRANTS_PER_BUNDLE = 16
"""Grants that are tried for one bundle: enough for 2,048 devices."""


class GrantKeeper:
    """Giver and taker of grants."""

    def __init__(
        self, env: Environment, people: People, caps: Callable[[AuthorId], Caps | None] = lambda author: None
    ) -> None:
        self._caps = caps
        self._env = env
        self._people = people
        self._taking = asyncio.Lock()

    async def grants_for(
        self,
        connection: Connection,
        has_proven: Callable[[bytes], bool] = lambda tag: False,
        given: set[bytes] | None = None,
    ) -> Sequence[bytes]:
        """Give the grants of all own circles that the peer's author is in, renewed for a new device; and the
        keys of named circles that the peer has not proven, whoever owns them.

        `given` collects the tags of the past keys that need no repeating on this connection.
        """
        view, author = self._people.view, connection.peer.author
        found: dict[bytes, None] = {}
        if (author, connection.peer.device) in view.removed:
            return []
        if author != view.me:
            circles = {TRUSTED, *await self._env.store.read(lambda db: circles_of(db, view.me))}
            for circle in sorted(circles - view.teams.keys()):
                if author in view.readers(circle) and self._people.may_get_key(circle, author):
                    grants = await self._grants_of(circle, connection.peer.device)
                    found |= dict.fromkeys(grant.block for grant in grants)
        concerned, given = {view.me}, set() if given is None else given
        for named in self._people.view.circles.values():
            if author in named.people:
                concerned |= named.people
            tags = membership(named).granted_tags(author, connection.peer.agent)
            # A peer that has proven the newest key takes the others, so it gets them then, and once.
            is_once = named.id not in view.teams
            if is_once and tags and not has_proven(tags[0]):
                tags, is_once = tags[:1], False
            due = [tag for tag in tags if tag not in given and not has_proven(tag)]
            if due and self._people.may_get_key(named.id, author):
                given.update(due if is_once else ())
                found |= dict.fromkeys(await self._keys_of(named, due, connection.peer.device))
        if view.circles or view.offered:
            found |= dict.fromkeys(await self._env.store.read(lambda db: farewells_for(db, author)))
        if not found:
            return []

        def with_removals(db: sqlite3.Connection) -> list[bytes]:
            # Asked last: a key that was read above may have arrived together with the removal.
            if removed_at(db, author, connection.peer.device) is not None:
                return []
            # A member who had a new key before the removal would give it on to the thief.
            return [*removal_notices(db, concerned), *found]

        return await self._env.store.read(with_removals)

    async def _keys_of(self, circle: AnyCircle, tags: Sequence[bytes], device: DeviceId) -> list[bytes]:
        return await self._env.store.read(lambda db: list(keys_for(db, self._env, circle, tags, device)))

    async def _grants_of(self, circle: str, device: DeviceId) -> Sequence[Record]:
        def admitting(db: sqlite3.Connection) -> list[Record]:
            epoch = known_epoch(db, me, circle)
            # The boxes tell their holders alone for whom they are.
            if epoch is None or device not in granted_devices(db, epoch.tag):
                return []
            return latest_grants(db, me, epoch.tag)

        me = self._people.view.me
        grants = await self._env.store.read(admitting)
        if not grants:
            await self._people.admit_members(circle)
            grants = await self._env.store.read(admitting)
        return grants

    async def take(self, blocks: Sequence[bytes], connection: Connection) -> bool:
        """Open what the peer granted to this device; whether a key, a member or a removal was new."""
        # In the order of the messages: removals stand before the keys.
        async with self._taking:
            return await self._take(blocks, connection)

    async def open_stored(self, author: AuthorId) -> bool:
        """Open the grants of an author that came in a bundle; whether a key was new."""
        now, device_key = self._env.now(), self._env.keys.device_key

        def work(db: sqlite3.Connection) -> bool:
            new = False
            # The store has checked that each was signed by a device of this author.
            rows = db.execute(
                "SELECT block FROM record WHERE kind = 'grant' AND author = ?"
                " AND scope NOT IN (SELECT tag FROM epoch) ORDER BY time DESC LIMIT ?",
                (author, _MAX_GRANTS_PER_BUNDLE),
            ).fetchall()
            for record in (decode_record(block) for (block,) in reversed(rows)):
                if not (is_named(record) or is_void(db, record)):
                    with suppress(CannotOpen):
                        new |= _add_keys(db, record, open_grant(record, device_key), now=now)
            return new

        return await self._env.store.write(work)

    async def _take(self, blocks: Sequence[bytes], connection: Connection) -> bool:
        # An earlier release repeats all keys until each is proven.
        past = await self._env.store.read(past_rosters)
        tags = set(past.values())

        def opened() -> list[tuple[Record, list[EpochKey]]]:
            found: list[tuple[Record, list[EpochKey]]] = []
            for record in (decode_record(one) for one in blocks if dag_cbor_cid(one) not in past):
                if isinstance(record.body, Grant) and _is_given_on(record) and record.body.tag in tags:
                    continue
                if isinstance(record.body, Device | DeviceRetraction):
                    verify_record(record)
                    found.append((record, []))
                elif isinstance(record.body, Grant) and (
                    record.author == connection.peer.author or is_named(record)
                ):
                    verify_record(record)
                    found.append((record, open_grant(record, self._env.keys.device_key)))
            return found

        try:
            given = await asyncio.to_thread(opened)
        except (RecordError, BadEncoding, CannotOpen) as error:
            log.event(
                "sync.bad_grant", LogLevel.WARNING, device=connection.peer.device.hex(), error=str(error)
            )
            return False
        now, known = self._env.now(), self._people.view.near | {connection.peer.author}
        blocked = self._people.view.blocked

        def work(db: sqlite3.Connection) -> bool:
            check = CapCheck(db, self._caps)
            # A grant that gives another's key on is not stored.
            fitting = [one for one in given if _is_given_on(one[0]) or check.admits(one[0])]
            new = take_rosters(db, self._env, [one for one in fitting if is_named(one[0])])
            new |= _take_removals(
                db, [one for one, _ in fitting if one.author not in blocked], known, now=now
            )
            for record, keys in fitting:
                if (
                    not keys
                    or is_named(record)
                    or is_void(db, record)
                    or not check.admits_keys(record.author)
                ):
                    continue
                ingest(db, record, now=now)
                new |= _add_keys(db, record, keys, now=now)
            return new

        new = await self._env.store.write(work)
        if new:
            await self._people.refresh()
        return new


def _is_given_on(record: Record) -> bool:
    return (
        isinstance(record.body, Grant) and record.body.owner is not None and ROSTER_FIELD not in record.extra
    )


def _add_keys(db: sqlite3.Connection, grant: Record, keys: Sequence[EpochKey], *, now: int) -> bool:
    circle, new = circle_granted(grant) or TRUSTED, False
    for number, key in enumerate(keys):
        new |= add_epoch(db, key, grant.author, circle, now=now, current=number == 0)
    return new


def _take_removals(
    db: sqlite3.Connection, records: Sequence[Record], known: frozenset[AuthorId], *, now: int
) -> bool:
    """Store the device retractions of `known` people and of members of circles; whether one was new."""
    removals = [record for record in records if isinstance(record.body, DeviceRetraction)]
    if removals:
        known |= circle_people(db)
    return Status.ADDED in [ingest(db, one, now=now).status for one in removals if one.author in known]


def is_named(record: Record) -> bool:
    """Whether a record of a `grants` message is about a named circle."""
    return not isinstance(record.body, Grant) or record.body.owner is not None or ROSTER_FIELD in record.extra
