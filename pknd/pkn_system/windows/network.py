"""Sockets, routes and the firewall on Windows."""

import socket
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

assert sys.platform == "win32"

import winreg

import win32api

from pkn_system.interface import ControlListener, Files, Network, Privacy, Processes
from pkn_system.windows import control

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

_FIREWALL_KEY = r"SYSTEM\CurrentControlSet\Services\SharedAccess\Parameters\FirewallPolicy"
_INTERNET_SETTINGS_KEY = r"SOFTWARE\Microsoft\Windows\CurrentVersion\Internet Settings"
_MACHINE_ID_KEY = r"SOFTWARE\Microsoft\Cryptography"


class WindowsNetwork(Files, Privacy, Processes, Network):
    def control_path(self, home: Path) -> Path:
        return home / "control.json"

    def listen_for_control(self, path: Path) -> ControlListener:
        return control.LoopbackListener(path, self)

    def connect_to_control(self, path: Path, seconds: float) -> tuple[socket.socket, Mapping[str, str]]:
        address = control.read_address(path, self)
        # Windows takes two seconds to say that a port is closed.
        if not self.is_running(address.pid):
            raise ConnectionRefusedError("the daemon has ended")
        return control.connect(address, seconds)

    def new_event_loop(self) -> AbstractEventLoop:
        from pkn_system.windows.event_loop import EventLoop

        return EventLoop()

    def share_port(self, connection: socket.socket) -> None:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)

    def machine_id(self) -> str:
        access = winreg.KEY_READ | winreg.KEY_WOW64_64KEY
        with suppress(OSError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, _MACHINE_ID_KEY, 0, access) as key:
            return str(winreg.QueryValueEx(key, "MachineGuid")[0])
        return super().machine_id()

    def gateway(self) -> str | None:
        from pkn_system.gateways import command_output, gateway_of_windows

        return gateway_of_windows(
            command_output(f"{win32api.GetSystemDirectory()}\\route.exe", "print", "-4")
        )

    def routers(self) -> dict[str, str]:
        from pkn_system.gateways import (
            command_output,
            required_output,
            routers_of_windows,
            with_hardware_addresses,
        )

        folder = win32api.GetSystemDirectory()
        gateways = routers_of_windows(required_output(f"{folder}\\route.exe", "print", "-4"))
        return with_hardware_addresses(gateways, command_output(f"{folder}\\arp.exe", "-a"))

    def has_desktop_proxy(self) -> bool:
        # "Automatically detect settings" tells nothing, since every Windows has it turned on.
        for root in (winreg.HKEY_CURRENT_USER, winreg.HKEY_LOCAL_MACHINE):
            with suppress(OSError), winreg.OpenKey(root, _INTERNET_SETTINGS_KEY) as key:
                if winreg.QueryValueEx(key, "AutoConfigURL")[0]:
                    return True
        return False

    def firewalls(self, root: Path) -> Iterator[str]:
        for profile in ("StandardProfile", "DomainProfile", "PublicProfile"):
            with (
                suppress(OSError),
                winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, f"{_FIREWALL_KEY}\\{profile}") as key,
            ):
                if winreg.QueryValueEx(key, "EnableFirewall")[0]:
                    yield "Windows"
                    return
