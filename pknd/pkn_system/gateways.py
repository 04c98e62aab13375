"""Parsers that find the default gateways in each system's tables of routes and neighbours."""

import re
import subprocess
import sys
from collections.abc import Container, Iterable
from ipaddress import IPv4Address

_ACTIVE_GATEWAY_ROUTE_FLAGS = 0x3
_HOST_MASK = 0xFFFFFFFF
_TIMEOUT_SECONDS = 5.0
_SHARED_HARDWARE_PREFIXES = (
    "020000000000",  # what macOS shows in place of any address
    *("00005e0001", "00005e0002"),  # VRRP and CARP
    *("00000c07ac", "00000c9ff", "000573a00", "0007b4", "00090f09"),  # HSRP, GLBP, and FortiGate's clusters
    *("001122334455", "025041000002"),  # the VPN clients of Cisco and Palo Alto
)
"""The beginnings of hardware addresses that the routers of many networks have."""


def command_output(*command: str, given: str = "") -> str:
    """Run a program and return its output, or an empty string if it takes too long."""
    try:
        process = subprocess.run(
            command, input=given.encode(), capture_output=True, timeout=_TIMEOUT_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        return ""
    return process.stdout.decode("ascii", "replace")


def required_output(*command: str) -> str:
    """Run a program and return its output. Raise OSError if it fails, takes too long or prints nothing."""
    try:
        process = subprocess.run(
            command, input=b"", capture_output=True, timeout=_TIMEOUT_SECONDS, check=True
        )
    except subprocess.SubprocessError as error:
        raise OSError(str(error)) from error
    if not process.stdout.strip():
        raise OSError(f"{command[0]} printed nothing")
    return process.stdout.decode("ascii", "replace")


def gateway_of_linux(table: str) -> str | None:
    """Read the default route with the lowest metric from /proc/net/route."""
    return next(iter(gateways_of_linux(table)), None)


def gateways_of_linux(table: str, masks: Container[int] = (0,)) -> list[str]:
    """Read the routes with these masks from /proc/net/route, the lowest metric first."""
    routes = []
    for line in table.splitlines()[1:]:
        _, _, gateway, flags, _, _, metric, mask, *_ = line.split()
        has_gateway = int(flags, 16) & _ACTIVE_GATEWAY_ROUTE_FLAGS == _ACTIVE_GATEWAY_ROUTE_FLAGS
        if has_gateway and int(mask, 16) in masks:
            routes.append((int(metric), IPv4Address(int(gateway, 16).to_bytes(4, sys.byteorder))))
    return [str(gateway) for _, gateway in sorted(routes)]


def gateway_of_bsd(output: str) -> str | None:
    """Read the output of `route -n get default`."""
    match = re.search(r"^\s*gateway: (\d+\.\d+\.\d+\.\d+)$", output, re.MULTILINE)
    return match[1] if match else None


def gateway_of_windows(output: str) -> str | None:
    """Read the active default route with the lowest metric from `route print -4`, in any language."""
    return next(iter(gateways_of_windows(output)), None)


def gateways_of_windows(output: str) -> list[str]:
    rows = re.findall(r"^ *0\.0\.0\.0 +0\.0\.0\.0 +([\d.]+) +[\d.]+ +(\d+)", output, re.MULTILINE)
    return [gateway for gateway, _ in sorted(rows, key=lambda row: int(row[1]))]


def routers_of_linux(table: str) -> list[str]:
    """List the routers of the default routes, and then of the routes to single hosts.

    A VPN that takes the default route leaves one of those, by which it reaches its server.
    """
    return [*gateways_of_linux(table), *gateways_of_linux(table, (_HOST_MASK,))]


def routers_of_windows(output: str) -> list[str]:
    """Like `routers_of_linux`, for the output of `route print -4`."""
    by_host = re.findall(r"^ *[\d.]+ +255\.255\.255\.255 +([\d.]+) +[\d.]+ +\d+", output, re.MULTILINE)
    return [*gateways_of_windows(output), *by_host]


def routers_of_bsd(output: str) -> list[str]:
    """Like `routers_of_linux`, for the output of `netstat -rn -f inet`."""
    destinations = ("default", r"\d+\.\d+\.\d+\.\d+(?:/32)?")
    return [
        router
        for destination in destinations
        for router in re.findall(rf"^{destination} +(\d+\.\d+\.\d+\.\d+) +UG", output, re.MULTILINE)
    ]


def neighbours_of_macos(services: str) -> str:
    """Turn the network services that `scutil` shows into lines as `arp` prints them, with short numbers."""
    lines = []
    for service in services.split("<dictionary>"):
        fields = dict(re.findall(r"^ *ARPResolved(\w+) : (\S+)", service, re.MULTILINE))
        hardware = re.sub(r"\b0(?=\w)", "", fields.get("HardwareAddress", "").lower())
        lines.append(f"({fields.get('IPAddress')}) at {hardware} \n")
    return "".join(lines)


def is_shared_hardware(addresses: str) -> bool:
    """Tell whether one of some hardware addresses cannot tell one network from another."""
    digits = ("".join(part.zfill(2) for part in re.split("[:-]", address)) for address in addresses.split())
    return any(each.startswith(_SHARED_HARDWARE_PREFIXES) for each in digits)


def with_hardware_addresses(gateways: Iterable[str], neighbours: str) -> dict[str, str]:
    """Look the gateways up in /proc/net/arp, or in the output of `arp -a` on macOS or Windows.

    A gateway's address may lead to another router on each adapter. It then gets all of theirs.
    """
    pattern = r"(?<![\d.]){}(?![\d.]).*?\s((?:[0-9a-f]{{1,2}}[:-]){{5}}[0-9a-f]{{1,2}})\s"
    routers = {}
    for gateway in gateways:
        addresses = re.findall(pattern.format(re.escape(gateway)), neighbours)
        hardware = " ".join(sorted({address for address in addresses if address.strip("0:-")}))
        routers[gateway] = "" if is_shared_hardware(hardware) else hardware
    return routers
