"""Manager of this device's connections: listening, dialling, removing duplicates and transferring blocks."""

import asyncio
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from typing import Protocol

from aiohttp import web

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError, CloseCode, RefusedByListener
from pkn_protocol.channel.handshake import (
    ANONYMOUS_VERSION,
    GREATEST_VERSION,
    INTRODUCTION_PASS,
    MIN_VERSION,
    Local,
    PeerAuthenticated,
    ServerHandshake,
)
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.reach.addresses import is_loopback, is_public
from pkn_protocol.reach.onions import ONION_PORT, onion_name
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.base.version import explain_refusal
from pknd.formats.http_client.routes import Direct, RouteChooser, Traffic
from pknd.network.channel.block_sink import BlockSink
from pknd.network.channel.blocks import BlockServer
from pknd.network.channel.budgets import TokenBucket, TrafficMeter
from pknd.network.channel.bulk import BulkClient
from pknd.network.channel.connection import Access, Connection, ConnectionEnd
from pknd.network.channel.dial import DENIED_NOTICE, NONCE_BYTES, AwaitTurn, DialClient
from pknd.network.channel.errors import ConnectionClosed, NotAtAddress
from pknd.network.channel.frames import MAX_FRAME_BYTES, FrameSocket, SocketEnded
from pknd.network.channel.handshake_io import close_failed_handshake, run_server_handshake
from pknd.network.channel.limits import Limits
from pknd.network.channel.listener import IncomingConnection, Listener
from pknd.network.channel.pinned import BlockSource
from pknd.network.channel.ports import AddressUnavailable, open_listening_sockets
from pknd.network.channel.registry import ConnectionRegistry
from pknd.network.channel.route import DIALLED_ROUTE, TOR_ADDRESS, TOR_ROUTE, Route, RouteKind
from pknd.network.channel.tickets import Tickets
from pknd.network.channel.tls import make_certificate, server_context, server_name_of
from pknd.storage.config.settings import ListenAddress

_MakePasses = Callable[[bytes], Sequence[bytes]]
_TOKEN_BYTES = 32
_ADMISSION_TIMEOUT_SECONDS = 20.0
"""Time that a guest has to ask for admission, where this machine is not visible."""
HIDDEN_REASON = "pkn there answers only people whom it knows or has invited"
TOR_IS_OFF = "this way needs Tor, which is off here"


class StrangerFilter(Protocol):
    """Admission policy of a machine that may hide from strangers."""

    async def is_visible_to(self, host: str) -> bool:
        """Tell whether any stranger at an address is answered. The address is "" if it is unknown."""

    async def access_of(self, peer: PeerAuthenticated, passes: Sequence[bytes]) -> Access | None:
        """Return what an authenticated caller gets, or None if it is refused."""

    def is_welcome(self, peer: PeerAuthenticated) -> bool:
        """Tell whether a caller with full access is served at once. Any other has to be admitted first."""

    async def admit(self, peer: PeerAuthenticated, request: m.Join) -> m.Joined: ...


class ChannelHandlers(Protocol):
    """Callbacks through which the `Network` passes on connections, messages and requests of peers."""

    def check_peer(self, peer: PeerAuthenticated) -> None:
        """Raise ChannelError unless a peer is welcome."""

    def on_removal_claimed(self, removal: bytes) -> None:
        """Handle the unverified record with which a peer has refused this device as removed."""

    def is_near(self, author: AuthorId) -> bool:
        """Tell whether a person is within the user's horizon (web of trust), and so is no stranger."""
        ...

    async def read_device_record(self, device: DeviceId) -> bytes | None:
        """Return the encoded `device` record of a device, if it is stored."""

    def on_peer_time(self, device: DeviceId, time_ms: int) -> None:
        """Record the time (ms since 1970) that a dialled listener has reported."""

    async def serve(self, connection: Connection) -> None:
        """Serve a connection as long as it lives. The task is cancelled when the connection ends."""

    async def on_message(self, connection: Connection, message: m.Message) -> None:
        """Handle a message that is not a request. The next message waits until this returns."""

    def on_request(self, connection: Connection, message: m.Message) -> AsyncIterator[m.Message]:
        """Yield the replies to a request."""
        ...

    async def read_block(self, connection: Connection, cid: Cid) -> bytes | None:
        """Return a block, or None if it is missing or the peer may not see it."""

    def on_violation(self, peer: PeerAuthenticated, end: ConnectionEnd) -> None:
        """Record that a peer broke the protocol."""

    def on_disconnected(self, connection: Connection) -> None:
        """Handle the end of a connection."""


