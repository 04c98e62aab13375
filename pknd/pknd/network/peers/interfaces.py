"""The addresses of this machine's network adapters."""

import ipaddress
import socket
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.reach.addresses import is_ipv6, is_loopback
from pkn_system import system
from pknd.base.libraries.registry import LibraryError, loading_libraries

if TYPE_CHECKING:
    import ifaddr

_MAX_ANNOUNCED_IPV6 = 2
LINK_LOCAL_PREFIX = "169.254."
_SELF_ASSIGNED_PREFIXES = (LINK_LOCAL_PREFIX, "192.0.0.")
"""Prefixes of the addresses that a system gives itself where the network has no IPv4 (RFC 3927, 7335)."""
_TUNNEL = lazy_pattern(
    r"(?i)^(?:u?tun|tap|ppp|wg|ipsec|zt|gpd|cscotun)|vpn|tunnel|wintun|\btap-|wireguard|tailscale"
    r"|zerotier|nordlynx|anyconnect|pangp|fortinet"
)

Subnet = ipaddress.IPv4Interface | ipaddress.IPv6Interface


def list_adapters() -> list[ifaddr.Adapter]:
    """List the network adapters. The list is empty if their library does not load, which has an alert."""
    with suppress(LibraryError), loading_libraries():
        import ifaddr

        return list(ifaddr.get_adapters())
    return []


def interface_addresses(*, both_families: bool = False) -> list[str]:
    """List the addresses at which others may reach this machine.

    These are its IPv4 addresses, and an IPv6 address for each adapter without IPv4. With `both_families`, the
    adapters that have IPv4 add an IPv6 address too.
    """
    return _addresses_of(list_adapters(), both_families=both_families)


def _addresses_of(adapters: Sequence[ifaddr.Adapter], *, both_families: bool = False) -> list[str]:
    by_adapter = []
    for adapter in adapters:
        # Windows also lists the fixed address of an unplugged adapter. Plugging it in is then a change.
        own_addresses = [ip.ip for ip in adapter.ips if isinstance(ip.ip, str) and is_own_address(ip.ip)]
        if both_families or all(map(is_self_assigned, own_addresses)):
            own_addresses += list(filter(is_own_address, _ipv6_addresses(adapter)))[:1]
        by_adapter.append(own_addresses)
    return choose_reachable(*by_adapter)


def discovery_addresses() -> list[str]:
    """List the addresses for mDNS. An adapter that has both IPv4 and IPv6 uses both (RFC 6762, 20)."""
    return interface_addresses(both_families=True)


def describe_links() -> list[str]:
    """List the addresses for mDNS, and the adapters that have kept an address but lost their cable."""
    with_address = [adapter.name for adapter in list_adapters()]
    return [*discovery_addresses(), *(name for name in with_address if not system.has_carrier(name))]


def has_network() -> bool:
    """Tell whether this machine has a link and an address other than loopback. Assume so if none is known."""
    adapters = list_adapters()
    linked = [adapter for adapter in adapters if system.has_carrier(adapter.name)]
    return not all(map(is_loopback, _addresses_of(linked))) or not adapters


def choose_reachable(*adapters: Sequence[str]) -> list[str]:
    """Choose the addresses to announce, given one list of addresses for each network adapter.

    Loopback addresses are chosen only if there are no others.

    A link-local address is left out only if the same adapter has another IPv4 address (RFC 3927, 3). So a
    direct cable between two computers is still announced beside Wi-Fi or a container bridge.
    """
    chosen = []
    loopback_addresses = []
    for addresses in adapters:
        loopback_addresses += [address for address in addresses if address.startswith("127.")]
        external = [address for address in addresses if not address.startswith("127.")]
        assigned = [address for address in external if not address.startswith(LINK_LOCAL_PREFIX)]
        chosen += external if all(map(is_ipv6, assigned)) else assigned
    return (
        sorted(chosen, key=lambda address: (address.startswith(LINK_LOCAL_PREFIX), is_ipv6(address)))
        or loopback_addresses
    )


def interface_ipv6_addresses() -> list[str]:
    """List some IPv6 addresses at which others may reach this machine, neither loopback nor link-local.

    The list is short, to leave room for IPv4 addresses.
    """
    return [address for adapter in list_adapters() for address in _ipv6_addresses(adapter)][
        :_MAX_ANNOUNCED_IPV6
    ]


def subnets_by_adapter() -> dict[str, list[Subnet]]:
    by_adapter: dict[str, list[Subnet]] = {}
    for adapter in list_adapters():
        subnets = by_adapter.setdefault(adapter.name, [])
        for ip in adapter.ips:
            if isinstance(ip.ip, str):
                subnets.append(ipaddress.IPv4Interface((ip.ip, ip.network_prefix)))
            elif ip.ip[0] in _ipv6_addresses(adapter):
                subnets.append(ipaddress.IPv6Interface((ip.ip[0], _link_prefix(ip.network_prefix))))
    return by_adapter


def _link_prefix(length: int) -> int:
    """DHCPv6 gives a single address, but its link has the usual prefix all the same (RFC 7421)."""
    return 64 if length == 128 else length


def tunnel_names() -> set[str]:
    """Name the adapters that belong to a VPN, by what systems and VPN programs call them."""
    return {
        adapter.name for adapter in list_adapters() if _TUNNEL.search(f"{adapter.name} {adapter.nice_name}")
    }


def lies_in(host: str, subnets: Iterable[Subnet]) -> bool:
    """Tell whether a text is an IP address in one of the subnets."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    return any(address in subnet.network for subnet in subnets)


def is_self_assigned(address: str) -> bool:
    return address.startswith(_SELF_ASSIGNED_PREFIXES)


def _ipv6_addresses(adapter: ifaddr.Adapter) -> list[str]:
    addresses = (ip.ip[0] for ip in adapter.ips if isinstance(ip.ip, tuple))
    return [address for address in addresses if not (address.startswith("fe80:") or is_loopback(address))]


def is_own_address(address: str) -> bool:
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.bind((address, 0))
    except OSError:
        return False
    return True
