"""Client side of a connection: TLS, the key in the certificate, the WebSocket and the handshake."""

import asyncio
import contextlib
import errno
import itertools
import os
import socket
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from email.utils import parsedate_to_datetime
from hashlib import sha256
from typing import Any

import aiohttp
from aiohttp.client_proto import ResponseHandler
from yarl import URL

from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.channel.handshake import ClientHandshake, Local, PeerAuthenticated
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.formats.http_client.routes import Direct, RouteChoice, RouteChooser, Traffic
from pknd.network.channel.frames import MAX_FRAME_BYTES, FrameSocket, SocketEnded
from pknd.network.channel.handshake_io import close_failed_handshake, run_client_handshake
from pknd.network.channel.limits import Limits
from pknd.network.channel.listener import CHANNEL_PATH
from pknd.network.channel.tls import certificate_key, client_context, server_name_of
from pknd.network.channel.tunnels import Tunnel

_RESET_NOTICE = Notice("connection reset by peer", code=NoticeCode.CROWDED)
_CLOSED_NOTICE = Notice("it closed the connection during the handshake", code=NoticeCode.CROWDED)
_TIMEOUT_NOTICE = Notice("the handshake took too long", code=NoticeCode.CROWDED)
_STALLED_NOTICE = Notice("the port is open, but TLS was not set up in time", code=NoticeCode.TLS_STALLED)
DENIED_NOTICE = Notice("this system denies pkn the connection", code=NoticeCode.DIAL_DENIED)
NONCE_BYTES = 32
_TLS_SHARE_OF_HANDSHAKE = 0.9
"""Part of the listener's time limit that a dial gives TLS.

This side gives up first, since the listener's reset looks like that of a crowded one. With a post-quantum
key, the first message of TLS already fills a packet, so a link that loses large packets stalls here.
"""
_PROXY_HEAD_START_SECONDS = 1.0
_PROXY_RACE_SECONDS = 6.5
"""Time limit for connecting when a proxy is set. It covers both the proxied and the direct attempt.

The limit is shorter than the timeout of `pkn join` and `pkn connect`, so that these commands can report the
proxy's failure instead of a bare timeout.
"""
_Attempt = asyncio.Task[aiohttp.ClientWebSocketResponse]
AwaitTurn = Callable[[], Awaitable[None]]
"""Callback that waits until a dial attempt may begin its handshake.

It is awaited after the listener has answered. Parallel attempts to reach one peer use it to run their
handshakes one at a time.
"""


@value_class
class DialResult:
    """An authenticated WebSocket to a listener."""

    socket: FrameSocket
    peer: PeerAuthenticated
    address: str
    """The listener's IP address, to which the host name resolved when it was dialled."""
    time_ms: int | None
    """The listener's clock, to the second, in ms since 1970."""
    tunnel: Tunnel | None = None


class _WebSocket(aiohttp.ClientWebSocketResponse):
    """WebSocket that remembers the HTTP response with which it was opened.

    `response` owns the underlying connection. `time_ms` is the time in the response's `Date` header.
    """

    def __init__(
        self,
        reader: Any,
        writer: Any,
        protocol: str | None,
        response: aiohttp.ClientResponse,
        *args: Any,
        **kwargs: Any,
    ) -> None:
        super().__init__(reader, writer, protocol, response, *args, **kwargs)
        self.response = response
        self.time_ms = _parse_http_date(response.headers.get("Date", ""))