class Network:
    """Connections of this device, one to each other device.

    It is started once, and `stop` ends all connections. `clock` gives monotonic seconds.
    """

    def __init__(
        self,
        *,
        author: AuthorId,
        device_key: Ed25519Key,
        device_record: bytes,
        agent: str,
        random_bytes: Callable[[int], bytes],
        clock: Callable[[], float],
        now: Callable[[], int],
        versions: tuple[int, int] = (MIN_VERSION, GREATEST_VERSION),
        handshake_seconds: float | None = None,
        limits: Limits | None = None,
        routes: RouteChooser | None = None,
    ) -> None:
        self.routes = routes or RouteChooser()
        self._enforced_settings = self.routes.settings()
        base_limits = limits if limits is not None else Limits()
        self._limits = replace(
            base_limits, handshake_seconds=handshake_seconds or base_limits.handshake_seconds
        )
        self.port = 0
        self.addresses: tuple[str, ...] = ()
        self._certificate = make_certificate(device_key)
        min_version, max_version = versions
        self._local = Local(
            author, device_key, device_record, agent, self._certificate.digest, 0, min_version, max_version
        )
        self._device = DeviceId(device_key.public)
        self._random_bytes = random_bytes
        self._clock = clock
        self._now = now
        self._handlers: ChannelHandlers
        self._stranger_traffic_bucket = TokenBucket(
            self._limits.strangers_burst, self._limits.strangers_rate, clock()
        )
        self._registry = ConnectionRegistry(self._device, self._limits)
        self._block_server = BlockServer(
            self._registry,
            lambda connection, cid: self._handlers.read_block(connection, cid),
            lambda author: self._handlers.is_near(author),
            self._limits,
            clock,
        )
        self.tickets = Tickets(random_bytes, self._limits.ticket_seconds)
        self.open_socket: Callable[[Connection], asyncio.Task[socket.socket]] | None = None
        """Callback that opens a socket for fetching blocks from a peer that may be behind NAT."""
        self.open_onion: Callable[[bytes], Awaitable[socket.socket]] = _refuse_onion
        """Callback that opens a stream through Tor to the onion service with a key. It raises OSError."""
        self.is_lan_denied: Callable[[], bool] = lambda: False
        """Callback that tells whether the system denies this program access to the local network."""
        self.pending_address: ListenAddress | None = None
        """The configured listen address, while no network adapter of this machine has that address.

        None once the daemon is listening.
        """
        self.stranger_filter: StrangerFilter | None = None
        self.make_passes: _MakePasses = lambda transcript: ()
        """Callback that proves the user's accepted invitations, for a handshake with this transcript."""
        self.author_of: Callable[[DeviceId], AuthorId | None] = lambda device: None
        """Callback that tells whose a device was at an earlier meeting."""
        self.is_introducer: Callable[[DeviceId], bool] = lambda device: False
        """Callback that tells whether a device has brought this one to an inviter."""
        self._keeps_port = False
        self._waiting_stranger_count = 0
        self._listener = Listener(
            server_context(self._certificate, random_bytes=random_bytes),
            on_channel=self._accept,
            on_block=self._block_server.handle_request,
            tickets=self.tickets,
            clock=clock,
            limits=self._limits,
        )
        self._tasks = Tasks()
        self._clients: _Clients | None = None

    @property
    def connections(self) -> dict[DeviceId, Connection]:
        """The connections in use, one for each device, without those that serve only introductions."""
        return self._registry.connections

    def all_connections(self) -> list[Connection]:
        return list(self._registry)

    def is_connected(self, device: DeviceId) -> bool:
        return self._registry.get(device) is not None

    def connected_authors(self) -> frozenset[AuthorId]:
        """Return the authors of all connected devices."""
        return frozenset(connection.peer.author for connection in self.connections.values())

    async def start(
        self,
        listen: ListenAddress,
        handlers: ChannelHandlers,
        *,
        may_wait: bool = False,
        keeps_port: bool = False,
    ) -> None:
        """Start listening, and pass the events of peers to `handlers`.

        With `may_wait`, it is no error if no network adapter has the listen address yet. The address is then
        kept in `pending_address`, for a later call of `listen`. With `keeps_port`, a taken default port is an
        error like any other.

        Raises:
            PortInUse: the requested port is taken, or the address is not this machine's.
        """
        self._handlers = handlers
        self._keeps_port = keeps_port
        try:
            await self.listen(listen)
        except AddressUnavailable:
            if not may_wait:
                raise
            self.pending_address = listen
            self.port = listen.port
            self._local = replace(self._local, port=self.port)
        dial_client = DialClient(self._limits, random_bytes=self._random_bytes, routes=self.routes)
        tor_client = DialClient(
            self._limits.through_tor(), random_bytes=self._random_bytes, routes=self.routes
        )
        self._clients = _Clients(dial_client, tor_client, BulkClient(self._limits))

    async def listen(self, listen: ListenAddress) -> None:
        """Open the listener; raises PortInUse."""
        sockets = open_listening_sockets(listen, keeps_port=self._keeps_port)
        self.pending_address, self.port = None, sockets[0].getsockname()[1]
        self.addresses = tuple(_format_address(server_socket.getsockname()) for server_socket in sockets)
        self._local = replace(self._local, port=self.port)
        await self._listener.start(sockets)
        log.event("network.listening", addresses=self.addresses)

    async def stop(self) -> None:
        """End all connections, telling the peers, and stop listening."""
        clients = self._clients
        self._clients = None
        self._listener.stop_listening()
        for connection in self._registry:
            await connection.close(CloseCode.GOING_AWAY, "stopping")
        await self._tasks.stop(grace=self._limits.close_seconds)
        await self._listener.stop()
        if clients is not None:
            await clients.dial_client.close()
            await clients.tor_client.close()
            await clients.bulk_client.close()

    async def dial(
        self,
        host: str,
        port: int,
        *,
        expected: DeviceId | None = None,
        person: AuthorId | None = None,
        await_turn: AwaitTurn | None = None,
        check: Callable[[PeerAuthenticated], None] | None = None,
        passes: _MakePasses | None = None,
    ) -> Connection:
        """Connect to a device and authenticate it. `check` may refuse it before anything else is sent.

        `passes` takes the place of `make_passes`.
        If the device is already connected, the existing connection may be returned instead of the new one.

        Raises:
            ChannelError: one side refused the connection. The error has the reason.
            OSError: the device could not be reached.
            TimeoutError: the device did not answer in time.
        """
        try:
            return await self._dial(
                host, port, expected, DIALLED_ROUTE, None, person, await_turn, check, passes
            )
        except ConnectionError as error:
            # macOS reports its denial as a missing route.
            if NoticeCode.NO_ROUTE.matches(*error.args) and not is_public(host) and self.is_lan_denied():
                raise ConnectionError(DENIED_NOTICE) from error
            raise

    async def dial_onion(
        self,
        onion: bytes,
        *,
        expected: DeviceId | None = None,
        person: AuthorId | None = None,
        await_turn: AwaitTurn | None = None,
    ) -> Connection:
        """Connect to a device as `dial` does, but through Tor, to the onion service with this key."""
        with await self.open_onion(onion) as stream:
            return await self._dial(
                onion_name(onion), ONION_PORT, expected, TOR_ROUTE, stream, person, await_turn
            )

    async def dial_over(self, connection: socket.socket, route: Route) -> Connection:
        """Authenticate a device as `dial` does, but over a socket that is already connected.

        This method takes ownership of the socket.
        """
        with connection:
            host, port = connection.getpeername()[:2]
            expected_device = None if route.contact is None else route.contact.device
            return await self._dial(host, port, expected_device, route, connection)

    async def adopt(self, connection: socket.socket, route: Route) -> None:
        """Act as the server on a socket that is already connected.

        This method takes ownership of the socket.
        """
        await self._listener.adopt(connection, route)

    async def _dial(
        self,
        host: str,
        port: int,
        expected: DeviceId | None,
        route: Route,
        connected_socket: socket.socket | None,
        person: AuthorId | None = None,
        await_turn: AwaitTurn | None = None,
        check: Callable[[PeerAuthenticated], None] | None = None,
        passes: _MakePasses | None = None,
    ) -> Connection:
        def check_peer(peer: PeerAuthenticated) -> None:
            self._check_peer(route, self._with_known_author(peer))
            if check is not None:
                check(peer)

        def usual_passes(transcript: bytes) -> list[bytes]:
            is_introducer = expected is not None and self.is_introducer(expected)
            return [*([INTRODUCTION_PASS] if is_introducer else []), *self.make_passes(transcript)]

        if self._clients is None:
            raise ChannelError(CloseCode.GOING_AWAY, "not running")
        route_settings = self.routes.settings()
        token = self._random_bytes(_TOKEN_BYTES)
        client = self._clients.tor_client if route.is_tor else self._clients.dial_client
        try:
            dial_result = await client.dial(
                host,
                port,
                local=self._local,
                token=token,
                expected_device=expected,
                person=person,
                await_turn=await_turn,
                find_device_record=self._handlers.read_device_record,
                check_peer=check_peer,
                passes=passes or usual_passes,
                connected_socket=None if connected_socket is None else connected_socket.dup(),
            )
        except RefusedByListener as refusal:
            if refusal.claimed_removal is not None:
                self._handlers.on_removal_claimed(refusal.claimed_removal)
            raise
        if dial_result.time_ms is not None:
            self._handlers.on_peer_time(dial_result.peer.device, dial_result.time_ms)
        connection = self._create_connection(
            dial_result.socket,
            self._with_known_author(dial_result.peer),
            TOR_ADDRESS if route.is_tor else dial_result.address,
            replace(route, tunnel=dial_result.tunnel),
            outbound=True,
            remote=(host, port),
            token=token,
            access=Access.INTRODUCTIONS if dial_result.peer.is_nameless else Access.FULL,
        )
        registration_future: asyncio.Future[Connection] = asyncio.get_running_loop().create_future()
        self._tasks.begin(self._register_and_run(connection, registration_future))
        kept_connection = await registration_future
        if self.routes.settings() != route_settings:
            await self._review_route(kept_connection)
        return kept_connection

    def _with_known_author(self, peer: PeerAuthenticated) -> PeerAuthenticated:
        """Take a nameless server for the person whose device it is known to be, so that a block holds."""
        return replace(peer, author=self.author_of(peer.device) or peer.author) if peer.is_nameless else peer

    async def drop(self, device: DeviceId, reason: str) -> None:
        """Close the connection to a device, and send the close code that means "too many connections"."""
        connection = self._registry.get(device)
        if connection is not None:
            await connection.close(CloseCode.TOO_MANY, reason)

    async def apply_route_settings(self) -> None:
        """After a change of the proxy's settings, close or report the connections that go around it."""
        settings = self.routes.settings()
        if settings == self._enforced_settings:
            return
        self._enforced_settings = settings
        for connection in self._registry:
            await self._review_route(connection)

    async def _review_route(self, connection: Connection) -> None:
        """Close or report a connection that went directly, if a proxy applies to it by now."""
        was_accepted = connection.route.kind is RouteKind.DIALLED and not connection.outbound
        if was_accepted or connection.route.tunnel is not None or connection.route.is_tor:
            return
        route = await self.routes.choose(Traffic.PEER, *connection.remote)
        if route.direct is Direct.NEVER:
            await connection.close(CloseCode.GOING_AWAY, "it connects only through its proxy now")
        # A relayed connection's address may be the proxy's own.
        elif route.direct is Direct.FALLBACK and not connection.is_relayed:
            self.routes.note_bypass(route, "the connection is older than the proxy's settings")

    def check_connection(self, device: DeviceId) -> None:
        """Check soon whether the connection to a device still lives."""
        if connection := self._registry.get(device):
            connection.check_alive()

    def check_connections(self) -> None:
        """Check soon which connections still live, after waking or when the network has changed."""
        for connection in self._registry:
            connection.check_alive()

    async def _accept(self, request: web.BaseRequest, incoming: IncomingConnection) -> web.StreamResponse:
        websocket = web.WebSocketResponse(
            compress=False,
            autoping=False,
            max_msg_size=MAX_FRAME_BYTES,
            timeout=self._limits.close_seconds,
        )
        websocket.headers["Server"] = "pkn"
        await websocket.prepare(request)
        frames = FrameSocket(websocket, incoming.abort, close_seconds=self._limits.close_seconds)
        token = self._random_bytes(_TOKEN_BYTES)
        gate = await self._find_gate(incoming)
        nonce = self._random_bytes(NONCE_BYTES)
        handshake = ServerHandshake(self._local, nonce=nonce, token=token, is_anonymous=gate is not None)
        try:
            async with asyncio.timeout_at(incoming.deadline):
                peer, access = await run_server_handshake(
                    frames,
                    handshake,
                    partial(self._check_incoming_peer, incoming.route, gate),
                    partial(_check_claim, gate),
                )
        except (ChannelError, SocketEnded, TimeoutError) as error:
            incoming.log_refusal(await close_failed_handshake(frames, error))
            return websocket
        incoming.end_handshake()
        remote = (incoming.address, incoming.port)
        connection = self._create_connection(
            frames,
            peer,
            incoming.address,
            incoming.route,
            outbound=False,
            remote=remote,
            token=token,
            access=access,
        )
        is_guest = gate and access is Access.FULL and not gate.is_welcome(peer)
        if gate and is_guest and not await self._await_admission(connection, gate):
            await connection.refuse(ConnectionEnd(CloseCode.BLOCKED, HIDDEN_REASON))
            return websocket
        # Use a separate task, so that the end of the HTTP request does not cut off the closing messages.
        task = self._tasks.begin(self._register_and_run(connection, None))
        await asyncio.wait((task,))
        return websocket

    async def _find_gate(self, incoming: IncomingConnection) -> StrangerFilter | None:
        """Return the filter that a caller has to pass, or None if this machine is visible to it."""
        gate = self.stranger_filter
        host = incoming.address if incoming.route.shows_address else ""
        return None if gate is None or await gate.is_visible_to(host) else gate

    async def _await_admission(self, connection: Connection, stranger_filter: StrangerFilter) -> bool:
        """Wait for a stranger to present an invitation, and tell whether the stranger was admitted.

        Until then the connection is not passed to any service, so the stranger learns nothing.
        """
        if self._waiting_stranger_count >= self._limits.max_strangers:
            return False
        self._waiting_stranger_count += 1
        try:
            async with asyncio.timeout(_ADMISSION_TIMEOUT_SECONDS):
                await connection.await_admission(partial(stranger_filter.admit, connection.peer))
        except ChannelError, SocketEnded, TimeoutError:
            return False
        finally:
            self._waiting_stranger_count -= 1
        return self._clients is not None

    async def _register_and_run(
        self, connection: Connection, registered: asyncio.Future[Connection] | None
    ) -> None:
        """Register a connection and run it until it ends, unless it is dropped as a duplicate."""
        try:
            kept_connection = await self._registry.register(connection, now=self._clock())
        except BaseException:
            if registered is not None:
                registered.cancel()
            raise
        if registered is not None and not registered.done():
            registered.set_result(kept_connection)
        if kept_connection is not connection:
            log.event("peer.duplicate", LogLevel.DEBUG, device=connection.peer.device.hex()[:16])
            return
        device = connection.peer.device.hex()[:16]
        log.event(
            "peer.connected",
            device=device,
            address=connection.remote[0],
            outbound=connection.outbound,
            way=connection.route.kind.value,
        )
        handlers = self._handlers
        end = await connection.run(
            handlers.serve,
            handlers.on_request,
            handlers.on_message,
            lambda: self._on_end(connection, handlers),
        )
        log.event(
            "peer.disconnected",
            LogLevel.WARNING if end.is_violation else LogLevel.INFO,
            device=device,
            code=end.code.name.lower(),
            reason=end.reason,
            by_peer=end.by_peer,
        )

    def _on_end(self, connection: Connection, handlers: ChannelHandlers) -> None:
        self._registry.unregister(connection)
        end = connection.ended
        if end is not None and end.is_violation:
            handlers.on_violation(connection.peer, end)
        if end is not None and end.by_peer and end.removal is not None:
            handlers.on_removal_claimed(end.removal)
        handlers.on_disconnected(connection)

    async def _check_incoming_peer(
        self, route: Route, gate: StrangerFilter | None, peer: PeerAuthenticated, passes: Sequence[bytes]
    ) -> Access:
        access = await gate.access_of(peer, passes) if gate else Access.FULL
        if access is None:
            raise ChannelError(CloseCode.BLOCKED, HIDDEN_REASON)
        try:
            self._check_peer(route, peer)
        except ChannelError:
            if access is Access.FULL:
                raise
            # The reason, such as a block, may tell whose computer this is.
            raise ChannelError(CloseCode.BLOCKED, HIDDEN_REASON) from None
        if self._handlers.is_near(peer.author) or self.is_connected(peer.device):
            return access
        # Each access has its own places, so that those which anybody gets keep no guest out.
        strangers = sum(
            not connection.outbound and not self._handlers.is_near(connection.peer.author)
            for connection in self._registry
            if connection.access is access
        )
        if strangers >= self._limits.max_strangers:
            raise ChannelError(CloseCode.TOO_MANY, "too many strangers are connected; try later")
        return access

    def _check_peer(self, route: Route, peer: PeerAuthenticated) -> None:
        route.check_peer(peer)
        if self._clients is None:
            raise ChannelError(CloseCode.GOING_AWAY, "stopping")
        self._handlers.check_peer(peer)

    def _create_connection(
        self,
        frames: FrameSocket,
        peer: PeerAuthenticated,
        address: str,
        route: Route,
        *,
        outbound: bool,
        remote: tuple[str, int],
        token: bytes,
        access: Access,
    ) -> Connection:
        shared_bucket = None if self._handlers.is_near(peer.author) else self._stranger_traffic_bucket
        return Connection(
            frames,
            peer,
            outbound=outbound,
            remote=remote,
            address=address,
            route=route,
            own_token=token,
            fetch=self._fetch_block,
            receive=self._receive_block,
            meter=TrafficMeter(self._limits, self._clock(), shared_bucket),
            clock=self._clock,
            now=self._now,
            limits=self._limits.through_tor() if route.is_tor else self._limits,
            access=access,
        )

    async def _fetch_block(self, connection: Connection, cid: Cid, max_bytes: int) -> bytes | None:
        return await self._transfer(
            connection,
            lambda client, source: client.fetch(
                source,
                cid,
                max_bytes=max_bytes,
                is_alive=lambda: not connection.closed,
                is_low_latency=connection.is_low_latency,
            ),
        )

    async def _receive_block(self, connection: Connection, cid: Cid, sink: BlockSink) -> bool:
        return await self._transfer(
            connection,
            lambda client, source: client.receive(
                source,
                cid,
                sink,
                is_alive=lambda: not connection.closed,
                is_low_latency=connection.is_low_latency,
            ),
        )

    async def _transfer[Result](
        self, connection: Connection, run: Callable[[BulkClient, BlockSource], Awaitable[Result]]
    ) -> Result:
        """Run a transfer, and once more by another way if the peer's address turns out to be a proxy's."""
        may_be_proxied = self.open_socket is not None and not (connection.outbound or connection.is_proxied)
        try:
            return await run(*self._bulk_client_and_source(connection))
        except NotAtAddress:
            if not may_be_proxied:
                raise
        connection.is_proxied = True
        return await run(*self._bulk_client_and_source(connection))

    def _bulk_client_and_source(self, connection: Connection) -> tuple[BulkClient, BlockSource]:
        port = connection.remote[1] if connection.outbound else connection.peer.port
        if self._clients is None or port == 0:
            raise ConnectionClosed("blocks cannot be had there")
        is_dialled = connection.route.kind is RouteKind.DIALLED
        source = BlockSource(
            connection.address,
            port,
            connection.peer.certificate,
            connection.peer.token,
            server_name=server_name_of(connection.remote[0]) if is_dialled and connection.outbound else None,
        )
        is_on_this_computer = is_loopback(connection.address) and not connection.is_proxied
        can_be_dialled = is_dialled and (connection.outbound or is_on_this_computer)
        if self.open_socket is not None and (connection.route.tunnel or not can_be_dialled):
            opener = partial(
                _open_socket_threadsafe, asyncio.get_running_loop(), partial(self.open_socket, connection)
            )
            route = connection.route
            source = replace(source, opener=opener, is_relayed=route.relay is not None, is_tor=route.is_tor)
        return self._clients.bulk_client, source


