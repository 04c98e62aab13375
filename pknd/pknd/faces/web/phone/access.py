"""The listener for phones. It is open only while a browser is paired or a code is good."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Awaitable, Callable
from dataclasses import replace
from ipaddress import IPv4Interface, ip_address
from urllib.parse import urlsplit

import ifaddr
from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.phones import Pairing, Phone, Phones
from pkn_protocol.control.references import PAGE_PORT
from pkn_protocol.control.status import Alert
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.faces.web.gate import HOST
from pknd.faces.web.listening import listen
from pknd.faces.web.phone.certificate import keep_certificate
from pknd.faces.web.phone.paired import CODE_SECONDS, PairedBrowsers
from pknd.network.port_mapping.router import default_route
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment

PHONE_PORT = PAGE_PORT + 1
_EVERYWHERE = "0.0.0.0"  # noqa: S104 - a laptop's address changes while the daemon runs


class PhoneAccess:
    """Pairing, listing and removing of browsers. `application` makes the server's application."""

    def __init__(
        self, env: Environment, config: ConfigFile, application: Callable[[], Awaitable[web.Application]]
    ) -> None:
        self._env, self._config, self._application = env, config, application
        self.paired = PairedBrowsers(env)
        self._host = _host_for(config.config.listen.host)
        self._runner: web.AppRunner | None = None
        self._tls: ssl.SSLContext | None = None
        self._pairing: Pairing | None = None
        self._problem = ""
        self._tasks = Tasks()
        self._expiry: asyncio.TimerHandle | None = None
        self._turn = asyncio.Lock()

    @property
    def outer_address(self) -> str | None:
        return self._config.config.outer_address

    @property
    def pairing(self) -> Pairing | None:
        """The code that is still good."""
        return self._pairing if self.paired.has_code else None

    async def resume(self) -> None:
        """Serve the browsers that were paired earlier. A failure is an alert, and the daemon starts."""
        async with self._turn:
            if self.paired.phones and self._runner is None:
                try:
                    await self._serve([], [self.paired.port])
                except (DomainError, OSError) as error:
                    self._problem = error.message if isinstance(error, DomainError) else str(error)

    async def alerts(self) -> list[Alert]:
        if not (self._problem and self.paired.phones):
            return []
        return [Alert("phones", f"your phones are cut off: {self._problem}", "pair them again in Settings")]

    async def pair(self) -> Pairing:
        """Make a code for one browser, in place of any earlier code.

        Raises:
            DomainError: this machine is in no network, or no port can be had.
        """
        outer = self.outer_address
        hosts = [urlsplit(outer).hostname or ""] if outer else await self._hosts()
        if not hosts:
            raise DomainError(
                ErrorCode.CONFLICT,
                "this computer is in no network",
                "connect it to the network of your phone",
            )
        async with self._turn:
            fingerprint = await self._serve(hosts, [self.paired.port or PHONE_PORT, 0])
            code, expires = self.paired.new_code()
            first, *others = (
                f"{site}/pair/{code}" for site in ([outer] if outer else map(self._site, hosts))
            )
            proxy_to = self._site(HOST if self._host == _EVERYWHERE else self._host) if outer else None
            self._pairing = Pairing(first, expires, fingerprint, tuple(others), proxy_to)
            if self._expiry is not None:
                self._expiry.cancel()
            self._expiry = asyncio.get_running_loop().call_later(
                CODE_SECONDS, lambda: self._tasks.begin(self.cancel())
            )
            return self._pairing

    async def cancel(self) -> None:
        """End the code."""
        self.paired.end_code()
        await self._close_if_unused()

    async def phones(self) -> Phones:
        served = {self.outer_address, *map(self._site, await self._hosts())} if self._runner else set()
        return Phones(tuple(replace(one, reachable=one.address in served) for one in self.paired.phones))

    async def unpair(self, number: int) -> Phone:
        removed = await self.paired.remove(number)
        await self._close_if_unused()
        return replace(removed, reachable=False)

    async def forget_all(self) -> None:
        await self.cancel()
        for phone in self.paired.phones:
            await self.unpair(phone.number)

    async def stop(self) -> None:
        """Close the listener; paired browsers stay so."""
        if self._expiry is not None:
            self._expiry.cancel()
        await self._tasks.stop()
        async with self._turn:
            await self._close()

    async def _serve(self, hosts: list[str], ports: list[int]) -> str:
        """Listen, with a certificate for these hosts; return its fingerprint."""
        path = self._env.home / "keys" / "phones.pem"
        fingerprint = await asyncio.to_thread(keep_certificate, path, [*hosts, HOST], self._env.now())
        self._tls = self._tls or ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        # On the loop, so that no handshake meets the new certificate with the old key.
        self._tls.load_cert_chain(path)
        if self._runner is None:
            self._runner, port = await listen(await self._application(), self._host, ports, self._tls)
            await self.paired.keep_port(port)
            self._problem = ""
            log.event("phone.listening", address=f"{self._host}:{port}")
        return fingerprint

    async def _close_if_unused(self) -> None:
        async with self._turn:
            if not (self.paired.phones or self.paired.has_code):
                await self._close()

    async def _close(self) -> None:
        runner, self._runner = self._runner, None
        if runner is not None:
            # A phone that sleeps would never answer the end of TLS.
            for connection in runner.server.connections if runner.server else ():
                if connection.transport is not None:
                    connection.transport.abort()
            await runner.cleanup()

    async def _hosts(self) -> list[str]:
        return await asyncio.to_thread(_own_hosts) if self._host == _EVERYWHERE else [self._host]

    def _site(self, host: str) -> str:
        return f"https://{host}:{self.paired.port}"


def _host_for(listen_host: str | None) -> str:
    """Choose an IPv4 address to listen on, no wider than the one for peers."""
    if listen_host is None or ip_address(listen_host).is_unspecified:
        return _EVERYWHERE
    return HOST if ":" in listen_host else listen_host


def _own_hosts() -> list[str]:
    """List this machine's IPv4 addresses; blocking.

    The one towards the router is first: others are mostly of virtual machines.
    """
    route = default_route()
    hosts = [str(one.ip) for one in _interfaces() if not (one.ip.is_loopback or one.ip.is_link_local)]
    return sorted(hosts, key=lambda host: route is None or host != route.local)


def is_neighbour(host: str) -> bool:
    """Tell whether an address is in a network of this machine; blocking.

    Those of universities are often public.
    """
    return any(ip_address(host) in one.network for one in _interfaces())


def _interfaces() -> list[IPv4Interface]:
    found = (ip for adapter in ifaddr.get_adapters() for ip in adapter.ips)
    return [IPv4Interface((ip.ip, ip.network_prefix)) for ip in found if isinstance(ip.ip, str)]
