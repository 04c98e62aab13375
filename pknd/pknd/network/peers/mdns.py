"""Finding peers on the local network by DNS-SD over mDNS (RFC 6762, 6763; SPEC, Discovery)."""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import socket
from collections import deque
from collections.abc import Callable, Collection, Sequence
from contextlib import AsyncExitStack
from hashlib import blake2b

import ifaddr
from cachetools import FIFOCache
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

from pkn_protocol.control.people import Announcement
from pkn_protocol.control.status import Alert, LogLevel
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.reach.addresses import is_ipv6, is_loopback
from pkn_protocol.records.ids import DeviceId
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.network.peers.dial_outcome import ALLOW_NETWORK

SERVICE = "_pkn._tcp.local."
BLINDED_BYTES = 8
_NAME_BYTES = 8
_PERSON = b"pkn mdns id    1"
MAX_INSTANCES = 1024
"""Instances remembered: a flood of names costs no more than this."""
_RESOLVE_MS = 3000
_MAX_CONCURRENT_RESOLVES = 16
_MAX_PENDING_RESOLVES = 256
"""Instances that wait to be resolved; a flood beyond that is passed over."""
_MAX_ADDRESSES = 8
_MAX_ANNOUNCED_IPV6 = 2
OWN_SECONDS = 5.0
"""An announcement that has not come back after so long does not: it is sent three times within a second."""
_STOP_SECONDS = 1.0
_EVERYWHERE = (None, "0.0.0.0", "::")  # noqa: S104 - compared, not bound
_LINK_LOCAL = "169.254."
_STAND_INS = (_LINK_LOCAL, "192.0.0.")
"""A system gives itself these where the network has no IPv4 (RFC 3927, RFC 7335)."""
_GROUP, _NO_QUESTION = ("224.0.0.251", 5353), bytes(12)
_PTR, _IN, _PTR_SECONDS = 12, 1, 4500
_MAX_UNANSWERED_QUERIES = 2
"""An instance has left once it ignores so many questions (RFC 6762, 10.5)."""
_OWN_NAMES = 16
"""Earlier instances of this run, which a router's cache may repeat."""

Subnet = ipaddress.IPv4Interface | ipaddress.IPv6Interface


@value_class
class FoundInstance:
    """An instance on the local network: where it listens, and the blinded id by which those who know its
    device recognise it."""

    instance: str
    addresses: tuple[str, ...]
    port: int
    blinded: bytes


def blinded_id(device: DeviceId, instance: str) -> bytes:
    """The id of a device under one instance name: only who knows the device key recognises it."""
    return blake2b(device + instance.encode(), digest_size=BLINDED_BYTES, person=_PERSON).digest()


