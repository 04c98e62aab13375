"""Leaving a circle and coming back: a member tells the owner, whose daemon changes the roster."""

from __future__ import annotations

import sqlite3
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.invitations.links import pin_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.rosters import NamedCircle, named_circles
from pknd.base.wakeup import Wakeup
from pknd.network.channel.link import Link
from pknd.network.channel.network import Network
from pknd.network.channel.peer_link import LinkClosed
from pknd.social.people.service import People
from pknd.social.trust.seats import change_seat
from pknd.storage.environment import Environment
from pknd.storage.store.social.circles import choices_of_circles, rosters
from pknd.storage.store.social.invitations import saved_invitations

_GATHER_SECONDS = 0.3
_ANSWER_SECONDS = 5.0
"""A request without an answer is made again on the next connection."""


async def answer_member(env: Environment, people: People, person: AuthorId, request: m.Seat) -> m.Joined:
    """Let a member leave, or a leaver come back. An earlier state of the database decides nothing."""
    circle = people.view.circles.get(request.circle)
    if circle is None or person not in circle.members.union(circle.leavers):
        return m.Joined(m.JoinState.UNKNOWN)
    if env.store.pause.is_on:
        return m.Joined(m.JoinState.NOT_NOW)
    state, grants = await env.store.write(
        lambda db: change_seat(db, env, request.circle, person, back=request.back)
    )
    if grants:
        await people.circles_changed(grants)
    return m.Joined(state)


class SeatRequests:
    """Sender of the user's choices to the owners of circles. `wake` it at a new connection or roster."""

    def __init__(self, env: Environment, network: Network) -> None:
        self._env = env
        self._network = network
        self._asked: WeakKeyDictionary[Link, set[tuple[Cid, bool]]] = WeakKeyDictionary()
        self.wake = Wakeup()

    async def tell(self, owner: AuthorId, request: m.Seat) -> m.JoinState:
        """Tell a connected owner of a choice that the user makes now."""
        link = self._link_to(owner)
        return m.JoinState.NOT_NOW if link is None else await _ask(link, request)

    async def run(self) -> None:
        """Tell owners of the choices that their rosters do not show, once a connection and roster."""
        while True:
            await self.wake.wait(gather=_GATHER_SECONDS)
            await self._env.store.pause.wait()
            for circle, back in await self._env.store.read(self._due):
                link, question = self._link_to(circle.owner), (circle.last.id, back)
                if link is not None and question not in self._asked.setdefault(link, set()):
                    self._asked[link].add(question)
                    await _ask(link, m.Seat(circle.id, back))

    def _link_to(self, owner: AuthorId) -> Link | None:
        return next((one for one in self._network.links.values() if one.peer.author == owner), None)

    def _due(self, db: sqlite3.Connection) -> list[tuple[NamedCircle, bool]]:
        choices, me = choices_of_circles(db), self._env.keys.author
        if not choices:
            return []
        # A leaver who uses a link is on the roster a moment before their choice changes.
        links = [one.content for one in saved_invitations(db, own=False) if not (one.joined or one.ended)]
        return [
            (circle, choices[audience])
            for audience, circle in named_circles(one for one in rosters(db) if one.owner != me).items()
            if audience in choices
            and choices[audience] != (me in circle.people)
            and all(one.pin != pin_of(one.secret, audience) for one in links)
        ]


async def _ask(link: Link, request: m.Seat) -> m.JoinState:
    try:
        reply = await link.request(request, timeout_s=_ANSWER_SECONDS)
    except (LinkClosed, TimeoutError):
        return m.JoinState.NOT_NOW
    # An earlier program keeps leavers on its roster.
    return reply.state if isinstance(reply, m.Joined) else m.JoinState.NOT_NOW
