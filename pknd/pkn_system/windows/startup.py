"""Start at login by a shortcut in the Startup folder, which needs no administrator.

The shortcut runs `supervisor`, since Windows itself would neither keep errors nor restart after a crash.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

assert sys.platform == "win32"

import pythoncom
from win32com.shell import shell, shellcon

_EVEN_IF_MISSING = 0x4000
"""CSIDL_FLAG_DONT_VERIFY."""


class Startup:
    def __init__(self, name: str) -> None:
        folder = shell.SHGetFolderPath(0, shellcon.CSIDL_STARTUP | _EVEN_IF_MISSING, 0, 0)
        self.file = Path(folder, f"{name}.lnk")

    def install(self, command: Sequence[str], errors: Path) -> None:
        arguments = ["-P", "-m", "pkn_system.windows.supervisor", str(errors), *command]
        self.file.parent.mkdir(parents=True, exist_ok=True)
        link: Any = pythoncom.CoCreateInstance(
            shell.CLSID_ShellLink, None, pythoncom.CLSCTX_INPROC_SERVER, shell.IID_IShellLink
        )
        # pythonw opens no window.
        link.SetPath(str(Path(sys.executable).with_name("pythonw.exe")))
        link.SetArguments(subprocess.list2cmdline(arguments))
        link.SetWorkingDirectory(self.file.anchor)
        link.SetDescription("pkn: personal knowledge network")
        try:
            link.QueryInterface(pythoncom.IID_IPersistFile).Save(str(self.file), True)
        except pythoncom.com_error as error:
            raise OSError(0, error.args[1], str(self.file)) from None

    def remove(self) -> None:
        self.file.unlink()

    def start(self) -> None:
        os.startfile(self.file)  # noqa: S606
