"""Schedule of meetings: connect to friends who are present, and make relayed connections direct."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import field

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.control.people import Trust
from pkn_protocol.gossip.neighbourhood import ViewLimits
from pkn_protocol.records.ids import DeviceId
from pkn_protocol.values import dataclass
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.network import Network
from pknd.network.channel.route import contact_of
from pknd.network.peers.dial_outcome import delay_seconds, is_refusal
from pknd.network.peers.dial_plan import DIALS_AT_ONCE, REFUSED_SECONDS, SHORT_SECONDS
from pknd.network.peers.dialer import Dialer
from pknd.network.reach.connections import MAX_INTRODUCERS, SocketOpener
from pknd.network.reach.direct import Direct
from pknd.network.reach.friends import Friends
from pknd.network.reach.memory import Memory
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment

KNOWN_ADDRESS_SECONDS = 0.5
"""Head start of the dialer, for a device on the local network or at an address that worked before."""
SECOND_CALLER_SECONDS = 3.0
"""Both sides learn of each other at once. The one with the greater key waits for the other's call."""
UPGRADE_SECONDS = (15.0, 60.0, 300.0, 900.0)
"""Pauses between tries to replace a relayed connection; the last one repeats."""


@dataclass(slots=True)
class _Plan:
    """Next try for one device. `due` is in monotonic seconds."""

    due: float
    failures: int = 0
    upgrades: int = 0
    running: bool = False
    problem: str | None = None
    introducers: list[Connection] = field(default_factory=list)


