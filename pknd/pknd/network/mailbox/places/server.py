"""HTTP requests to a storage server, with the proxy, limits on size and time, and retries."""

from __future__ import annotations

import asyncio
import io
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Any

import aiohttp
from lxml import etree
from yarl import URL

from pkn_protocol.values import value_class
from pknd.formats.http_client.authorities import verifying_tls_context
from pknd.formats.http_client.body import ACCEPTED_ENCODING, BadBody, TooLong, read_body
from pknd.formats.http_client.failures import connection_error, status_error
from pknd.network.channel.tunnels import ProxyFailed, find_tunnel
from pknd.network.mailbox.places import place
from pknd.network.mailbox.places.place import PlaceError, PlaceFailure
from pknd.storage.config.settings import Config

MAX_LISTING_BYTES = 64 * 1024 * 1024
MAX_PAGES = 2000
"""Maximum number of pages in one listing of files. Servers put 100 to 1,000 names on each page."""
_MAX_ERROR_BODY_BYTES = 64 * 1024
_MAX_TRIES = 4
_TRANSIENT_STATUSES = frozenset({408, 423, 429, 500, 502, 503, 504})
_MAX_REQUEST_DELAY_SECONDS = 30
"""Longest wait before a request.

If a server asks for a longer pause, calls fail at once instead of waiting for the end of the pause.
"""
_MAX_BACKOFF_SECONDS = 3600
_CONNECT_TIMEOUT_SECONDS = 15
_READ_TIMEOUT_SECONDS = 60
_MIN_BYTES_PER_SECOND = 20_000
_CONNECT_ERRORS = (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError, aiohttp.ClientHttpProxyError)


@value_class
class Reply:
    """An HTTP response of a storage server.

    `body` is None if it is too long. `next_page` is the target of a `Link` header with `rel="next"`.
    """

    status: int
    headers: Mapping[str, str]
    body: bytes | None
    next_page: URL | None

    @property
    def is_ok(self) -> bool:
        return HTTPStatus.OK <= self.status < HTTPStatus.MULTIPLE_CHOICES


