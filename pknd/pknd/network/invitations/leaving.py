"""Leaving a circle and coming back: a member tells an admin, whose daemon makes the change."""

from __future__ import annotations

import sqlite3
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.invitations.links import pin_of
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.team import AnyCircle
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.channel.peer_connection import ConnectionClosed
from pknd.social.circles.membership import membership
from pknd.social.circles.seats import change_seat
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.social.circles import choices_of_circles
from pknd.storage.store.social.invitations import saved_invitations
from pknd.storage.store.social.teams import (
    known_circles,
)

_GATHER_SECONDS = 0.3
_ANSWER_SECONDS = 5.0
"""A request without an answer is made again on the next connection."""


async def answer_member(env: Environment, people: People, person: AuthorId, request: m.Seat) -> m.Joined:
    """Let a member leave, or a leaver come back. An earlier state of the database decides nothing."""
    circle = people.view.circles.get(request.circle)
    if circle is None or person not in circle.people.union(circle.leavers):
        return m.Joined(m.JoinState.UNKNOWN)
    if env.store.pause.is_on:
        return m.Joined(m.JoinState.NOT_NOW)
    state, grants = await env.store.write(
        lambda db: change_seat(db, env, request.circle, person, back=request.back)
    )
    if grants is not None:
        await people.circles_changed(grants)
    return m.Joined(state)


class SeatRequests:
    """Sender of the user's choices to the admins of circles."""

    def __init__(self, env: Environment, network: Network) -> None:
        self._env = env
        self._network = network
        self._asked: WeakKeyDictionary[Connection, dict[str, object]] = WeakKeyDictionary()
        self._changed = env.store.changes.wakeup(Topic.CONNECTIONS, Topic.PEOPLE)

    async def tell(self, circle: AnyCircle, request: m.Seat) -> m.JoinState:
        """Tell the connected admins of a choice that the user makes now, until one has agreed."""
        states = []
        for connection in self._connections_to_admins(circle):
            states.append(await _ask(connection, request))
            if states[-1] is m.JoinState.ADMITTED:
                return m.JoinState.ADMITTED
        return states[0] if states and m.JoinState.NOT_NOW not in states else m.JoinState.NOT_NOW

    async def run(self) -> None:
        """Tell admins of the choices that their circles do not show, once a connection and change."""
        while True:
            await self._changed.wait(gather=_GATHER_SECONDS)
            await self._env.store.pause.wait()
            for circle, back in await self._env.store.read(self._due):
                question = membership(circle).version(), back
                asked = [
                    self._asked.setdefault(connection, {})
                    for connection in self._connections_to_admins(circle)
                ]
                if any(one.get(circle.id) != question for one in asked):
                    for one in asked:
                        one[circle.id] = question
                    await self.tell(circle, m.Seat(circle.id, back))

    def _connections_to_admins(self, circle: AnyCircle) -> list[Connection]:
        admins = membership(circle).approvers() - {self._env.keys.author}
        return [one for one in self._network.connections.values() if one.peer.author in admins]

    def _due(self, db: sqlite3.Connection) -> list[tuple[AnyCircle, bool]]:
        choices, me = choices_of_circles(db), self._env.keys.author
        if not choices:
            return []
        # A leaver who uses an invitation is on the roster a moment before their choice changes.
        invitations = [
            one.content for one in saved_invitations(db, own=False) if not (one.joined or one.ended)
        ]
        return [
            (circle, choices[audience])
            for audience, circle in known_circles(db).items()
            if audience in choices
            and membership(circle).is_request_due(db, me, back=choices[audience])
            and all(one.pin != pin_of(one.secret, audience) for one in invitations)
        ]


async def _ask(connection: Connection, request: m.Seat) -> m.JoinState:
    try:
        reply = await connection.request(request, timeout_s=_ANSWER_SECONDS)
    except (ConnectionClosed, TimeoutError):
        return m.JoinState.NOT_NOW
    # An earlier program keeps leavers on its roster.
    return reply.state if isinstance(reply, m.Joined) else m.JoinState.NOT_NOW
