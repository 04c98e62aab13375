"""Finding peers on the local network by DNS-SD over mDNS (RFC 6762, 6763; SPEC, Discovery)."""

import asyncio
import errno
import ipaddress
import socket
from collections import deque
from collections.abc import Callable, Collection, Sequence
from contextlib import AsyncExitStack
from hashlib import blake2b
from importlib import import_module
from typing import TYPE_CHECKING, NamedTuple

from cachetools import FIFOCache

from pkn_protocol.control.people import Announcement
from pkn_protocol.control.status import LogLevel
from pkn_protocol.invitations.invitation import hash_key
from pkn_protocol.reach.addresses import is_ipv6, is_loopback
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.libraries.registry import LibraryError, loading_libraries
from pknd.base.tasks import Tasks
from pknd.network.peers.interfaces import (
    LINK_LOCAL_PREFIX,
    Subnet,
    discovery_addresses,
    has_network,
    interface_ipv6_addresses,
    is_own_address,
    subnets_by_adapter,
)

if TYPE_CHECKING:
    from zeroconf import ServiceInfo

    from pknd.network.peers.mdns_transport import MdnsTransport, Resolver

SERVICE_TYPE = "_pkn._tcp.local."
BLINDED_ID_BYTES = 8
"""Length of the hash that `blinded_id` returns."""
_INSTANCE_NAME_BYTES = 8
_HASH_PERSONALISATION = b"pkn mdns id    1"
MAX_INSTANCES = 1024
"""Limit on remembered instances, which bounds the cost of a flood of names."""
_MAX_CONCURRENT_RESOLVES = 16
_MAX_PENDING_RESOLVES = 256
"""Limit on the instances that wait to be resolved. Further announcements are ignored."""
_MAX_ADDRESSES = 8
ECHO_TIMEOUT_SECONDS = 5.0
"""Time to wait until the daemon receives its own announcement from the network.

The announcement is sent three times within a second.
"""
_STOP_TIMEOUT_SECONDS = 1.0
_WILDCARD_HOSTS = (None, "0.0.0.0", "::")  # noqa: S104 - compared, not bound
_MULTICAST_GROUP = ("224.0.0.251", 5353)
_PORT_TAKEN_ERRORS = (errno.EADDRINUSE, errno.EACCES)
"""Windows denies access to a port that another program has bound exclusively."""
_EMPTY_DNS_QUERY = bytes(12)
_MAX_UNANSWERED_QUERIES = 2
"""An instance counts as having left once it ignores this many queries (RFC 6762, 10.5)."""
_MAX_OWN_NAMES = 16
"""Number of this run's own instance names to remember, since a router's cache may repeat them."""


@value_class
class FoundInstance:
    """An mDNS instance on the local network, with the addresses and port at which it listens.

    Peers that know its device recognise it by `blinded_id`, and the holders of its owner's invitations by
    `blinded_owner`, which is hexadecimal.
    """

    instance: str
    addresses: tuple[str, ...]
    port: int
    blinded_id: bytes
    blinded_owner: bytes = b""


class _Link(NamedTuple):
    """One adapter's addresses of one IP family, and the addresses that are announced there."""

    interfaces: list[str]
    announced_addresses: list[str]
    askers: Sequence[Subnet] | None
    """The subnets whose packets count, or None if the adapter is unknown."""


def blinded_id(key: bytes, instance: str) -> bytes:
    """Hash a key with an instance name. Only a peer that knows the key can recognise the result."""
    return blake2b(
        key + instance.encode(), digest_size=BLINDED_ID_BYTES, person=_HASH_PERSONALISATION
    ).digest()


