"""Addresses of this machine on the local network. The functions block."""

from __future__ import annotations

from ipaddress import IPv4Interface, ip_address

import ifaddr

from pknd.network.port_mapping.router import default_route


def own_hosts() -> list[str]:
    """List the IPv4 addresses. The one towards the router is first: others are mostly of virtual machines."""
    route = default_route()
    hosts = [str(one.ip) for one in _interfaces() if not (one.ip.is_loopback or one.ip.is_link_local)]
    return sorted(hosts, key=lambda host: route is None or host != route.local)


def is_neighbour(host: str) -> bool:
    """Tell whether an address is in a network of this machine. Those of universities are often public."""
    return any(ip_address(host) in one.network for one in _interfaces())


def _interfaces() -> list[IPv4Interface]:
    found = (ip for adapter in ifaddr.get_adapters() for ip in adapter.ips)
    return [IPv4Interface((ip.ip, ip.network_prefix)) for ip in found if isinstance(ip.ip, str)]
