"""Both sides of a link into a circle: the host's answer, and the guest's check of it."""

from __future__ import annotations

import asyncio
import sqlite3

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.handshake import PeerAuthenticated
from pkn_protocol.invitations.links import read_welcome, write_welcome
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.fields import BadField
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import named_circles
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.network.channel.link import Link
from pknd.network.sync.grants import GrantKeeper
from pknd.social.people.service import People
from pknd.social.trust.named_circles import keys_for
from pknd.social.trust.seats import admit_guest, managed_circle
from pknd.storage.environment import Environment
from pknd.storage.store.records.removed_devices import removed_at
from pknd.storage.store.social.circles import choose_circle, rosters
from pknd.storage.store.social.invitations import SavedInvitation, find_invitation, note_circle, note_joined

_ANNOUNCE_SECONDS = 2.0
"""A guest's answer waits at most so long for the members to be told, and a crowd is gathered so long."""


class LinkHost:
    """Admits the guests of links, many at a time."""

    def __init__(self, env: Environment, people: People) -> None:
        self._env = env
        self._people = people
        self._unannounced: list[Record] = []
        self._tasks = Tasks()
        self._announcing = asyncio.Lock()

    async def answer(self, saved: SavedInvitation, peer: PeerAuthenticated, name: str) -> m.Joined:
        """Decide on a guest who has proved a link."""
        env, audience = self._env, saved.circle or ""

        def decide(db: sqlite3.Connection) -> tuple[m.JoinState, list[Record], list[bytes]]:
            if find_invitation(db, saved.number) is None:
                return m.JoinState.UNKNOWN, [], []
            state, grants = admit_guest(db, env, saved, peer.author, name)
            return state, grants, _newest_key(db, env, audience, peer)

        state, grants, blocks = await env.store.write(decide)
        log.event(
            "invitation.link", number=saved.number, state=state.name.lower(), device=peer.device.hex()[:16]
        )
        if grants:
            await asyncio.wait([self._tasks.begin(self._announce(grants))], timeout=_ANNOUNCE_SECONDS)
        if state is not m.JoinState.ADMITTED:
            return m.Joined(state)
        if not blocks or not self._people.may_get_key(audience, peer.author):
            return m.Joined(m.JoinState.NOT_NOW)
        return m.Joined(state, data=write_welcome(audience, blocks))

    async def _announce(self, grants: list[Record]) -> None:
        """Tell the members of new rosters. That is work on every connection, so a crowd shares one turn."""
        self._unannounced += grants
        async with self._announcing:
            if len(self._unannounced) > len(grants):
                await asyncio.sleep(_ANNOUNCE_SECONDS)
            due, self._unannounced = self._unannounced, []
            if due:
                await self._people.circles_changed(due)
                await self._people.release_keys(due)


def _newest_key(
    db: sqlite3.Connection, env: Environment, audience: str, peer: PeerAuthenticated
) -> list[bytes]:
    """Give a member the last roster and its key. The older ones follow on any connection."""
    circle = managed_circle(db, env.keys.author, audience)
    if circle is None or removed_at(db, peer.author, peer.device) is not None:
        return []
    return list(keys_for(db, env, circle, circle.readable_by(peer.author)[:1], peer.device))


async def enter_circle(
    env: Environment, people: People, saved: SavedInvitation, host: Link, data: bytes
) -> str | None:
    """Join the circle of a link, and return its audience; None if the host's records do not let us in."""
    try:
        audience, blocks = read_welcome(data, saved.content)
    except (BadEncoding, BadField):
        return None
    await GrantKeeper(env, people).take(blocks, host)

    def join(db: sqlite3.Connection) -> bool:
        circle = named_circles(rosters(db)).get(audience)
        if circle is None or env.keys.author not in circle.people:
            return False
        choose_circle(db, audience, is_in=True)
        note_circle(db, saved.number, audience)
        note_joined(db, saved.number, host.peer.author, "", env.now())
        return True

    if not await env.store.write(join):
        return None
    await people.circles_changed(())
    return audience
