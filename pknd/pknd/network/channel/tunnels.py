"""Connections to peers through an HTTP proxy, by CONNECT (RFC 9110, 9.3.6)."""

from __future__ import annotations

import asyncio
import socket
from base64 import b64encode
from collections.abc import Callable
from contextlib import suppress
from dataclasses import field
from http import HTTPStatus

from yarl import URL

from pkn_protocol.http_heads import HEAD_END, BadReply, ReplyHead
from pkn_protocol.reach.addresses import is_public
from pkn_protocol.values import value_class
from pknd.base.network_scopes import NetworkScope, scope_of_host
from pknd.formats.http_client.failures import FetchError
from pknd.formats.http_client.proxies import proxy_for
from pknd.storage.config.settings import Config

_DNS_TIMEOUT_SECONDS = 1.0
"""Time limit for resolving a peer's host name.

Behind a proxy, the local DNS server may never answer for public names.
"""
_OPEN_TIMEOUT_SECONDS = 6.0
_MAX_HEAD_BYTES = 16 * 1024


class ProxyFailed(ConnectionError):
    """Failure to connect through a proxy. The message names the proxy, but never its password."""


@value_class
class Tunnel:
    """Route to one listener through a proxy. `address` is the host's IP address, or else its name."""

    proxy: URL = field(repr=False)
    host: str
    port: int
    address: str

    def make_error(self, problem: str) -> ProxyFailed:
        return ProxyFailed(f"the proxy {_format_authority(self.proxy.host or '', self.proxy.port)} {problem}")

    async def open(self) -> socket.socket:
        """Return a socket that is connected to the listener through the proxy. Raises ProxyFailed."""
        if self.proxy.scheme != "http":
            raise self.make_error("needs an address with http:// to reach peers")
        try:
            async with asyncio.timeout(_OPEN_TIMEOUT_SECONDS):
                with await _connect(self.proxy.raw_host, self.proxy.port) as connection:
                    if 200 <= (status := await self._send_connect(connection)) < 300:
                        return connection.dup()
        except TimeoutError:
            raise self.make_error("gave no answer in time") from None
        except BadReply:
            raise self.make_error("does not answer as an HTTP proxy") from None
        except (OSError, UnicodeError):
            raise self.make_error("is not reachable") from None
        raise self.error_for_status(status)

    def error_for_status(self, status: int) -> ProxyFailed:
        if status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED:
            return self.make_error(
                f"{'refuses the' if self.proxy.user else 'wants a'} user name and password"
            )
        if status == HTTPStatus.FORBIDDEN and self.port != 443:
            return self.make_error("forbids the connection (status 403), as many do for all ports but 443")
        return self.make_error(f"did not connect (status {status})")

    async def _send_connect(self, connection: socket.socket) -> int:
        loop = asyncio.get_running_loop()
        target = _format_authority(self.host, self.port)
        lines = [f"CONNECT {target} HTTP/1.1", f"Host: {target}"]
        if self.proxy.user or self.proxy.password:
            login = f"{self.proxy.user or ''}:{self.proxy.password or ''}"
            lines.append(f"Proxy-Authorization: Basic {b64encode(login.encode()).decode()}")
        await loop.sock_sendall(connection, "\r\n".join(lines).encode() + HEAD_END)
        head = b""
        # The listener never sends first, so this loop cannot consume any of its bytes.
        while HEAD_END not in head:
            if len(head) > _MAX_HEAD_BYTES or not (piece := await loop.sock_recv(connection, 4096)):
                raise BadReply
            head += piece
        return ReplyHead(head.partition(HEAD_END)[0]).status


async def find_tunnel(
    config: Callable[[], Config], host: str, port: int, scheme: str = "https"
) -> Tunnel | None:
    """Return the proxy tunnel through which to reach a peer's listener.

    Return None if no proxy is set, or if the address is a local one.

    Raises:
        ProxyFailed: the proxy that the environment names is not an HTTP proxy.
    """
    settings = config()
    if not is_public(host) and scope_of_host(host, settings.intranet or ()) is not NetworkScope.INTERNET:
        return None
    try:
        # This also refuses the line breaks that a name in an invitation could have.
        url = URL.build(scheme=scheme, host=host, port=port)
        name = url.raw_host or ""
        proxy = await asyncio.to_thread(proxy_for, url, settings.proxy)
    except ValueError:
        return None
    except FetchError as error:
        raise ProxyFailed(error.message) from None
    if proxy is None or not name.isprintable() or " " in name:
        return None
    addresses = [name]
    with suppress(OSError, UnicodeError):  # Only the proxy knows the name.
        async with asyncio.timeout(_DNS_TIMEOUT_SECONDS):
            address_infos = await asyncio.get_running_loop().getaddrinfo(name, port, type=socket.SOCK_STREAM)
        if not (
            addresses := [str(sockaddr[0]) for *_, sockaddr in address_infos if is_public(str(sockaddr[0]))]
        ):
            return None
    return Tunnel(proxy, name, port, addresses[0])


async def _connect(host: str | None, port: int | None) -> socket.socket:
    loop = asyncio.get_running_loop()
    for family, kind, protocol, _, address in await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        with suppress(OSError), socket.socket(family, kind, protocol) as connection:
            connection.setblocking(False)
            await loop.sock_connect(connection, address)
            return connection.dup()
    raise ConnectionRefusedError


def _format_authority(host: str, port: int | None) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
