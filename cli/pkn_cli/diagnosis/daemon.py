"""Checks of what a running daemon reports."""

from __future__ import annotations

from collections.abc import Iterator
from importlib.metadata import version
from ipaddress import ip_address
from pathlib import Path

from pkn_cli.diagnosis.finding import Finding
from pkn_cli.output.advised import typed, unbroken
from pkn_cli.output.amounts import count, span
from pkn_protocol.control.people import Announcement, Found, Peers, PeerState
from pkn_protocol.control.status import CLOCK, Status
from pkn_system import system
from pkn_system.firewall import firewall_instructions


def state(status: Status) -> Iterator[Finding]:
    """Check version, database and clock."""
    installed = version("pknd")
    if status.version != installed:
        yield Finding(
            "version",
            f"your daemon runs {status.version}, and {installed} is installed",
            typed("restart"),
        )
    else:
        yield Finding("version", installed)
    if status.damaged:
        yield Finding("database", "it is damaged, and nothing is written any more", typed("repair"))
    else:
        yield Finding("database", count(status.records, "record"))
    # An older daemon has no alert that names the computer.
    if status.clock_off_s is not None and all(alert.code != CLOCK for alert in status.alerts):
        side = "ahead of" if status.clock_off_s > 0 else "behind"
        yield Finding(
            "clock",
            f"it is {span(abs(status.clock_off_s))} {side} the clocks of your peers",
            "set the date and time of this machine",
        )
    for problem in () if status.damaged else status.problems:
        yield Finding("problem", problem, f"{typed('log')} says more")


def removal() -> Finding:
    """Explain why a removed machine has no peers."""
    return Finding(
        "device",
        "this machine was removed from your devices, so peers refuse it",
        f"if somebody else has used it, wipe it and join anew; otherwise: {typed('down')}; "
        f"{typed('up --new-key')}; {typed('device remove OLD-DEVICE')}",
    )


def network(known: Peers, *, root: Path = Path("/")) -> Iterator[Finding]:
    """Check whether peers can find and reach this machine."""
    online = count(sum(peer.state is PeerState.ONLINE for peer in known.peers), "peer")
    hosts = [address.rpartition(":")[0].strip("[]") for address in known.listen]
    reachable = [host for host in hosts if not _is_loopback(host)]
    if not reachable:
        yield Finding(
            "network",
            "your daemon listens for this machine alone, or no network is connected",
            hint=f"connect to a network; {typed('config get listen')} shows the setting",
        )
    else:
        yield Finding("network", f"{', '.join(known.listen)}; {online} online")
    if known.hidden:
        yield Finding("mDNS", "by the setting hidden, your daemon does not announce itself")
    elif known.announcement is Announcement.NOT_SEEN and reachable:
        yield Finding(
            "mDNS",
            "your daemon does not hear its own announcement, so peers nearby may not find it",
            f"connect by address: {typed('connect HOST')}; guest networks and VPNs often block multicast",
        )
    elif known.announcement is Announcement.OFF:
        yield Finding(
            "mDNS", "it is off, so peers nearby do not find you", hint=typed("config set mdns true")
        )
    else:
        yield Finding(
            "mDNS", f"your daemon announces itself on this {'network' if reachable else 'machine only'}"
        )
    # Somebody who came in shows that the firewall lets peers in.
    came_in = any(peer.found is Found.INBOUND for peer in known.peers)
    port = int(known.listen[0].rpartition(":")[2]) if known.listen else 0
    active = list(system.firewalls(root))
    if active and reachable and not came_in:
        yield Finding(
            "firewall",
            f"{active[0]} is active, and nobody has connected to your daemon yet",
            hint=unbroken(firewall_instructions(active[0], port)),
        )
    else:
        yield Finding("firewall", "peers have come in" if came_in else "none that pkn knows is active")


def _is_loopback(host: str) -> bool:
    try:
        return ip_address(host.partition("%")[0]).is_loopback
    except ValueError:
        return False