class LocalDiscovery(RecordUpdateListener):
    """Announces this daemon and looks for others, on the interfaces that it listens on.

    `found` is called on the event loop for each announcement of another instance, and `gone` for each
    instance that says goodbye or stays silent.
    """

    def __init__(
        self,
        device: DeviceId,
        *,
        random_bytes: Callable[[int], bytes],
        found: Callable[[FoundInstance], None],
        gone: Callable[[str], None] = lambda instance: None,
    ) -> None:
        self._device = device
        self._random_bytes = random_bytes
        self._found = found
        self._gone = gone
        self._instance = ""
        self._since = 0.0
        self._state = Announcement.OFF
        self._loopback = False
        self._outer: list[str] = []
        self._is_offline = False
        self._was_denied = False
        self._port = 0
        self._subnets: list[Subnet] = []
        self._own_names: deque[str] = deque(maxlen=_OWN_NAMES)
        self._askers: list[Zeroconf] = []
        self._unanswered: dict[str, int] = {}
        self._known: FIFOCache[str, FoundInstance] = FIFOCache(MAX_INSTANCES)
        self._open = AsyncExitStack()
        self._tasks = Tasks()
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT_RESOLVES)

    @property
    def announcement(self) -> Announcement:
        """Whether our own announcement came back to us over the network."""
        if self._state is Announcement.WAITING:
            waited = asyncio.get_running_loop().time() - self._since
            return Announcement.NOT_SEEN if waited > OWN_SECONDS else Announcement.WAITING
        return self._state

    @property
    def instance(self) -> str:
        """The name under which this daemon announces itself now."""
        return self._instance

    @property
    def known(self) -> tuple[FoundInstance, ...]:
        return tuple(self._known.values())

    def probe_denial(self) -> bool:
        """Try to send as an announcement does. zeroconf keeps its errors to itself."""
        self._was_denied = bool(self._outer) and all(map(_is_denied, self._outer))
        return self._was_denied

    def is_denied(self) -> bool:
        """Tell whether the system denies the local network. Without mDNS, only a failed dial asks first."""
        return bool(self._instance or self._was_denied) and self.probe_denial()

    def alerts(self) -> list[Alert]:
        if self._is_offline:
            return [Alert("no-network", "this computer is in no network", hint="connect it to meet others")]
        if self.is_denied():
            return [Alert("local-network", "this system denies pkn the local network", ALLOW_NETWORK)]
        if twin := next(filter(self._is_twin, self._known.values()), None):
            text = f"a copy of this computer's pkn runs at {twin.addresses[0]}, so their notes drift apart"
            cure = Notice("stop one of them; the copy needs a key of its own", NextStep(Step.JOIN_DEVICE))
            return [Alert("copied-home", text, cure)]
        return []

    def _is_twin(self, found: FoundInstance) -> bool:
        if blinded_id(self._device, found.instance.partition(".")[0]) != found.blinded:
            return False
        return found.port != self._port or not all(map(_is_own, found.addresses))

    def ask(self, settled: Collection[str | None] = ()) -> None:
        """Ask who is here, except the `settled` instances.

        This daemon answers too, by multicast. So a peer that alone can dial hears that the user waits.
        """
        # zeroconf drops a packet that equals a recent one, even of another sender. So each question gets
        # an id, which its unicast reply repeats (RFC 6762, 6.7).
        question = DNSOutgoing(0, multicast=False, id_=int.from_bytes(self._random_bytes(2)))
        question.add_question(DNSQuestion(SERVICE, _PTR, _IN))
        self._unanswered = {
            name: self._unanswered.get(name, 0) + 1 for name in self._known if name not in settled
        }
        for name in list(self._known):
            if name in settled:
                question.add_answer_at_time(DNSPointer(SERVICE, _PTR, _IN, _PTR_SECONDS, name), 0)
            elif self._unanswered[name] > _MAX_UNANSWERED_QUERIES:
                self._forget(name)
        for asker in self._askers:
            asker.async_send(question)

    async def read_interfaces(self, host: str | None) -> list[str]:
        """Return the addresses that `host` stands for, and note them for the alerts. It sends nothing."""
        everywhere = host in _EVERYWHERE
        addresses = await asyncio.to_thread(discovery_addresses) if everywhere or host is None else [host]
        self._loopback = all(map(is_loopback, addresses))
        self._is_offline = everywhere and self._loopback
        self._outer = [address for address in addresses if ":" not in address and not is_loopback(address)]
        return addresses

    async def start(self, host: str | None, port: int, *, announces: bool = True) -> None:
        """Announce and browse; a network without multicast is logged, not fatal."""
        self._instance = self._random_bytes(_NAME_BYTES).hex()
        self._own_names.append(f"{self._instance}.{SERVICE}")
        self._port, self._subnets = port, _own_subnets()
        self._state = Announcement.WAITING if announces else Announcement.OFF
        self._since = asyncio.get_running_loop().time()
        addresses = await self.read_interfaces(host)
        further = [] if self._loopback or host not in _EVERYWHERE else interface_addresses_6()
        told = list(dict.fromkeys((*addresses, *further))) if announces else []
        # A socket for both families does not work on every system.
        families = ([one for one in addresses if is_ipv6(one) == wanted] for wanted in (False, True))
        begun = await asyncio.gather(*(self._begin(family, told, port) for family in families if family))
        if announces and not any(begun):
            self._state = Announcement.NOT_SEEN

    async def _begin(self, interfaces: list[str], told: list[str], port: int) -> bool:
        """Browse on the interfaces of one family, and announce the `told` addresses, if any."""
        try:
            # The library would leave its sockets open.
            if not all(map(_is_own, interfaces)):
                raise OSError("there is no network")
            zeroconf = AsyncZeroconf(interfaces=interfaces, ip_version=_version(interfaces))
            self._open.push_async_callback(zeroconf.async_close)
            browser = AsyncServiceBrowser(zeroconf.zeroconf, SERVICE, handlers=[self._on_change])
            self._open.push_async_callback(browser.async_cancel)
            # A question from another port than 5353 gets a unicast reply, which Windows' firewall admits.
            asker = AsyncZeroconf(interfaces=interfaces, ip_version=_version(interfaces), unicast=True)
            self._open.push_async_callback(asker.async_close)
            for engine in (zeroconf.zeroconf, asker.zeroconf):
                engine.async_add_listener(self, None)
                await engine.async_wait_for_start()
            self._askers.append(asker.zeroconf)
            self.ask()
            if told:
                service = AsyncServiceInfo(
                    SERVICE,
                    f"{self._instance}.{SERVICE}",
                    port=port,
                    addresses=[_packed(address) for address in told],
                    server=f"{self._instance}.local.",
                    properties={"v": "1", "id": blinded_id(self._device, self._instance).hex()},
                )
                # Registered without waiting for probes: the name is random, nobody else has it.
                await (await zeroconf.async_register_service(service, cooperating_responders=True))
        except (OSError, RuntimeError, ValueError, ZeroconfError) as error:
            log.event("mdns.failed", LogLevel.WARNING, error=str(error) or type(error).__name__)
            return False
        return True

    async def stop(self) -> None:
        """Say goodbye and listen no more."""
        self._state = Announcement.OFF
        self._askers.clear()
        await self._tasks.stop()
        try:
            async with asyncio.timeout(_STOP_SECONDS):
                await self._open.aclose()
        except (OSError, TimeoutError, ZeroconfError) as error:
            # The network may be gone already; then nobody would hear the goodbye.
            log.event("mdns.no_goodbye", LogLevel.DEBUG, error=str(error) or "too slow")
        for name in list(self._known):
            self._forget(name)

    async def restart(self, host: str | None, port: int, *, announces: bool = True) -> None:
        """Announce anew, under a new name: after waking, or with other interfaces."""
        await self.stop()
        await self.start(host, port, announces=announces)

    def _on_change(
        self, zeroconf: Zeroconf, service_type: str, name: str, state_change: ServiceStateChange
    ) -> None:
        if name == f"{self._instance}.{SERVICE}":
            if state_change is not ServiceStateChange.Removed:
                self._state = Announcement.SEEN
            return
        if state_change is ServiceStateChange.Removed:
            self._forget(name)
        elif state_change is ServiceStateChange.Updated:
            self._begin_resolving(zeroconf, name)

    def async_update_records(self, zc: Zeroconf, now: float, records: list[RecordUpdate]) -> None:
        """Hear every announcement. The browser tells only of changes."""
        for record in (update.new for update in records):
            if isinstance(record, DNSPointer) and record.name == SERVICE and not record.is_expired(now):
                self._unanswered.pop(record.alias, None)
                if found := self._known.get(record.alias):
                    self._found(found)
                elif record.alias.endswith(SERVICE):
                    self._begin_resolving(zc, record.alias)

    def _forget(self, name: str) -> None:
        if self._known.pop(name, None) is not None:
            self._gone(name)

    def _begin_resolving(self, zeroconf: Zeroconf, name: str) -> None:
        is_running = bool(self._askers)
        if is_running and name not in self._own_names and len(self._tasks) < _MAX_PENDING_RESOLVES:
            self._tasks.begin(self._resolve(zeroconf, name))

    async def _resolve(self, zeroconf: Zeroconf, name: str) -> None:
        async with self._slots:
            info = AsyncServiceInfo(SERVICE, name)
            if not await info.async_request(zeroconf, _RESOLVE_MS):
                return
        found = read_announcement(name, info, loopback=self._loopback, subnets=self._subnets)
        if found is None:
            log.event("mdns.not_understood", LogLevel.DEBUG, instance=name)
        elif self._known.get(name) != found:
            self._known[name] = found
            self._found(found)