class _Connector(aiohttp.TCPConnector):
    """Connector for aiohttp that can also use a socket which is already connected.

    Such a socket is registered under a made-up host name. A request to that name then uses the socket.
    """

    def __init__(self, context: ssl.SSLContext, tls_seconds: float) -> None:
        super().__init__(limit=0, use_dns_cache=False)
        self._tls_context = context
        self._tls_seconds = tls_seconds
        self._numbers = itertools.count()
        self._sockets_by_name: dict[str | None, list[tuple[socket.socket, str | None]]] = {}

    @contextlib.contextmanager
    def register_socket(self, connection: socket.socket, server_name: str | None) -> Iterator[str]:
        """Register a connected socket and yield its made-up host name. Close it if it stays unused."""
        name = f"{next(self._numbers)}.invalid"
        self._sockets_by_name[name] = [(connection, server_name)]
        try:
            yield name
        finally:
            for unused_socket, _ in self._sockets_by_name.pop(name):
                unused_socket.close()

    async def _wrap_create_connection(
        self, *args: Any, **kwargs: Any
    ) -> tuple[asyncio.Transport, ResponseHandler]:
        # aiohttp has one limit for TCP and TLS, which cannot tell a stalled link from a computer that is off.
        return await super()._wrap_create_connection(*args, ssl_handshake_timeout=self._tls_seconds, **kwargs)

    async def _create_connection(
        self,
        req: aiohttp.ClientRequest,
        traces: Any,
        timeout: aiohttp.ClientTimeout,  # noqa: ASYNC109
    ) -> ResponseHandler:
        sockets = self._sockets_by_name.get(req.url.host)
        if sockets is None:
            return await super()._create_connection(req, traces, timeout)
        if not sockets:
            # The library tries again when a connection ends without an answer.
            raise ConnectionResetError
        connection, server_name = sockets.pop()
        loop = asyncio.get_running_loop()
        _, protocol = await loop.create_connection(
            lambda: ResponseHandler(loop),
            sock=connection,
            ssl=self._tls_context,
            server_hostname=server_name or "",
        )
        return protocol


