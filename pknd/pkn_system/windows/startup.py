"""Start at login by a shortcut in the Startup folder, which needs no administrator.

The shortcut runs `supervisor`, since Windows itself would neither keep errors nor restart after a crash.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from pathlib import Path

assert sys.platform == "win32"

from win32com.shell import shellcon

from pkn_system.windows.shortcuts import shortcut_path, write_shortcut


class StartupShortcut:
    def __init__(self, name: str) -> None:
        self.file = shortcut_path(shellcon.CSIDL_STARTUP, name)

    def install(self, command: Sequence[str], errors: Path) -> None:
        write_shortcut(self.file, ["-P", "-m", "pkn_system.windows.supervisor", str(errors), *command])

    def remove(self) -> None:
        self.file.unlink()

    def start(self) -> None:
        os.startfile(self.file)  # noqa: S606
