"""NAT traversal service. It creates the parts of this package, and routes messages and events to them."""

import asyncio
import contextlib
from dataclasses import field, replace

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.control.status import LogLevel
from pkn_protocol.reach.addresses import is_ipv6, is_public
from pkn_protocol.records.ids import DeviceId
from pkn_protocol.values import dataclass
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.network.channel.route import RouteKind
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.port_mapping.mapper import PortMapper
from pknd.network.reach.colleagues import ColleagueAddresses
from pknd.network.reach.connections import SocketOpener
from pknd.network.reach.direct import DirectConnector
from pknd.network.reach.friends import Friends
from pknd.network.reach.introducer import Introducer
from pknd.network.reach.meetings import MeetingScheduler
from pknd.network.reach.memory import ReachMemory
from pknd.network.reach.own_addresses import OwnAddresses
from pknd.network.reach.public_address import PublicAddresses
from pknd.network.reach.requests import Declined, RateLimit, Request, RequestLimiter
from pknd.network.reach.tor.dialer import OnionDialer
from pknd.network.reach.tor.exchange import OnionExchange
from pknd.network.reach.tor.supervisor import Tor
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic

_MIN_LOOP_INTERVAL_SECONDS = 0.1
"""Shortest time between two rounds of the main loop, so that a flood of changes is handled in one round."""
_STRANGER_WAKEUP_BURST, _STRANGER_WAKEUPS_PER_SECOND = 16, 0.1
"""Rate limit on how often an untrusted device's messages wake the main loop: burst size, and per second.

Messages beyond the limit are handled in the loop's next round.
"""
_MAX_LOOP_INTERVAL_SECONDS = 30.0
"""Longest time between two rounds of the main loop.

Some changes, such as an invitation's expiry, come without an event.
"""


@dataclass(slots=True)
class _SentMessages:
    """The `Seek` and `Present` messages that were last sent to a peer.

    Both start out empty, which is what a peer assumes until it receives one.
    """

    messages: tuple[m.Seek, m.Present] = field(default=(m.Seek(), m.Present()))
    is_sending: bool = False


