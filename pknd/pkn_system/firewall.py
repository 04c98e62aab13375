"""Advice on each firewall that `system.firewalls` names."""

from __future__ import annotations

import sys
from pathlib import Path


def opening(firewall: str, port: int) -> str:
    """Return how to let peers in."""
    if firewall == "ufw":
        return f"sudo ufw allow {port}/tcp && sudo ufw allow 5353/udp"
    if firewall == "firewalld":
        rule = f"--add-service=mdns --add-port={port}/tcp"
        return f"sudo firewall-cmd --permanent {rule} && sudo firewall-cmd --reload"
    if firewall == "Windows":
        # A venv's python.exe only starts the real one. An answer without an administrator left a block rule.
        program = f'program="{Path(getattr(sys, "_base_executable", sys.executable)).resolve()}"'
        return (
            f"an administrator types in cmd.exe: netsh advfirewall firewall delete rule name=all {program} & "
            "netsh advfirewall firewall add rule name=pkn dir=in action=allow "
            f"profile=private,domain {program}"
        )
    return "allow incoming connections for Python in System Settings, Network, Firewall"
