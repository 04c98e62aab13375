"""The HTTPS listener for phones. It is open only while a browser is paired or a pairing code is valid."""

import asyncio
import ssl
from collections.abc import Awaitable, Callable
from dataclasses import replace
from ipaddress import IPv4Interface, ip_address
from urllib.parse import urlsplit

from aiohttp import web

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.phones import Pairing, Phone, Phones
from pkn_protocol.control.references import PAGE_PORT
from pkn_protocol.control.status import Alert
from pkn_protocol.reach.addresses import is_loopback
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.frontends.web.authenticator import HOST
from pknd.frontends.web.listening import listen
from pknd.frontends.web.phone.certificate import ensure_certificate
from pknd.frontends.web.phone.paired import PAIRING_CODE_SECONDS, PairedBrowsers
from pknd.network.peers.discoverability import Discoverability
from pknd.network.peers.interfaces import list_adapters
from pknd.network.port_mapping.router import default_route
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment

PHONE_PORT = PAGE_PORT + 1
_ALL_INTERFACES = "0.0.0.0"  # noqa: S104 - a laptop's address changes while the daemon runs


class PhoneAccess:
    """Service that pairs, lists and removes phones' browsers, and runs the listener for them."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        discoverability: Discoverability,
        make_app: Callable[[], Awaitable[web.Application]],
    ) -> None:
        self._env = env
        self._config = config
        self._discoverability = discoverability
        self._make_app = make_app
        self._pairing_networks: set[str] = set()
        """The networks that this machine was in when the pairing code was made."""
        self.paired = PairedBrowsers(env)
        self._host = _choose_listen_host(config.config.listen.host)
        self._runner: web.AppRunner | None = None
        self._tls_context: ssl.SSLContext | None = None
        self._pairing: Pairing | None = None
        self._error_message = ""
        self._tasks = Tasks()
        self._expiry_timer: asyncio.TimerHandle | None = None
        self._lock = asyncio.Lock()

    @property
    def outer_address(self) -> str | None:
        return self._config.config.outer_address

    @property
    def pairing(self) -> Pairing | None:
        """The pairing in progress, or None if no code is valid."""
        return self._pairing if self.paired.has_code else None

    async def resume(self) -> None:
        """Serve the browsers that were paired earlier. A failure only causes an alert."""
        async with self._lock:
            if self.paired.phones and self._runner is None:
                try:
                    await self._serve([], [self.paired.port])
                except (DomainError, OSError) as error:
                    self._error_message = error.message if isinstance(error, DomainError) else str(error)

    async def alerts(self) -> list[Alert]:
        if not (self._error_message and self.paired.phones):
            return []
        return [AlertKind.PHONES.fault(f"your phones are cut off: {self._error_message}")]

    async def pair(self) -> Pairing:
        """Make a pairing code for one browser, in place of any earlier code.

        Raises:
            DomainError: this machine is in no network, or no port can be had.
        """
        outer_address = self.outer_address
        hosts = [urlsplit(outer_address).hostname or ""] if outer_address else await self._served_hosts()
        if not hosts:
            raise DomainError(
                ErrorCode.CONFLICT,
                "this computer is in no network",
                "connect it to the network of your phone",
            )
        async with self._lock:
            fingerprint = await self._serve(hosts, [self.paired.port or PHONE_PORT, 0])
            await self._discoverability.refresh()
            self._pairing_networks = self._discoverability.present_ids()
            code, expires = self.paired.new_code()
            url, *other_urls = (
                f"{site}/pair/{code}"
                for site in ([outer_address] if outer_address else map(self._site_url, hosts))
            )
            proxy_target_url = (
                self._site_url(HOST if self._host == _ALL_INTERFACES else self._host)
                if outer_address
                else None
            )
            self._pairing = Pairing(url, expires, fingerprint, tuple(other_urls), proxy_target_url)
            if self._expiry_timer is not None:
                self._expiry_timer.cancel()
            self._expiry_timer = asyncio.get_running_loop().call_later(
                PAIRING_CODE_SECONDS, lambda: self._tasks.begin(self.cancel_pairing())
            )
            return self._pairing

    async def cancel_pairing(self) -> None:
        """Invalidate the pairing code, and close the listener if no browser is paired."""
        self.paired.invalidate_code()
        await self._close_if_unused()

    async def phones(self) -> Phones:
        served_urls = (
            {self.outer_address, *map(self._site_url, await self._served_hosts())} if self._runner else set()
        )
        return Phones(
            tuple(replace(phone, reachable=phone.address in served_urls) for phone in self.paired.phones)
        )

    async def unpair(self, number: int) -> Phone:
        removed_phone = await self.paired.remove(number)
        await self._close_if_unused()
        return replace(removed_phone, reachable=False)

    async def unpair_all(self) -> None:
        await self.cancel_pairing()
        for phone in self.paired.phones:
            await self.unpair(phone.number)

    async def stop(self) -> None:
        """Close the listener. Browsers stay paired."""
        if self._expiry_timer is not None:
            self._expiry_timer.cancel()
        await self._tasks.stop()
        async with self._lock:
            await self._close()

    async def _serve(self, hosts: list[str], ports: list[int]) -> str:
        """Start the HTTPS listener with a certificate for `hosts`. Return the certificate's fingerprint."""
        path = self._env.home / "keys" / "phones.pem"
        fingerprint = await asyncio.to_thread(ensure_certificate, path, [*hosts, HOST], self._env.now())
        self._tls_context = self._tls_context or ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        # On the loop, so that no handshake meets the new certificate with the old key.
        self._tls_context.load_cert_chain(path)
        if self._runner is None:
            self._runner, port = await listen(
                await self._make_app(), self._host, ports, self._tls_context, self._answers
            )
            await self.paired.save_port(port)
            self._error_message = ""
            log.event("phone.listening", address=f"{self._host}:{port}")
        return fingerprint

    def network_at(self, own_address: str) -> str:
        """Return the id of the network in which this machine has an address, or "" if there is none."""
        network = self._discoverability.network_of(own_address)
        return "" if network is None else network.id

    def _answers(self, caller: str, dialled: str) -> bool:
        """Answer this computer and the way to `outer_address`, and where the user is visible or pairs."""
        if is_loopback(caller) or self._discoverability.is_visible_to(caller):
            return True
        # A helper stays where it is. A VPN has no default route here, unlike a café.
        local = self._discoverability.network_of(dialled)
        if self.outer_address and (self._config.config.helper or (local and not local.router)):
            return True
        network = self.network_at(dialled)
        is_pairing_here = self.paired.has_code and network in self._pairing_networks
        return is_pairing_here or self.paired.has_phone_in(network, self._site_url(dialled))

    async def _close_if_unused(self) -> None:
        async with self._lock:
            if not (self.paired.phones or self.paired.has_code):
                await self._close()

    async def _close(self) -> None:
        runner = self._runner
        self._runner = None
        if runner is not None:
            # A phone that sleeps would never answer the end of TLS.
            for connection in runner.server.connections if runner.server else ():
                if connection.transport is not None:
                    connection.transport.abort()
            await runner.cleanup()

    async def _served_hosts(self) -> list[str]:
        return await asyncio.to_thread(_own_addresses) if self._host == _ALL_INTERFACES else [self._host]

    def _site_url(self, host: str) -> str:
        return f"https://{host}:{self.paired.port}"


def _choose_listen_host(listen_host: str | None) -> str:
    """Choose the IPv4 address on which to listen for phones.

    It exposes the daemon to no more networks than `listen_host` does, which is the address for peers.
    """
    if listen_host is None or ip_address(listen_host).is_unspecified:
        return _ALL_INTERFACES
    return HOST if ":" in listen_host else listen_host


def _own_addresses() -> list[str]:
    """List this machine's IPv4 addresses. This blocks.

    The address on the default route comes first, because the others mostly belong to virtual machines.
    """
    route = default_route()
    hosts = [
        str(interface.ip)
        for interface in _interfaces()
        if not (interface.ip.is_loopback or interface.ip.is_link_local)
    ]
    return sorted(hosts, key=lambda host: route is None or host != route.local)


def is_on_local_network(host: str) -> bool:
    """Tell whether an address is in one of this machine's networks. This blocks.

    Such a network need not be private: those of universities often have public addresses.
    """
    return any(ip_address(host) in interface.network for interface in _interfaces())


def _interfaces() -> list[IPv4Interface]:
    addresses = (ip for adapter in list_adapters() for ip in adapter.ips)
    return [IPv4Interface((ip.ip, ip.network_prefix)) for ip in addresses if isinstance(ip.ip, str)]