class Reach:
    """NAT traversal service, in which common friends help machines behind routers to connect.

    This machine asks friends for such introductions, and also introduces its own friends to each other.
    """

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        dialer: Dialer,
        candidates: NeighbourCandidates,
        mapper: PortMapper,
    ) -> None:
        self._clock = env.monotonic
        self._config = config
        self._network = network
        self._wake = env.store.changes.wakeup(Topic.PEOPLE, Topic.PORT)
        self._sent_messages: dict[Connection, _SentMessages] = {}
        self._last_address_offer = m.Offer()
        self._tasks = tasks = Tasks(_log_task_failure)
        self._requests = requests = RequestLimiter(env.monotonic)
        self._stranger_wakeup_limit = RateLimit(
            _STRANGER_WAKEUP_BURST, _STRANGER_WAKEUPS_PER_SECOND, env.monotonic
        )
        self.memory = memory = ReachMemory(env)
        self.friends = friends = Friends(env, config, people, memory)
        self.addresses = addresses = OwnAddresses(config.config.listen.host, network, friends, mapper)
        self._colleague_addresses = ColleagueAddresses(config, people, memory, dialer, candidates)
        self.public_addresses = PublicAddresses(env, config, network, friends, dialer, {})
        self.introducer = Introducer(env, config, people, network, addresses, requests, tasks)
        self._direct_connector = direct = DirectConnector(
            network, friends, addresses, memory, requests, tasks, env.monotonic
        )
        self.socket_opener = socket_opener = SocketOpener(network, friends, direct, requests, tasks)
        self.meetings = MeetingScheduler(
            env, people, network, dialer, friends, memory, direct, socket_opener, tasks, self._wake.set
        )
        network.open_socket = lambda connection: tasks.begin(socket_opener.open_for_blocks(connection))
        self.tor = Tor(env, config, network, lambda: friends.allows_introductions)
        network.open_onion = self.tor.open_stream
        self._onions = OnionExchange(m.Contact(env.keys.device, env.keys.author), people, friends, memory)
        self.onion_dialer = OnionDialer(env.monotonic, people, network, memory, tasks, self._wake.set)

    async def run(self) -> None:
        """Send peers updates on who is online, and start due connection attempts, until the daemon stops."""
        self._colleague_addresses.dial_saved_colleagues()
        await self.friends.read_invitations()
        await self.addresses.read_interfaces()
        while True:
            if (offer := self.addresses.make_offer(0, include_local=True)) != self._last_address_offer:
                self._last_address_offer = offer
                self.meetings.retry_all()
            self._colleague_addresses.process_messages()
            self._onions.update()
            self._send_updates()
            if self.public_addresses.pending_reports:
                self._tasks.begin(self.public_addresses.save_reported())
            self._tasks.begin(self.memory.save())
            delays = (
                self.meetings.start_due_meetings(),
                self._colleague_addresses.dial_next_due(self._clock()),
                self.onion_dialer.start_due_dials() if self.tor.is_ready else None,
            )
            delay = min(filter(None, (*delays, _MAX_LOOP_INTERVAL_SECONDS)))
            await asyncio.sleep(_MIN_LOOP_INTERVAL_SECONDS)
            if not await self._wake.wait(delay - _MIN_LOOP_INTERVAL_SECONDS):
                # Temporary IPv6 addresses change while the network stays the same.
                await self.addresses.read_interfaces()

    async def stop(self) -> None:
        await self._tasks.stop()
        await self.tor.stop()
        # As a task, so that a full disk is logged and the daemon goes on closing.
        await asyncio.wait([self._tasks.begin(self.memory.save())])

    def last_problem(self, device: DeviceId) -> str | None:
        """Return why the last attempt to reach a device through a friend or Tor failed, or None."""
        if (own_problem := self.tor.own_problem) and self.onion_dialer.has_onion(device):
            return own_problem
        onion_problem = self.onion_dialer.last_problem(device) if self.tor.is_ready else None
        return self.meetings.last_problem(device) or onion_problem

    def on_connected(self, connection: Connection) -> None:
        """Note a new connection."""
        self._sent_messages[connection] = _SentMessages()
        self.memory.name_introducer(connection.peer.device, connection.peer.author)
        # Neighbours on the local network have public addresses too in IPv6, which therefore proves nothing.
        is_from_public_ipv4 = is_public(connection.address) and not is_ipv6(connection.address)
        if is_from_public_ipv4 and not connection.outbound and connection.route.kind is RouteKind.DIALLED:
            self.addresses.was_dialled = True
        self._onions.on_connected(connection)
        self._wake.set()

    def on_disconnected(self, connection: Connection) -> None:
        """Note the end of a connection."""
        self._sent_messages.pop(connection, None)
        self.public_addresses.pending_reports.pop(connection, None)
        self.friends.forget(connection)
        self._colleague_addresses.on_disconnected(connection)
        self.introducer.forget(connection)
        self.meetings.on_disconnected(connection)
        self._onions.on_disconnected(connection)
        self.onion_dialer.on_disconnected(connection)
        self._wake.set()

    def receive(self, connection: Connection, message: m.Seek | m.Present) -> None:
        self._colleague_addresses.on_message(connection, message)
        if isinstance(message, m.Seek):
            self.introducer.on_seek(connection, message)
        else:
            self.friends.on_report(connection, message)
            self._onions.on_report(connection, message)
            self.public_addresses.pending_reports[connection] = message
        with contextlib.suppress(Declined):
            if not self.friends.is_trusted_or_colleague(connection):
                self._stranger_wakeup_limit.take(connection.peer.device)
            self._wake.set()

    async def answer(self, connection: Connection, request: Request) -> m.Arranged:
        """Answer a request; raises ChannelError if the peer makes too many."""
        self._requests.count_incoming(connection)
        try:
            match request:
                case m.Introduce():
                    return await self.introducer.introduce(connection, request)
                case m.Relay():
                    return await self.introducer.relay(connection, request)
                case m.Meet():
                    return self._direct_connector.answer_offer(connection, request)
                case m.Come():
                    return self.socket_opener.answer_come(connection, request)
        except Declined as declined:
            return m.Arranged(declined.state)

    async def on_consent_changed(self) -> None:
        """Act upon changed trust, settings or invitations."""
        self.introducer.pipes.apply_settings()
        forbidden = {"off": (RouteKind.PUNCHED, RouteKind.RELAYED), "relayed": (RouteKind.PUNCHED,)}
        for connection in list(self._network.connections.values()):
            if connection.route.kind in forbidden.get(self._config.config.reach, ()):
                await connection.close(CloseCode.GOING_AWAY, "the setting reach has changed")
        await self.friends.read_invitations()
        self.meetings.retry_all()
        self._wake.set()

    async def on_network_changed(self) -> None:
        """Forget what was learned about the previous network, and retry all connections through friends."""
        self.addresses.was_dialled = False
        self.memory.forget_punches()
        await self.addresses.read_interfaces()
        self.meetings.retry_all()
        self._wake.set()

    def _send_updates(self) -> None:
        for connection, sent_state in self._sent_messages.items():
            messages = (
                replace(
                    self.friends.seek_message_for(connection),
                    listed=self._colleague_addresses.may_share_with(connection),
                ),
                replace(
                    self.introducer.present_message_for(connection),
                    colleagues=self._colleague_addresses.addresses_for(connection),
                    public=self.public_addresses.address_for(connection),
                    onions=self._onions.entries_for(connection, self.tor.onion),
                ),
            )
            if messages != sent_state.messages and not sent_state.is_sending:
                changed_messages = [message for message in messages if message not in sent_state.messages]
                sent_state.messages = messages
                sent_state.is_sending = True
                # A task of its own, since a peer that reads slowly must not hold up the others.
                self._tasks.begin(self._send_messages(connection, sent_state, changed_messages))

    async def _send_messages(
        self, connection: Connection, sent: _SentMessages, messages: list[m.Seek | m.Present]
    ) -> None:
        with contextlib.suppress(ConnectionClosed):
            for message in messages:
                await connection.send(message)
        sent.is_sending = False
        self._wake.set()


def _log_task_failure(error: BaseException) -> None:
    if isinstance(error, OSError | ChannelError):
        log.event("reach.failed", LogLevel.DEBUG, reason=str(error) or "no answer")
    else:
        log.failure("reach.fault", error)