class LocalDiscovery:
    """mDNS service that announces this daemon and looks for other daemons.

    The service uses the network interfaces that the daemon listens on.

    `on_found` is called on the event loop for each announcement of another instance. `on_lost` is called for
    each instance that says goodbye or stays silent, with whether it is the latter.
    """

    def __init__(
        self,
        device: DeviceId,
        *,
        random_bytes: Callable[[int], bytes],
        owner: AuthorId | None = None,
        on_found: Callable[[FoundInstance], None],
        on_lost: Callable[[str, bool], None] = lambda instance, is_silent: None,
    ) -> None:
        self._device = device
        self._owner = owner
        self._random_bytes = random_bytes
        self._on_found = on_found
        self._on_lost = on_lost
        self._instance_name = ""
        self._started_at = 0.0
        self._state = Announcement.OFF
        self._is_loopback_only = False
        self.external_ipv4: list[str] = []
        self.is_offline = False
        self.start_error = ""
        """Why mDNS did not start for some IP family, if it did not."""
        self._links_without_port: list[_Link] = []
        self._denied_hosts: tuple[str, ...] = ()
        self._port = 0
        self.subnets: list[Subnet] = []
        self._subnets_by_adapter: dict[str, list[Subnet]] = {}
        self._own_names: deque[str] = deque(maxlen=_MAX_OWN_NAMES)
        self._transports: list[MdnsTransport] = []
        self._unanswered_counts: dict[str, int] = {}
        self._instances: FIFOCache[str, FoundInstance] = FIFOCache(MAX_INSTANCES)
        self._exit_stack = AsyncExitStack()
        self._tasks = Tasks()
        self._resolve_slots = asyncio.Semaphore(_MAX_CONCURRENT_RESOLVES)

    @property
    def announcement_state(self) -> Announcement:
        """Whether our own announcement came back to us over the network."""
        if self._state is Announcement.WAITING:
            waited_seconds = asyncio.get_running_loop().time() - self._started_at
            return Announcement.NOT_SEEN if waited_seconds > ECHO_TIMEOUT_SECONDS else Announcement.WAITING
        return self._state

    def probe_denial(self) -> bool:
        """Send an empty multicast query on each network, and return whether the system denied them all.

        This is needed because zeroconf does not report its errors.
        """
        self._denied_hosts = tuple(filter(_is_multicast_denied, self.external_ipv4))
        return bool(self._denied_hosts) and len(self._denied_hosts) == len(self.external_ipv4)

    def find_denied_hosts(self) -> tuple[str, ...]:
        """List this machine's addresses from which the operating system lets pkn send nothing.

        If mDNS is off, a probe is sent only once `probe_denial` has found a denial after a failed dial.
        """
        if self._instance_name or self._denied_hosts:
            self.probe_denial()
        return self._denied_hosts

    def find_clone(self) -> str:
        """Return the address at which a copy of this home announces itself, or "" if none does."""
        clone = next(filter(self._is_clone, self._instances.values()), None)
        return "" if clone is None else clone.addresses[0]

    def instances_of(self, key_hash: bytes) -> list[FoundInstance]:
        """List the announced computers of the person whom an invitation names by this hash."""
        return [
            instance
            for name, instance in self._instances.items()
            if instance.blinded_owner == blinded_id(key_hash, name.partition(".")[0]).hex().encode()
        ]

    def _is_clone(self, instance: FoundInstance) -> bool:
        """Tell whether an instance has this device's key, but runs at another address or port."""
        if blinded_id(self._device, instance.instance.partition(".")[0]) != instance.blinded_id:
            return False
        return instance.port != self._port or not all(map(is_own_address, instance.addresses))

    def send_query(self, settled_instances: Collection[str | None] = ()) -> None:
        """Send an mDNS query that all instances but `settled_instances` should answer.

        This daemon answers its own query too, by multicast. That matters if a connection works only from the
        peer's side: the answer tells the peer that the user is waiting.
        """
        # zeroconf drops a packet that equals a recent one, even of another sender. So each question gets
        # an id, which its unicast reply repeats (RFC 6762, 6.7).
        query_id = int.from_bytes(self._random_bytes(2))
        self._unanswered_counts = {
            name: self._unanswered_counts.get(name, 0) + 1
            for name in self._instances
            if name not in settled_instances
        }
        for name, count in self._unanswered_counts.items():
            if count > _MAX_UNANSWERED_QUERIES:
                self.on_removed(name, is_silent=True)
        known_instances = [name for name in self._instances if name in settled_instances]
        for transport in self._transports:
            transport.send_query(query_id, known_instances)

    async def read_interfaces(self, host: str | None) -> list[str]:
        """Return this machine's addresses that the listening address `host` covers.

        Also remember whether they include a network, for the alerts. This method sends no packets.
        """
        is_wildcard = host in _WILDCARD_HOSTS
        addresses = await asyncio.to_thread(discovery_addresses) if is_wildcard or host is None else [host]
        self._is_loopback_only = all(map(is_loopback, addresses))
        self._subnets_by_adapter = await asyncio.to_thread(subnets_by_adapter)
        self.subnets = [subnet for subnets in self._subnets_by_adapter.values() for subnet in subnets]
        self.is_offline = is_wildcard and not await asyncio.to_thread(has_network)
        self.external_ipv4 = [
            address for address in addresses if ":" not in address and not is_loopback(address)
        ]
        return addresses

    async def start(self, host: str | None, port: int, *, announces: bool = True) -> None:
        """Announce this daemon and look for others. On a network without multicast, only log the failure."""
        self._instance_name = self._random_bytes(_INSTANCE_NAME_BYTES).hex()
        self._own_names.append(f"{self._instance_name}.{SERVICE_TYPE}")
        log.event("mdns.starting", LogLevel.DEBUG, instance=self._instance_name, announces=announces)
        self._port = port
        self._state = Announcement.WAITING if announces else Announcement.OFF
        self._started_at = asyncio.get_running_loop().time()
        addresses = await self.read_interfaces(host)
        ipv6_addresses = (
            [] if self._is_loopback_only or host not in _WILDCARD_HOSTS else interface_ipv6_addresses()
        )
        announced_addresses = list(dict.fromkeys((*addresses, *ipv6_addresses))) if announces else []
        links = self._list_links(addresses, announced_addresses)
        has_started = await asyncio.gather(*map(self._start_link, links))
        if announces and not any(has_started):
            self._state = Announcement.NOT_SEEN

    def _list_links(self, addresses: list[str], announced_addresses: list[str]) -> list[_Link]:
        """Group the addresses by adapter, so that no network learns those of another."""
        adapter_of = {
            str(subnet.ip): name for name, subnets in self._subnets_by_adapter.items() for subnet in subnets
        }
        # A socket for both families does not work on every system.
        groups: dict[tuple[str, bool], list[str]] = {}
        for address in addresses:
            groups.setdefault((adapter_of.get(address, ""), is_ipv6(address)), []).append(address)
        return [
            _Link(
                interfaces,
                [address for address in announced_addresses if adapter_of.get(address, "") == adapter],
                self._subnets_by_adapter.get(adapter),
            )
            for (adapter, _), interfaces in groups.items()
        ]

    async def _start_link(self, link: _Link) -> bool:
        """Browse on a link, and announce its addresses, if any. Return whether that succeeded."""
        interfaces, announced_addresses, askers = link
        try:
            # The library would leave its sockets open.
            if not all(map(is_own_address, interfaces)):
                raise OSError("there is no network")
            with loading_libraries():
                module = await asyncio.to_thread(import_module, "pknd.network.peers.mdns_transport")
            transport: MdnsTransport = module.MdnsTransport(SERVICE_TYPE, self)
            async with AsyncExitStack() as opening:
                opening.push_async_callback(transport.close)
                await transport.open(interfaces, askers)
                self._exit_stack.push_async_exit(opening.pop_all())
            self._transports.append(transport)
            self.send_query()
            if announced_addresses:
                addresses = [_pack_address(address) for address in announced_addresses]
                properties = {"v": "1", "id": blinded_id(self._device, self._instance_name).hex()}
                if self._owner is not None:
                    properties["by"] = blinded_id(hash_key(self._owner), self._instance_name).hex()
                await transport.announce(self._instance_name, addresses, self._port, properties)
        except (OSError, LibraryError) as error:
            self.start_error = str(error) or type(error).__name__
            log.event("mdns.failed", LogLevel.WARNING, error=self.start_error)
            if isinstance(error, OSError) and error.errno in _PORT_TAKEN_ERRORS:
                self._links_without_port.append(link)
            return False
        return True

    @property
    def is_port_taken(self) -> bool:
        return bool(self._links_without_port)

    async def retry_taken_port(self) -> None:
        """Start the links whose port was taken, if it is free by now."""
        links = self._links_without_port
        for link in links:
            if not await asyncio.to_thread(_is_port_free, ipv6=is_ipv6(link.interfaces[0])):
                return
        self._links_without_port = []
        self.start_error = ""
        for link in links:
            if await self._start_link(link) and self._state is Announcement.NOT_SEEN:
                self._state = Announcement.WAITING
                self._started_at = asyncio.get_running_loop().time()

    async def stop(self) -> None:
        """Withdraw this daemon's announcement with an mDNS goodbye, and stop listening."""
        self._state = Announcement.OFF
        self.start_error = ""
        self._links_without_port = []
        self._transports.clear()
        await self._tasks.stop()
        try:
            async with asyncio.timeout(_STOP_TIMEOUT_SECONDS):
                await self._exit_stack.aclose()
        except OSError as error:
            # The network may be gone already; then nobody would hear the goodbye.
            log.event("mdns.no_goodbye", LogLevel.DEBUG, error=str(error) or "too slow")
        for name in list(self._instances):
            self.on_removed(name)

    async def restart(self, host: str | None, port: int, *, announces: bool = True) -> None:
        """Announce again under a new name, after waking or after the interfaces have changed."""
        await self.stop()
        await self.start(host, port, announces=announces)

    def on_announced(self, name: str, resolve: Resolver) -> None:
        self._unanswered_counts.pop(name, None)
        if instance := self._instances.get(name):
            self._on_found(instance)
        elif name.endswith(SERVICE_TYPE):
            self._begin_resolving(name, resolve)

    def on_changed(self, name: str, resolve: Resolver, *, is_new: bool) -> None:
        if name == f"{self._instance_name}.{SERVICE_TYPE}":
            self._state = Announcement.SEEN
        elif not is_new:
            self._begin_resolving(name, resolve)

    def on_removed(self, name: str, *, is_silent: bool = False) -> None:
        # A goodbye also ends the listing of an instance that had fallen silent.
        if self._instances.pop(name, None) is not None or not is_silent:
            self._on_lost(name, is_silent)

    def _begin_resolving(self, name: str, resolve: Resolver) -> None:
        is_running = bool(self._transports)
        if is_running and name not in self._own_names and len(self._tasks) < _MAX_PENDING_RESOLVES:
            self._tasks.begin(self._resolve(name, resolve))

    async def _resolve(self, name: str, resolve: Resolver) -> None:
        async with self._resolve_slots:
            info = await resolve()
        if info is None:
            return
        instance = read_announcement(name, info, loopback_only=self._is_loopback_only, subnets=self.subnets)
        if instance is None:
            log.event("mdns.not_understood", LogLevel.DEBUG, instance=name)
        elif self._instances.get(name) != instance:
            self._instances[name] = instance
            self._on_found(instance)