class DialClient:
    """Client that opens WebSockets to other daemons.

    It sends nothing but the WebSocket request until it knows the key in the listener's certificate.
    """

    def __init__(self, limits: Limits, *, random_bytes: Callable[[int], bytes], routes: RouteChooser) -> None:
        self._routes = routes
        self._limits = limits
        self._random_bytes = random_bytes
        self._context = client_context()
        self._connector = _Connector(self._context, limits.handshake_seconds * _TLS_SHARE_OF_HANDSHAKE)
        self._http = aiohttp.ClientSession(
            connector=self._connector,
            cookie_jar=aiohttp.DummyCookieJar(),
            trust_env=False,
            skip_auto_headers=("User-Agent",),
            middlewares=(_refuse_redirects,),
            ws_response_class=_WebSocket,
        )

    async def close(self) -> None:
        await self._http.close()

    async def dial(
        self,
        host: str,
        port: int,
        *,
        local: Local,
        token: bytes,
        expected_device: DeviceId | None,
        find_device_record: Callable[[DeviceId], Awaitable[bytes | None]],
        check_peer: Callable[[PeerAuthenticated], None],
        passes: Callable[[bytes], Sequence[bytes]],
        connected_socket: socket.socket | None = None,
        person: AuthorId | None = None,
        await_turn: AwaitTurn | None = None,
    ) -> DialResult:
        """Connect to a listener and authenticate it.

        `find_device_record` looks up the stored `device` record of the listener's device. The handshake does
        not wait for this lookup. If the lookup has found nothing by the time this side sends its proof of
        identity, the listener sends the record.

        `check_peer` may refuse the peer by raising ChannelError. `connected_socket`, if given, is used in
        place of a new connection.

        Raises:
            ChannelError: one of the two sides refused the connection. The error has the reason.
            ConnectionError: nobody answers, or the program that answers does not speak this protocol.
            TimeoutError: the answer or the handshake took too long.
        """
        if connected_socket is None:
            websocket, tunnel = await self._open_direct_or_proxied(host, port)
        else:
            websocket = await self._open_on_socket(connected_socket, port)
            tunnel = None
        frames = FrameSocket(websocket, lambda: _abort(websocket), close_seconds=self._limits.close_seconds)
        try:
            certificate = _peer_certificate(websocket)
            key = DeviceId(_require_device_key(certificate))
            if await_turn is not None:
                await await_turn()
            async with (
                asyncio.timeout(self._limits.handshake_seconds),
                _prefetch_device_record(find_device_record, key) as known_record,
            ):
                handshake = ClientHandshake(
                    local,
                    nonce=self._random_bytes(NONCE_BYTES),
                    token=token,
                    certificate=sha256(certificate).digest(),
                    certificate_key=key,
                    expected=expected_device,
                    person=person,
                    known=known_record,
                    passes=passes,
                )
                peer = await run_client_handshake(frames, handshake)
                check_peer(peer)
        except SocketEnded as error:
            await close_failed_handshake(frames, error)
            raise ConnectionError(_CLOSED_NOTICE) from error
        except TimeoutError as error:
            await close_failed_handshake(frames, error)
            raise TimeoutError(_TIMEOUT_NOTICE) from error
        except BaseException as error:
            await close_failed_handshake(frames, error)
            raise
        time_ms = websocket.time_ms if isinstance(websocket, _WebSocket) else None
        address = tunnel.address if tunnel else _peer_address(websocket) or host
        return DialResult(frames, peer, address, time_ms, tunnel)

    async def _open_direct_or_proxied(
        self, host: str, port: int
    ) -> tuple[aiohttp.ClientWebSocketResponse, Tunnel | None]:
        route = await self._routes.choose(Traffic.PEER, host, port)
        if route.direct is Direct.ONLY:
            return await self._open_websocket(host, port), None
        return await self._race_proxy_and_direct(route)

    async def _race_proxy_and_direct(
        self, route: RouteChoice
    ) -> tuple[aiohttp.ClientWebSocketResponse, Tunnel | None]:
        """Try the proxy. If it fails or is slow, also try a direct connection, where the route allows one."""

        async def open_via_proxy() -> aiohttp.ClientWebSocketResponse:
            return await self._open_via_proxy(Tunnel.of(route))

        async def open_directly() -> aiohttp.ClientWebSocketResponse:
            await asyncio.wait([proxy_task], timeout=_PROXY_HEAD_START_SECONDS)
            if proxy_task.done() and proxy_task.exception() is None:
                raise ConnectionAbortedError
            return await self._open_websocket(route.host, route.port)

        def proxy_failure() -> BaseException:
            error = proxy_task.exception() if proxy_task.done() else None
            return error or Tunnel.of(route).make_error("gave no answer in time")

        proxy_task = asyncio.create_task(open_via_proxy())
        attempts = [proxy_task]
        if route.direct is Direct.FALLBACK:
            attempts.append(asyncio.create_task(open_directly()))
        try:
            winner = await _first_success(attempts, _PROXY_RACE_SECONDS)
            if winner is None:
                raise proxy_failure()
            attempts.remove(winner)
            if winner is proxy_task:
                self._routes.note_proxy_used(route)
                return winner.result(), Tunnel.of(route)
            self._routes.note_bypass(route, str(proxy_failure()))
            return winner.result(), None
        finally:
            for attempt in attempts:
                attempt.cancel()
                attempt.add_done_callback(_abort_loser)

    async def _open_via_proxy(self, tunnel: Tunnel) -> aiohttp.ClientWebSocketResponse:
        connection = await tunnel.open()
        with contextlib.suppress(OSError):
            websocket = await self._open_on_socket(connection, tunnel.port, server_name_of(tunnel.host))
            with contextlib.suppress(ChannelError):
                _require_device_key(_peer_certificate(websocket))
                return websocket
            _abort(websocket)
        raise tunnel.make_error("connected, but no pkn answered; a proxy that inspects TLS cannot be used")

    async def _open_on_socket(
        self, connection: socket.socket, port: int, server_name: str | None = None
    ) -> aiohttp.ClientWebSocketResponse:
        with self._connector.register_socket(connection, server_name) as name:
            try:
                return await self._open_websocket(name, port)
            except ConnectionError as error:
                raise ConnectionError("the connection ended before the handshake") from error

    async def _open_websocket(self, host: str, port: int) -> aiohttp.ClientWebSocketResponse:
        try:
            # Within a URL's text, "a@b.example" would name another host than the route was chosen for.
            url = URL.build(scheme="https", host=host, port=port, path=CHANNEL_PATH)
        except ValueError as error:
            raise ConnectionError("not an address") from error
        try:
            async with asyncio.timeout(self._limits.dial_seconds):
                return await self._http.ws_connect(
                    url,
                    ssl=self._context,
                    compress=0,
                    autoping=False,
                    max_msg_size=MAX_FRAME_BYTES,
                    timeout=aiohttp.ClientWSTimeout(ws_close=self._limits.close_seconds),
                )
        except TimeoutError as error:
            raise TimeoutError("no answer") from error
        except aiohttp.ClientConnectorError as error:
            raise ConnectionError(_describe_os_error(error.os_error)) from error
        except aiohttp.InvalidURL as error:
            raise ConnectionError("not an address") from error
        except (aiohttp.ClientError, OSError, ValueError) as error:
            raise ConnectionError("another program answers there") from error


