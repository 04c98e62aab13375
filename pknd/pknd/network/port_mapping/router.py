"""The router of the local network, and what all three protocols ask of it."""

from __future__ import annotations

import re
import socket
import subprocess
import sys
from ipaddress import IPv4Address
from pathlib import Path
from typing import Protocol

from pkn_protocol.values import value_class

LEASE_SECONDS = 3600
"""A port that a killed daemon left open closes after this time."""
_UP_WITH_GATEWAY = 0x3
_ROUTE_SECONDS = 5.0


class NoAnswer(Exception):
    """The router does not speak this protocol."""


class Refused(Exception):
    """The router understood, and did not open the port."""


@value_class
class Route:
    """IPv4 addresses of the router, and of this machine as the router sees it."""

    router: str
    local: str


@value_class
class Lease:
    """An open port on the router's outer side."""

    host: str
    port: int
    seconds: int


class MappingClient(Protocol):
    """One protocol for one local TCP port. Methods raise NoAnswer and Refused."""

    name: str

    async def open(self, wished_port: int) -> Lease:
        """Open the port, or renew its lease. The router may give another outer port."""
        ...

    async def close(self, lease: Lease) -> None: ...


def default_route() -> Route | None:
    """Find the way to the internet; None without one. Blocks."""
    try:
        if sys.platform == "linux":
            router = gateway_of_linux(Path("/proc/net/route").read_text("ascii", "replace"))
        else:
            command = ["/sbin/route", "-n", "get", "default"]
            shown = subprocess.run(command, capture_output=True, timeout=_ROUTE_SECONDS, check=False)
            router = gateway_of_bsd(shown.stdout.decode("ascii", "replace"))
        if router is None:
            return None
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            # This sends nothing. It only lets the system choose the address.
            probe.connect((router, 1))
            return Route(router, probe.getsockname()[0])
    except (OSError, subprocess.TimeoutExpired):
        return None


def gateway_of_linux(table: str) -> str | None:
    """Read the default route with the lowest metric from /proc/net/route."""
    found = []
    for line in table.splitlines()[1:]:
        _, _, gateway, flags, _, _, metric, mask, *_ = line.split()
        if int(mask, 16) == 0 and int(flags, 16) & _UP_WITH_GATEWAY == _UP_WITH_GATEWAY:
            found.append((int(metric), IPv4Address(int(gateway, 16).to_bytes(4, sys.byteorder))))
    return str(min(found)[1]) if found else None


def gateway_of_bsd(shown: str) -> str | None:
    """Read the output of `route -n get default`."""
    found = re.search(r"^\s*gateway: (\d+\.\d+\.\d+\.\d+)$", shown, re.MULTILINE)
    return found[1] if found else None