class ServerClient:
    """HTTP client for one storage server, which retries with backoff.

    `address` names the storage in messages. `random` returns a number below 1.
    """

    def __init__(self, address: str, config: Callable[[], Config], random: Callable[[], float]) -> None:
        self.address = address
        self._config = config
        self._last_proxy: dict[object, URL | None] = {}
        """The proxy through which the last reply came, or None if the reply came directly.

        Reusing that route saves each request a proxy lookup, or the wait for a dead proxy.
        """
        self._random = random
        self._session: aiohttp.ClientSession | None = None
        self._paused_until = 0.0

    async def close(self) -> None:
        session = self._session
        self._session = None
        if session is not None:
            await session.close()

    async def request(
        self,
        method: str,
        url: URL,
        headers: Mapping[str, str],
        data: bytes = b"",
        max_bytes: int = 0,
        middlewares: tuple[aiohttp.ClientMiddlewareType, ...] = (),
    ) -> Reply:
        """Send a request that is safe to repeat, and read at most `max_bytes` of a successful response."""
        loop = asyncio.get_running_loop()
        for attempt in range(_MAX_TRIES):
            wait = self._paused_until - loop.time()
            if wait > _MAX_REQUEST_DELAY_SECONDS:
                raise PlaceError(PlaceFailure.UNREACHABLE, f'"{self.address}" has asked for a pause')
            await asyncio.sleep(max(wait, 0))
            try:
                reply = await self._send(method, url, headers, data, max_bytes, middlewares)
            except (aiohttp.ClientError, TimeoutError, BadBody, ValueError) as error:
                # Back in the office, a firewall may accept a direct connection and then cut it.
                self._last_proxy = {}
                failure = connection_error(url.host or "", error)
                if isinstance(error, aiohttp.ClientConnectorError | TimeoutError):
                    break
            else:
                if reply.status not in _TRANSIENT_STATUSES:
                    return reply
                failure = status_error(url.host or "", reply.status, reply.headers)
            backoff = min(failure.retry_after or 2**attempt * (1 + self._random()) / 2, _MAX_BACKOFF_SECONDS)
            self._paused_until = max(self._paused_until, loop.time() + backoff)
        raise PlaceError(PlaceFailure.UNREACHABLE, failure.message, failure.hint)

    async def _send(
        self,
        method: str,
        url: URL,
        headers: Mapping[str, str],
        data: bytes,
        max_bytes: int,
        middlewares: tuple[aiohttp.ClientMiddlewareType, ...],
    ) -> Reply:
        tls = await asyncio.to_thread(verifying_tls_context)
        self._session = session = self._session or aiohttp.ClientSession(auto_decompress=False)
        total_timeout = 2 * _READ_TIMEOUT_SECONDS + (len(data) + max_bytes) / _MIN_BYTES_PER_SECOND

        async def send(proxy: URL | None) -> Reply:
            async with session.request(
                method,
                url,
                headers={"Accept-Encoding": ACCEPTED_ENCODING, **headers},
                data=io.BytesIO(data) if data else None,
                proxy=proxy,
                ssl=tls,
                allow_redirects=False,
                middlewares=middlewares,
                timeout=aiohttp.ClientTimeout(
                    total_timeout, sock_connect=_CONNECT_TIMEOUT_SECONDS, sock_read=_READ_TIMEOUT_SECONDS
                ),
            ) as response:
                is_ok = response.status < HTTPStatus.MULTIPLE_CHOICES
                try:
                    body = await read_body(response, max_bytes if is_ok else _MAX_ERROR_BODY_BYTES)
                except TooLong:
                    body = None
                link = response.links.get("next")
                return Reply(response.status, response.headers, body, URL(link["url"]) if link else None)

        key = url.origin(), self._config().proxy, self._config().intranet
        if key in self._last_proxy:
            with suppress(*_CONNECT_ERRORS):
                return await send(self._last_proxy[key])
        self._last_proxy = {}
        reply, self._last_proxy[key] = await self._send_by_proxy_or_directly(url, send)
        return reply

    async def _send_by_proxy_or_directly(
        self, url: URL, send: Callable[[URL | None], Awaitable[Reply]]
    ) -> tuple[Reply, URL | None]:
        """Send a request through the proxy, or directly if the proxy fails.

        Return the reply and the proxy used. The fallback is for a laptop that has left its office.
        Connections to peers have the same fallback.
        """
        try:
            tunnel = await find_tunnel(self._config, url.host or "", url.port or 0, url.scheme)
        except ProxyFailed as error:
            failure = error
        else:
            if tunnel is None:
                return await send(None), None
            try:
                return await send(tunnel.proxy), tunnel.proxy
            except aiohttp.ClientSSLError:
                raise
            except aiohttp.ClientHttpProxyError as error:
                failure = tunnel.error_for_status(error.status)
            except _CONNECT_ERRORS:
                failure = tunnel.make_error("is not reachable")
        with suppress(*_CONNECT_ERRORS):
            return await send(None), None
        raise PlaceError(PlaceFailure.UNREACHABLE, str(failure), "check the setting proxy")

    def raise_for_status(self, reply: Reply, *, is_listing: bool = False) -> None:
        """Raise the matching `PlaceError` unless the reply is a success."""
        if reply.status in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT, HTTPStatus.GONE):
            raise place.gone_error(self.address)
        if reply.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
            raise place.denied_error(
                self.address, is_login=is_listing or reply.status == HTTPStatus.UNAUTHORIZED
            )
        if reply.status == HTTPStatus.INSUFFICIENT_STORAGE:
            raise place.full_error(self.address)
        if reply.status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
            raise PlaceError(PlaceFailure.TOO_LARGE, f'the storage "{self.address}" refuses a large file')
        if not reply.is_ok:
            failure = status_error(f'"{self.address}"', reply.status, reply.headers)
            raise PlaceError(PlaceFailure.UNREACHABLE, failure.message, failure.hint or "check the address")

    def parse_listing(self, reply: Reply, root: str) -> Iterator[Any]:
        """Parse an XML listing of files, and yield each child of its root element. This call blocks.

        Raise PlaceError unless the document is complete and its root element is named `root`. A hotel's login
        page or a truncated listing must never be mistaken for a mailbox that has lost files.
        """
        if reply.body is None:
            raise place.too_many_files_error(self.address)
        try:
            for _, element in etree.iterparse(io.BytesIO(reply.body), resolve_entities=False):
                if (parent := element.getparent()) is None:
                    if etree.QName(element).localname == root:
                        return
                elif parent.getparent() is None:
                    yield element
                    element.clear()
        except (etree.XMLSyntaxError, ValueError) as error:
            raise self.bad_listing_error() from error
        raise self.bad_listing_error()

    def bad_listing_error(self) -> PlaceError:
        message = f'"{self.address}" did not answer with a whole list of files'
        return PlaceError(PlaceFailure.UNREACHABLE, message, "check the address")


def parse_size(text: str | None) -> int | None:
    digits = (text or "").strip()
    return int(digits[:18]) if digits.isascii() and digits.isdigit() else None
