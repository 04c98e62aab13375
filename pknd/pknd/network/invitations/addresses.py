"""Addresses of this machine for an invitation."""

from __future__ import annotations

import asyncio
import ipaddress
import socket
from collections.abc import Iterable

from pkn_protocol.invitations.invitation import Address
from pkn_protocol.reach.addresses import is_ipv6, is_loopback, is_public
from pknd.base import log
from pknd.network.peers.mdns import interface_addresses, interface_ipv6_addresses

_MAX_NAME_CHARS = 34
"""Longest host name that fits into a team's invitation link."""
_RESOLVE_TIMEOUT_SECONDS = 5.0
_MAX_IPV4_ADDRESSES = 3
_MAX_IPV6_ADDRESSES = 2
_LIKELY_VIRTUAL_NETWORK = ipaddress.ip_network("172.16.0.0/12")
"""An address range that is common for containers and virtual machines, and rare in home networks."""


def own_addresses(listen_host: str | None, port: int) -> tuple[Address, ...]:
    """List the addresses at which others may reach this machine now."""
    on_all_interfaces = listen_host is None or ipaddress.ip_address(listen_host).is_unspecified
    if listen_host is not None and not on_all_interfaces:
        return (Address(listen_host, port),)
    return reachable_addresses([*interface_addresses(), *interface_ipv6_addresses()], port)


def reachable_addresses(hosts: Iterable[str], port: int) -> tuple[Address, ...]:
    """Choose the addresses at which others may reach this machine, the most useful first.

    Loopback addresses are chosen only if there are no other addresses. IPv6 addresses of a local network are
    chosen only if there is no IPv4 address.
    """
    ips = [ipaddress.ip_address(host) for host in dict.fromkeys(hosts) if "%" not in host]
    external_ips = [ip for ip in ips if not (ip.is_loopback or (ip.version == 6 and ip.is_link_local))]
    usable_ips = external_ips or ips
    ipv4 = [ip for ip in usable_ips if ip.version == 4]
    ipv4.sort(key=lambda ip: (ip in _LIKELY_VIRTUAL_NETWORK, ip.is_link_local))
    ipv6 = [ip for ip in usable_ips if ip.version == 6 and (ip.is_global or not ipv4)]
    return tuple(Address(str(ip), port) for ip in (*ipv4[:_MAX_IPV4_ADDRESSES], *ipv6[:_MAX_IPV6_ADDRESSES]))


def is_too_long(address: Address) -> bool:
    return len(address.host) > _MAX_NAME_CHARS and not is_ipv6(address.host)


async def shorten_addresses(addresses: Iterable[Address]) -> list[Address]:
    """Replace each host name that is too long for an invitation by the host's public IP address.

    A long name without a public IP address is left out. The guest learns the full host name after joining.
    """
    short_addresses = []
    for address in addresses:
        hosts = await _resolve_public_ips(address.host) if is_too_long(address) else [address.host]
        short_addresses += [Address(host, address.port) for host in hosts[:1]]
    return short_addresses


async def _resolve_public_ips(name: str) -> list[str]:
    try:
        async with asyncio.timeout(_RESOLVE_TIMEOUT_SECONDS):
            results = await asyncio.get_running_loop().getaddrinfo(name, None, type=socket.SOCK_STREAM)
    except OSError as error:
        log.event("invitation.name_unresolved", host=name, error=str(error) or "no answer")
        return []
    return sorted(filter(is_public, (str(socket_address[0]) for *_, socket_address in results)), key=is_ipv6)


def is_local(addresses: Iterable[Address]) -> bool:
    """Tell whether only programs on this machine reach these addresses."""
    return all(is_loopback(address.host) for address in addresses)