def read_announcement(
    name: str, info: ServiceInfo, *, loopback_only: bool, subnets: Sequence[Subnet] = ()
) -> FoundInstance | None:
    """Parse an instance's announcement.

    Return None if the instance is not a pkn of a known version, or has no address that this machine can dial.
    `loopback_only` means that this daemon listens on loopback alone.
    """
    properties = info.properties
    if properties.get(b"v") != b"1" or info.port is None or not 0 < info.port < 65_536:
        return None
    id_hex = properties.get(b"id") or b""
    if len(id_hex) != 2 * BLINDED_ID_BYTES or not id_hex.isalnum():
        return None
    try:
        blinded = bytes.fromhex(id_hex.decode("ascii"))
    except ValueError:
        return None
    usable = [
        address
        for address in info.parsed_scoped_addresses()
        if _is_diallable(address, loopback_only=loopback_only)
    ]
    # Containers' bridges lie in other subnets, or have the same address on both machines.
    non_own_addresses = [
        address for address in usable if all(address != str(subnet.ip) for subnet in subnets)
    ]
    usable = usable if all(map(is_ipv6, non_own_addresses)) else non_own_addresses

    def rank(address: str) -> tuple[bool, bool, bool, str]:
        is_in_own_subnet = any(ipaddress.ip_address(address) in subnet.network for subnet in subnets)
        # All links share the link-local subnet, so such an address may lie on another cable.
        return not is_in_own_subnet, address.startswith(LINK_LOCAL_PREFIX), is_ipv6(address), address

    usable.sort(key=rank)
    owner = properties.get(b"by") or b""
    return FoundInstance(name, tuple(usable[:_MAX_ADDRESSES]), info.port, blinded, owner) if usable else None