@dataclass(slots=True)
class Meetings:
    """`wake` asks for another call of `begin_due`."""

    env: Environment
    people: CurrentView
    network: Network
    dialer: Dialer
    friends: Friends
    memory: Memory
    direct: Direct
    connections: SocketOpener
    tasks: Tasks
    wake: Callable[[], None]
    _plans: dict[m.Contact, _Plan] = field(default_factory=dict)

    def begin_due(self) -> float | None:
        """Begin the tries that are due, and return the seconds until the next one."""
        now, present, connections = self.env.monotonic(), self.friends.present(), self.network.connections
        wanted = self.friends.wanted()
        connected = [connection for connection in connections.values() if connection.peer.author in wanted]
        contacts = present.keys() | {
            contact_of(connection.peer) for connection in connected if connection.is_relayed
        }
        self._plans = {one: plan for one, plan in self._plans.items() if one in contacts or plan.running}
        running = sum(plan.running for plan in self._plans.values())
        limits, view = ViewLimits(), self.people.view
        # If all members filled all their places, each meeting would evict one, who would then call another.
        is_crowded = len(contacts | {contact_of(connection.peer) for connection in connected}) > limits.full
        pauses = []
        for contact in contacts:
            first = now + self._first_pause(contact.device)
            plan = self._plans.setdefault(contact, _Plan(first))
            introducers = present.get(contact, [])
            if set(introducers) - set(plan.introducers):
                plan.due = min(plan.due, first)
            plan.introducers = introducers
            is_close = view.trust(contact.author) in (Trust.SELF, Trust.TRUSTED)
            places = limits.target if is_crowded and not is_close else limits.most
            is_surplus = contact.device not in connections and len(connected) + running >= places
            if plan.running or is_surplus or self.direct.is_direct(contact.device):
                continue
            if plan.due > now:
                pauses.append(plan.due - now)
            elif running < DIALS_AT_ONCE:
                plan.running, running = True, running + 1
                self.tasks.begin(self._try(contact, plan))
        return min(pauses, default=None)

    async def meet_now(self, contact: m.Contact, friend: Connection | None) -> None:
        """Meet a device even if there are enough neighbours. A friend may have it, yet not list it."""
        introducers = self.friends.present().get(contact, [])
        if not introducers and friend is not None and self.friends.may_introduce(friend, contact):
            introducers = [friend]
        await self._meet(contact, _Plan(0, introducers=introducers))

    def lost(self, connection: Connection) -> None:
        """Note the end of a connection. One that was refused or short is not repeated at once."""
        plan, now = self._plans.get(contact_of(connection.peer)), self.env.monotonic()
        if plan is None:
            return
        plan.failures = plan.failures + 1 if now - connection.since < SHORT_SECONDS else 0
        refused = connection.ended is not None and is_refusal(connection.ended.code)
        pause = REFUSED_SECONDS if refused else delay_seconds(plan.failures, self.env.random())
        plan.due, plan.upgrades = now + pause + self._first_pause(connection.peer.device), 0

    def retry_all(self) -> None:
        """Try everybody soon, after this machine's addresses or settings have changed."""
        for contact, plan in self._plans.items():
            plan.failures = plan.upgrades = 0
            plan.due = self.env.monotonic() + self._first_pause(contact.device)

    def problem(self, device: DeviceId) -> str | None:
        """Say why the last meeting with a device failed."""
        # A copy, since the list of peers is made in a thread.
        return next((plan.problem for one, plan in self._plans.copy().items() if one.device == device), None)

    def _first_pause(self, device: DeviceId) -> float:
        head_start = KNOWN_ADDRESS_SECONDS if self.dialer.book(device).to_dial() else 0.0
        return head_start + (SECOND_CALLER_SECONDS if self.env.keys.device > device else 0.0)

    async def _try(self, contact: m.Contact, plan: _Plan) -> None:
        due, pause = plan.due, delay_seconds(plan.failures + 1, self.env.random())
        try:
            if not self.network.is_connected(contact.device):
                await self._meet(contact, plan)
            connection = self.network.connections.get(contact.device)
            if connection is None:
                plan.failures += 1
            elif connection.is_relayed:
                pause = UPGRADE_SECONDS[min(plan.upgrades, len(UPGRADE_SECONDS) - 1)]
                punching = plan.upgrades > 0 or not self.memory.is_unpunchable(contact.device)
                plan.upgrades += 1
                await self._upgrade(connection, punching=punching)
        finally:
            # An event during the try may have set another time.
            if plan.due == due:
                plan.due = self.env.monotonic() + pause
            plan.running = False
            self.wake()
        await self.memory.save()

    async def _meet(self, contact: m.Contact, plan: _Plan) -> None:
        # Each round begins with another friend, so that those who fail do not hide the others.
        turn = plan.failures % max(1, len(plan.introducers))
        for friend in (plan.introducers[turn:] + plan.introducers[:turn])[:MAX_INTRODUCERS]:
            try:
                await self._meet_through(friend, contact)
            except (OSError, ChannelError) as error:
                name = self.people.view.name(friend.peer.author)[0]
                reason = error.reason if isinstance(error, ChannelError) else str(error) or "no answer"
                plan.problem = f"not reached through {name}: {reason}"
            if self.network.is_connected(contact.device):
                plan.problem = None
                return

    async def _meet_through(self, friend: Connection, contact: m.Contact) -> None:
        """Race a direct connection against the pipe. A direct one that comes late replaces the pipe."""
        began, pipe_is_due = self.env.monotonic(), asyncio.Event()
        punching = not self.memory.is_unpunchable(contact.device)
        call = self.tasks.begin(self.direct.call(friend, contact, punching=punching, slow=pipe_is_due.set))
        call.add_done_callback(lambda _: pipe_is_due.set())
        if punching:
            await pipe_is_due.wait()
        try:
            connection = self.network.connections.get(contact.device)
            connection = connection or await self.connections.relayed(friend, contact)
            took_ms = round((self.env.monotonic() - began) * 1000)
            log.event(
                "reach.met", device=contact.device.hex()[:16], way=connection.route.way.value, ms=took_ms
            )
        finally:
            await asyncio.wait((call,))

    async def _upgrade(self, connection: Connection, *, punching: bool) -> None:
        self.tasks.begin(self.dialer.dial_now(connection.peer.device))
        with contextlib.suppress(OSError):
            await self.direct.call(connection, contact_of(connection.peer), punching=punching)