async def _first_success(attempts: list[_Attempt], seconds: float) -> _Attempt | None:
    """Return the first attempt that succeeds within `seconds`. The earlier in the list wins a tie."""
    pending = set(attempts)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            while pending:
                done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
                for attempt in attempts:
                    if attempt in done and attempt.exception() is None:
                        return attempt
    return None


def _abort_loser(attempt: _Attempt) -> None:
    if not attempt.cancelled() and attempt.exception() is None:
        _abort(attempt.result())


@contextlib.asynccontextmanager
async def _prefetch_device_record(
    find_device_record: Callable[[DeviceId], Awaitable[bytes | None]], device: DeviceId
) -> AsyncIterator[Callable[[], bytes | None]]:
    """Look up a device's record in the background while the `with` block runs.

    Yield a function that returns the record, or None while there is no result.
    """
    results: list[bytes | None] = []

    async def read() -> None:
        try:
            results.append(await find_device_record(device))
        except Exception as error:
            # The listener then sends its record with its welcome, so the connection can go ahead.
            log.failure("channel.fault", error, device=device.hex()[:16])

    read_task = asyncio.create_task(read())
    try:
        yield lambda: results[0] if results else None
    finally:
        read_task.cancel()
        await asyncio.wait([read_task])


def _parse_http_date(date: str) -> int | None:
    """Parse an HTTP date (RFC 9110, 5.6.7) into ms since 1970. Return None if it is invalid."""
    try:
        return int(parsedate_to_datetime(date).timestamp() * 1000)
    except ValueError, OverflowError:
        return None


def _peer_certificate(websocket: aiohttp.ClientWebSocketResponse) -> bytes:
    tls: ssl.SSLObject | None = websocket.get_extra_info("ssl_object")
    der = tls.getpeercert(binary_form=True) if tls is not None else None
    if der is None:
        raise ChannelError(CloseCode.WRONG_DEVICE, "it shows no certificate")
    return der


def _peer_address(websocket: aiohttp.ClientWebSocketResponse) -> str | None:
    socket_address = websocket.get_extra_info("peername")
    if not socket_address:
        return None
    scope = socket_address[3] if len(socket_address) > 3 and "%" not in socket_address[0] else 0
    return f"{socket_address[0]}%{scope}" if scope else str(socket_address[0])


def _require_device_key(certificate: bytes) -> bytes:
    key = certificate_key(certificate)
    if key is None:
        raise ChannelError(CloseCode.WRONG_DEVICE, "its certificate has no device key")
    return key


def _describe_os_error(error: OSError) -> str:
    if isinstance(error, ssl.SSLError):
        return "the program there does not support TLS 1.3"
    if isinstance(error, socket.gaierror):
        return Notice("unknown host name", code=NoticeCode.UNKNOWN_HOST)
    if isinstance(error, PermissionError):
        return DENIED_NOTICE
    if error.errno in (errno.EHOSTUNREACH, errno.EHOSTDOWN):
        return Notice("no route to host", code=NoticeCode.NO_ROUTE)
    if error.errno in (errno.ENETUNREACH, errno.ENETDOWN):
        return Notice("network is unreachable", code=NoticeCode.NO_NETWORK)
    if isinstance(error, ConnectionResetError | BrokenPipeError):
        return _RESET_NOTICE
    if isinstance(error, ConnectionAbortedError) and error.errno is None:  # asyncio's timeout of TLS
        return _STALLED_NOTICE
    if isinstance(error, ConnectionRefusedError):
        return Notice("connection refused", code=NoticeCode.PORT_CLOSED)
    return os.strerror(error.errno).lower() if error.errno else "not reachable"


def _abort(websocket: aiohttp.ClientWebSocketResponse) -> None:
    """Drop the connection and discard unsent data. aiohttp has no method for this."""
    connection: socket.socket | None = websocket.get_extra_info("socket")
    if connection is not None:
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)
    if isinstance(websocket, _WebSocket):
        websocket.response.close()


async def _refuse_redirects(
    request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """Refuse redirects, which could lead into the user's own network, for example."""
    response = await handler(request)
    if 300 <= response.status < 400:
        response.close()
        raise aiohttp.ClientConnectionError("it sends elsewhere")
    return response