def _is_diallable(address: str, *, loopback_only: bool) -> bool:
    """Tell whether an announced address may be dialled.

    An announcement must not make the daemon dial its own machine or a multicast group.
    """
    try:
        parsed = ipaddress.ip_address(address)
    except ValueError:
        return False
    return parsed.is_loopback == loopback_only and not (parsed.is_multicast or parsed.is_unspecified)


def _is_port_free(*, ipv6: bool) -> bool:
    """Tell whether the port of mDNS can be shared. A full start would fill the log at each try."""
    with socket.socket(socket.AF_INET6 if ipv6 else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        for option in ("SO_REUSEADDR", "SO_REUSEPORT"):
            if hasattr(socket, option):
                probe.setsockopt(socket.SOL_SOCKET, getattr(socket, option), 1)
        try:
            probe.bind(("", _MULTICAST_GROUP[1]))
        except OSError:
            return False
    return True


def _is_multicast_denied(address: str) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.setblocking(False)
        try:
            probe.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(address))
            probe.sendto(_EMPTY_DNS_QUERY, _MULTICAST_GROUP)
        except OSError as error:
            # macOS says that there is no route.
            return isinstance(error, PermissionError) or error.errno == errno.EHOSTUNREACH
    return False


def _pack_address(address: str) -> bytes:
    return socket.inet_pton(socket.AF_INET6 if ":" in address else socket.AF_INET, address)