@value_class
class _Clients:
    """The clients that exist between `start` and `stop`."""

    dial_client: DialClient
    tor_client: DialClient
    bulk_client: BulkClient


async def _check_claim(gate: StrangerFilter | None, hello: m.Hello) -> None:
    """Refuse a caller that cannot prove itself first, before this machine's hello would name its user."""
    if gate and hello.greatest_version < ANONYMOUS_VERSION:
        raise ChannelError(CloseCode.NO_COMMON_VERSION, explain_refusal(hello.agent) or HIDDEN_REASON)


async def _refuse_onion(onion: bytes) -> socket.socket:
    raise ConnectionError(TOR_IS_OFF)


def _open_socket_threadsafe(
    loop: asyncio.AbstractEventLoop, start_opening: Callable[[], asyncio.Task[socket.socket]]
) -> Future[socket.socket]:
    """Have the event loop open a socket for a thread. If the thread gives up meanwhile, close the socket."""
    future: Future[socket.socket] = Future()

    def hand_over(task: asyncio.Task[socket.socket]) -> None:
        error = ConnectionAbortedError("stopping") if task.cancelled() else task.exception()
        if not future.set_running_or_notify_cancel():
            if error is None:
                task.result().close()
        elif error is None:
            future.set_result(task.result())
        else:
            future.set_exception(error)

    loop.call_soon_threadsafe(lambda: start_opening().add_done_callback(hand_over))
    return future


def _format_address(address: tuple[str, int]) -> str:
    host, port = address[:2]
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
