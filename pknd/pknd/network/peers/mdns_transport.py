"""The sockets and packets of mDNS. Only this module loads zeroconf, so a daemon also runs without it."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager
from functools import partial
from typing import Any, Protocol

from zeroconf import (  # type: ignore[attr-defined]
    DNSOutgoing,
    DNSPointer,
    DNSQuestion,
    IPVersion,
    RecordUpdate,
    RecordUpdateListener,
    ServiceInfo,
    ServiceStateChange,
    Zeroconf,
)
from zeroconf import Error as ZeroconfError
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from pkn_protocol.reach.addresses import is_ipv6
from pknd.network.peers.interfaces import LINK_LOCAL_PREFIX, Subnet, lies_in

_RESOLVE_TIMEOUT_MS = 3000
_RESPONSE_FLAG = 0x80
_TYPE_PTR = 12
_CLASS_IN = 1
_PTR_TTL_SECONDS = 4500

Resolver = Callable[[], Awaitable[ServiceInfo | None]]
"""A function that asks for an instance's addresses, port and properties."""


class InstanceListener(Protocol):
    """Receiver of what the network says about the instances of a service."""

    def on_announced(self, name: str, resolve: Resolver) -> None:
        """Handle every announcement, also a repeated one."""

    def on_changed(self, name: str, resolve: Resolver, *, is_new: bool) -> None: ...

    def on_removed(self, name: str) -> None: ...


class _LinkFilter(asyncio.DatagramProtocol):
    """Filter that keeps other networks from zeroconf, which hears any sender (RFC 6762, 5.5 and 11)."""

    def __init__(self, responder: Any, subnets: Sequence[Subnet], adapter_indexes: set[int]) -> None:
        self._responder = responder
        self._subnets = subnets
        self._adapter_indexes = adapter_indexes

    def datagram_received(self, data: bytes, addr: tuple[Any, ...]) -> None:
        is_response = len(data) > 2 and data[2] & _RESPONSE_FLAG
        # A link-local sender of IPv6 comes with the index of its adapter.
        is_on_link = len(addr) > 3 and addr[3] in self._adapter_indexes
        has_crossed_no_router = addr[0].startswith((LINK_LOCAL_PREFIX, "fe80:"))
        if (is_response and has_crossed_no_router) or is_on_link or lies_in(addr[0], self._subnets):
            self._responder.datagram_received(data, addr)

    def error_received(self, exc: Exception) -> None:
        self._responder.error_received(exc)


class MdnsTransport(RecordUpdateListener):
    """mDNS for one service type, on interfaces of one IP family. Its methods raise OSError."""

    def __init__(self, service_type: str, listener: InstanceListener) -> None:
        self._service_type = service_type
        self._listener = listener
        self._exit_stack = AsyncExitStack()

    async def open(self, interfaces: list[str], askers: Sequence[Subnet] | None = None) -> None:
        """Begin to listen, and heed only the `askers`, if given. Call `close` even if this fails."""
        version = IPVersion.V6Only if all(map(is_ipv6, interfaces)) else IPVersion.V4Only
        with _as_os_error():
            self._responder = AsyncZeroconf(interfaces=interfaces, ip_version=version)
            self._exit_stack.push_async_callback(self._responder.async_close)
            browser = AsyncServiceBrowser(
                self._responder.zeroconf, self._service_type, handlers=[self._on_change]
            )
            self._exit_stack.push_async_callback(browser.async_cancel)
            # A question from another port than 5353 gets a unicast reply, which Windows' firewall admits.
            self._querier = AsyncZeroconf(interfaces=interfaces, ip_version=version, unicast=True)
            self._exit_stack.push_async_callback(self._querier.async_close)
            for engine in (self._responder.zeroconf, self._querier.zeroconf):
                engine.async_add_listener(self, None)
                await engine.async_wait_for_start()
        if askers is not None:
            sockets = self._responder.zeroconf.engine
            indexes = {sender.sock_name[3] for sender in sockets.senders if sender.is_ipv6} - {0}
            for reader in (*sockets.readers, *self._querier.zeroconf.engine.readers):
                reader.transport.set_protocol(_LinkFilter(reader.transport.get_protocol(), askers, indexes))

    async def announce(
        self, instance: str, addresses: list[bytes], port: int, properties: dict[str, str]
    ) -> None:
        with _as_os_error():
            service = AsyncServiceInfo(
                self._service_type,
                f"{instance}.{self._service_type}",
                port=port,
                addresses=addresses,
                server=f"{instance}.local.",
                properties=properties,
            )
            # Registered without waiting for probes: the name is random, nobody else has it.
            await (await self._responder.async_register_service(service, cooperating_responders=True))

    def send_query(self, query_id: int, known_instances: Iterable[str]) -> None:
        """Ask all instances but the known ones to answer."""
        query = DNSOutgoing(0, multicast=False, id_=query_id)
        query.add_question(DNSQuestion(self._service_type, _TYPE_PTR, _CLASS_IN))
        for name in known_instances:
            pointer = DNSPointer(self._service_type, _TYPE_PTR, _CLASS_IN, _PTR_TTL_SECONDS, name)
            query.add_answer_at_time(pointer, 0)
        self._querier.zeroconf.async_send(query)

    async def close(self) -> None:
        """Say goodbye, and close the sockets."""
        with _as_os_error():
            await self._exit_stack.aclose()

    def async_update_records(self, zc: Zeroconf, now: float, records: list[RecordUpdate]) -> None:
        """Pass on every announcement, since zeroconf's browser reports only changes."""
        for record in (update.new for update in records):
            if (
                isinstance(record, DNSPointer)
                and record.name == self._service_type
                and not record.is_expired(now)
            ):
                self._listener.on_announced(record.alias, partial(self._resolve, zc, record.alias))

    def _on_change(
        self, zeroconf: Zeroconf, service_type: str, name: str, state_change: ServiceStateChange
    ) -> None:
        if state_change is ServiceStateChange.Removed:
            self._listener.on_removed(name)
        else:
            is_new = state_change is ServiceStateChange.Added
            self._listener.on_changed(name, partial(self._resolve, zeroconf, name), is_new=is_new)

    async def _resolve(self, zeroconf: Zeroconf, name: str) -> ServiceInfo | None:
        try:
            info = AsyncServiceInfo(self._service_type, name)
        except ZeroconfError:
            return None  # No pkn has such a name.
        return info if await info.async_request(zeroconf, _RESOLVE_TIMEOUT_MS) else None


@contextmanager
def _as_os_error() -> Iterator[None]:
    try:
        yield
    except (RuntimeError, ValueError, ZeroconfError) as error:
        raise OSError(str(error) or type(error).__name__) from error
