"""Leaving a circle: a member tells an admin, whose daemon makes the change."""

from __future__ import annotations

import sqlite3
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.invitations.links import pin_of
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.team import AnyCircle
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.social.circles.legacy.abilities import Ability, lacking
from pknd.social.circles.membership import membership
from pknd.social.circles.returns import needs_admin, note_request
from pknd.social.circles.seats import let_leave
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


async def answer_member(
    env: Environment, people: People, tasks: Tasks, person: AuthorId, request: m.Seat
) -> m.Joined:
    """Let a member leave, or refuse a return. An earlier state of the database decides nothing."""
    view = people.view
    circle = view.circles.get(request.circle)
    if circle is None or view.me not in circle.admins or person not in circle.people | circle.former:
        return m.Joined(m.JoinState.UNKNOWN)
    if env.store.pause.is_on:
        return m.Joined(m.JoinState.NOT_NOW)
    if request.back:
        if person in circle.people:
            return m.Joined(m.JoinState.ADMITTED)
        # Older releases ask by themselves, also after a removal.
        if needs_admin(circle, person) and not await env.store.read(
            lambda db: lacking(db, [person], Ability.LASTING_REMOVALS)
        ):
            await env.store.write(lambda db: note_request(db, circle, person))
        return m.Joined(m.JoinState.UNKNOWN)
    state, grants = await env.store.write(lambda db: let_leave(db, env, request.circle, person))
    if grants is not None:
        # The reply goes first, since the new view closes the leaver's connection.
        tasks.begin(people.circles_changed(grants))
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
        """Tell admins that the user has left their circles, once a connection and change."""
        while True:
            await self._changed.wait(gather=_GATHER_SECONDS)
            await self._env.store.pause.wait()
            for circle in await self._env.store.read(self._due):
                question = membership(circle).version()
                asked = [
                    self._asked.setdefault(connection, {})
                    for connection in self._connections_to_admins(circle)
                ]
                if any(one.get(circle.id) != question for one in asked):
                    for one in asked:
                        one[circle.id] = question
                    await self.tell(circle, m.Seat(circle.id))

    def _connections_to_admins(self, circle: AnyCircle) -> list[Connection]:
        admins = membership(circle).approvers() - {self._env.keys.author}
        return [one for one in self._network.connections.values() if one.peer.author in admins]

    def _due(self, db: sqlite3.Connection) -> list[AnyCircle]:
        choices, me = choices_of_circles(db), self._env.keys.author
        if not choices:
            return []
        # A leaver who uses an invitation is on the roster a moment before their choice changes.
        invitations = [
            one.content for one in saved_invitations(db, own=False) if not (one.joined or one.ended)
        ]
        return [
            circle
            for audience, circle in known_circles(db).items()
            if choices.get(audience) is False
            and membership(circle).is_leaving_due(db, me)
            and all(one.pin != pin_of(one.secret, audience) for one in invitations)
        ]


async def _ask(connection: Connection, request: m.Seat) -> m.JoinState:
    try:
        reply = await connection.request(request, timeout_s=_ANSWER_SECONDS)
    except (ConnectionClosed, TimeoutError):
        return m.JoinState.NOT_NOW
    # An earlier program keeps leavers on its roster.
    return reply.state if isinstance(reply, m.Joined) else m.JoinState.NOT_NOW
