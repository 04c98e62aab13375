"""Parsers that find the default gateway in each system's routing table."""

from __future__ import annotations

import re
import subprocess
import sys
from ipaddress import IPv4Address

_ACTIVE_GATEWAY_ROUTE_FLAGS = 0x3
_TIMEOUT_SECONDS = 5.0


def command_output(*command: str) -> str:
    """Run a program and return its output, or an empty string if it takes too long."""
    try:
        process = subprocess.run(
            command, input=b"", capture_output=True, timeout=_TIMEOUT_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        return ""
    return process.stdout.decode("ascii", "replace")


def gateway_of_linux(table: str) -> str | None:
    """Read the default route with the lowest metric from /proc/net/route."""
    routes = []
    for line in table.splitlines()[1:]:
        _, _, gateway, flags, _, _, metric, mask, *_ = line.split()
        if int(mask, 16) == 0 and int(flags, 16) & _ACTIVE_GATEWAY_ROUTE_FLAGS == _ACTIVE_GATEWAY_ROUTE_FLAGS:
            routes.append((int(metric), IPv4Address(int(gateway, 16).to_bytes(4, sys.byteorder))))
    return str(min(routes)[1]) if routes else None


def gateway_of_bsd(output: str) -> str | None:
    """Read the output of `route -n get default`."""
    match = re.search(r"^\s*gateway: (\d+\.\d+\.\d+\.\d+)$", output, re.MULTILINE)
    return match[1] if match else None


def gateway_of_windows(output: str) -> str | None:
    """Read the active default route with the lowest metric from `route print -4`, in any language."""
    rows = re.findall(r"^ *0\.0\.0\.0 +0\.0\.0\.0 +([\d.]+) +[\d.]+ +(\d+)", output, re.MULTILINE)
    return str(min(rows, key=lambda row: int(row[1]))[0]) if rows else None