def interface_addresses(*, both_families: bool = False) -> list[str]:
    """List where others may reach this machine: by IPv4, and by IPv6 on adapters without IPv4."""
    adapters = []
    for adapter in ifaddr.get_adapters():
        # Windows also lists the fixed address of an unplugged adapter. Plugging it in is then a change.
        own = [ip.ip for ip in adapter.ips if isinstance(ip.ip, str) and _is_own(ip.ip)]
        if both_families or all(address.startswith(_STAND_INS) for address in own):
            own += list(filter(_is_own, _addresses_6(adapter)))[:1]
        adapters.append(own)
    return reachable(*adapters)


def discovery_addresses() -> list[str]:
    """List the addresses for mDNS. An adapter with both families uses both (RFC 6762, 20)."""
    return interface_addresses(both_families=True)


def has_network() -> bool:
    """Whether this machine has an address beyond itself."""
    return not all(map(is_loopback, interface_addresses()))


def reachable(*adapters: Sequence[str]) -> list[str]:
    """Choose the addresses to tell others from those of each adapter; loopback if there is nothing else.

    A link-local address counts unless its own adapter has another of IPv4 (RFC 3927, 3). So neither
    Wi-Fi nor the bridge of containers hides a direct cable.
    """
    chosen = []
    loopback = []
    for addresses in adapters:
        loopback += [address for address in addresses if address.startswith("127.")]
        outer = [address for address in addresses if not address.startswith("127.")]
        assigned = [address for address in outer if not address.startswith(_LINK_LOCAL)]
        chosen += outer if all(map(is_ipv6, assigned)) else assigned
    return sorted(chosen, key=lambda address: (address.startswith(_LINK_LOCAL), is_ipv6(address))) or loopback


