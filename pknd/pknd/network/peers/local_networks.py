"""The local networks that this machine is in, and how each is told from others with the same addresses."""

import asyncio
import socket
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from hashlib import blake2b
from ipaddress import ip_address, ip_network

from pkn_protocol.control.status import LogLevel
from pkn_protocol.reach.addresses import is_public
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.base import log
from pknd.network.peers.interfaces import Subnet, is_self_assigned, lies_in, subnets_by_adapter, tunnel_names

_DISCARD_PORT = 9
_COMMON_IPV6 = ip_network("fd00::/48")
"""The prefix that many routers hand out in place of a random one."""
_DISTANT_IPV6 = "3fff::1"
"""An address that is reserved for examples, so that only a default route leads there."""
_ROUTER_WAITS_SECONDS = (0.05, 0.2, 0.5)
"""The pauses in which a router may answer the system's request for its hardware address."""


@value_class
class LocalNetwork:
    """A network on one adapter. The first of the `subnets` names it, and any others are its IPv6."""

    subnets: tuple[Subnet, ...]
    has_link: bool
    router: str = ""
    router_hardware: str = ""
    is_routed: bool = False
    """Whether it has a router. One of IPv6 has no `router`, since the prefix marks its network."""
    is_tunnel: bool = False

    @property
    def range(self) -> str:
        return str(self.subnets[0].network)

    @property
    def id(self) -> str:
        """A hash of the range and the router's hardware. Without a router, the own address must be the same.

        A prefix of IPv6 needs neither, since other networks do not repeat it.
        """
        own = self.subnets[0]
        mark = self.router_hardware if self.router or own.version == 6 else own.ip
        return blake2b(f"{self.range} {mark}".encode(), digest_size=6).hexdigest()

    @property
    def is_recognisable(self) -> bool:
        if self.router:
            return bool(self.router_hardware)
        return not is_common_prefix(self.range)

    @property
    def is_public(self) -> bool:
        return is_public(str(self.subnets[0].ip))

    def has_member(self, host: str) -> bool:
        """Tell whether a host is in this network. The router is not, since it may pass on the internet."""
        return host != self.router and lies_in(host, self.subnets)


def is_common_prefix(addresses: str) -> bool:
    return ip_network(addresses).network_address in _COMMON_IPV6


async def read_networks(
    listen_host: str | None, *, asks_public: bool, waits: bool = True
) -> list[LocalNetwork]:
    """List the networks that a listening address covers. In doubt there are none.

    An unknown router is addressed, a public one only with `asks_public`. `waits` gives it time to answer.
    """
    own_address = ip_address(listen_host or 0)
    if own_address.is_loopback:
        return []
    try:
        networks = await asyncio.to_thread(_list_networks)
        for seconds in _ROUTER_WAITS_SECONDS:
            if not (_address_unknown_routers(networks, asks_public) and waits):
                break
            await asyncio.sleep(seconds)
            networks = await asyncio.to_thread(_list_networks)
    except OSError as error:
        log.event("network.unknown", LogLevel.WARNING, error=str(error))
        return []
    return [
        network
        for network in networks
        if own_address.is_unspecified or lies_in(str(own_address), network.subnets)
    ]


def _list_networks() -> list[LocalNetwork]:
    routers = system.routers()
    tunnels = tunnel_names()
    routed_ipv6 = _routed_ipv6_address()
    return [
        replace(
            network,
            is_routed=bool(network.router) or lies_in(routed_ipv6, network.subnets[:1]),
            is_tunnel=adapter in tunnels or system.is_tunnel(adapter),
        )
        for adapter, subnets in subnets_by_adapter().items()
        for network in _networks_of(subnets, routers, has_link=system.has_carrier(adapter))
    ]


def _routed_ipv6_address() -> str:
    """Return the own address that the default route of IPv6 uses, if there is one. Nothing is sent."""
    with suppress(OSError), socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
        probe.connect((_DISTANT_IPV6, _DISCARD_PORT))
        return str(probe.getsockname()[0])
    return ""


def _networks_of(
    subnets: list[Subnet], routers: Mapping[str, str], *, has_link: bool
) -> Iterator[LocalNetwork]:
    subnets = [subnet for subnet in subnets if not subnet.ip.is_loopback]
    ipv6 = [subnet for subnet in subnets if subnet.version == 6]
    assigned = [subnet for subnet in subnets if subnet.version == 4 and not is_self_assigned(str(subnet.ip))]
    for subnet in assigned or subnets:
        router = next((router for router in routers if lies_in(router, [subnet])), "")
        yield LocalNetwork(
            (subnet, *ipv6) if assigned else (subnet,), has_link, router, routers.get(router, "")
        )


def _address_unknown_routers(networks: list[LocalNetwork], asks_public: bool) -> bool:
    """Send an empty datagram to each router whose hardware address the system has yet to ask for."""
    unknown = [
        network.router
        for network in networks
        if network.has_link and network.router and not network.router_hardware
        if asks_public or not network.is_public
    ]
    for router in unknown:
        # A router that cannot be addressed stays unknown.
        with suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as probe:
            probe.setblocking(False)
            probe.sendto(b"", (router, _DISCARD_PORT))
    return bool(unknown)