def interface_addresses_6() -> list[str]:
    """Some IPv6 addresses at which others may reach this machine: neither loopback nor of one link alone, and
    few enough to leave room for those of IPv4."""
    return [one for adapter in ifaddr.get_adapters() for one in _addresses_6(adapter)][:_MAX_ANNOUNCED_IPV6]


def _own_subnets() -> list[Subnet]:
    subnets: list[Subnet] = []
    for adapter in ifaddr.get_adapters():
        for ip in adapter.ips:
            if isinstance(ip.ip, str):
                subnets.append(ipaddress.IPv4Interface((ip.ip, ip.network_prefix)))
            elif ip.ip[0] in _addresses_6(adapter):
                subnets.append(ipaddress.IPv6Interface((ip.ip[0], ip.network_prefix)))
    return subnets


def _addresses_6(adapter: ifaddr.Adapter) -> list[str]:
    found = (ip.ip[0] for ip in adapter.ips if isinstance(ip.ip, tuple))
    return [address for address in found if not (address.startswith("fe80:") or is_loopback(address))]


def read_announcement(
    name: str, info: ServiceInfo, *, loopback: bool, subnets: Sequence[Subnet] = ()
) -> FoundInstance | None:
    """What an instance says of itself; None where that is no pkn of a known kind, or no address that can be
    dialled from here. `loopback`: this daemon listens on loopback alone."""
    properties = info.properties
    if properties.get(b"v") != b"1" or info.port is None or not 0 < info.port < 65_536:
        return None
    text = properties.get(b"id") or b""
    if len(text) != 2 * BLINDED_BYTES or not text.isalnum():
        return None
    try:
        blinded = bytes.fromhex(text.decode("ascii"))
    except ValueError:
        return None
    usable = [a for a in info.parsed_scoped_addresses(IPVersion.All) if _is_dialled(a, loopback=loopback)]
    # Containers' bridges lie in other subnets, or have the same address on both machines.
    foreign = [a for a in usable if all(a != str(own.ip) for own in subnets)]
    usable = usable if all(map(is_ipv6, foreign)) else foreign

    def rank(address: str) -> tuple[bool, bool, bool, str]:
        is_near = any(ipaddress.ip_address(address) in own.network for own in subnets)
        # All links share the link-local subnet, so such an address may lie on another cable.
        return not is_near, address.startswith(_LINK_LOCAL), is_ipv6(address), address

    usable.sort(key=rank)
    return FoundInstance(name, tuple(usable[:_MAX_ADDRESSES]), info.port, blinded) if usable else None


def _is_dialled(address: str, *, loopback: bool) -> bool:
    """Nobody sends us to ourselves, or to everybody."""
    try:
        parsed = ipaddress.ip_address(address)
    except ValueError:
        return False
    return parsed.is_loopback == loopback and not (parsed.is_multicast or parsed.is_unspecified)


def _version(addresses: list[str]) -> IPVersion:
    return IPVersion.V6Only if all(":" in address for address in addresses) else IPVersion.V4Only


def _is_denied(address: str) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.setblocking(False)
        try:
            probe.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(address))
            probe.sendto(_NO_QUESTION, _GROUP)
        except OSError as error:
            # macOS says that there is no route.
            return isinstance(error, PermissionError) or error.errno == errno.EHOSTUNREACH
    return False


def _is_own(address: str) -> bool:
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.bind((address, 0))
    except OSError:
        return False
    return True


def _packed(address: str) -> bytes:
    return socket.inet_pton(socket.AF_INET6 if ":" in address else socket.AF_INET, address)
