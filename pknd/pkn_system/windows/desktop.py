"""The desktop, the console and the shells on Windows."""

import glob
import io
import os
import re
import sys
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, TextIO

assert sys.platform == "win32"

import msvcrt

import pywintypes
import win32console

from pkn_system.interface import Desktop, Icon, ServiceManager
from pkn_system.windows.errors import os_errors

if TYPE_CHECKING:
    from pkn_system.notifiers.interface import Notifier

_ESCAPE_SEQUENCES_MODE = 0x4
"""The console mode ENABLE_VIRTUAL_TERMINAL_PROCESSING, which makes a console obey escape sequences."""


class WindowsDesktop(Desktop):
    # `more` reads by the console's old code page.
    has_pager = False

    def login_item(self, name: str) -> ServiceManager:
        from pkn_system.windows.startup import StartupShortcut

        return StartupShortcut(name)

    def icon(self) -> Icon:
        from pkn_system.windows.start_menu import StartMenu

        return StartMenu()

    def prepare_icon_process(self) -> None:
        # Under pythonw.exe the daemon would need another firewall rule, and its helpers would open windows.
        for name in ("executable", "_base_executable"):
            setattr(sys, name, str(Path(getattr(sys, name)).with_name("python.exe")))
        sys.stdout, sys.stderr = sys.stdout or io.StringIO(), sys.stderr or io.StringIO()
        self.prepare_streams()

    def is_terminal(self, stream: TextIO) -> bool:
        # NUL calls itself a terminal too.
        if not stream.isatty():
            return False
        try:
            win32console.PyConsoleScreenBufferType(msvcrt.get_osfhandle(stream.fileno())).GetConsoleMode()
        except pywintypes.error, OSError:
            return False
        return True

    def prepare_streams(self) -> None:
        # Pipes and files would get the old code page, and other line ends than a note has.
        for stream in (sys.stdin, sys.stdout, sys.stderr):
            if isinstance(stream, io.TextIOWrapper) and not self.is_terminal(stream):
                stream.reconfigure(encoding="utf-8", errors=stream.errors, newline="\n")
        for number in (win32console.STD_OUTPUT_HANDLE, win32console.STD_ERROR_HANDLE):
            with suppress(pywintypes.error):  # it is no console
                if console := win32console.GetStdHandle(number):
                    console.SetConsoleMode(console.GetConsoleMode() | _ESCAPE_SEQUENCES_MODE)

    @os_errors()
    def terminal_name(self, descriptor: int) -> str:
        # The last process in the list is the shell that opened the console.
        return f"console-{int(win32console.GetConsoleWindow())}-{win32console.GetConsoleProcessList()[-1]}"

    def notifier(self) -> Notifier:
        from pkn_system.notifiers.tray import TrayNotifier

        return TrayNotifier()

    def shell_quote(self, text: str) -> str:
        if re.fullmatch(r"[\w+=:./\\-]+", text):
            return text
        if not re.search(r'[$`"“”„]|\\$', text):
            return f'"{text}"'
        # No quoting of these suits cmd.exe too. This is PowerShell's.
        return "'" + re.sub("['‘’‚‛]", r"\g<0>\g<0>", text) + "'"

    keyboard_path = "CONIN$"

    def default_editor(self) -> str:
        return "notepad"

    def run_editor(self, editor: str, path: Path) -> int:
        import signal
        import subprocess

        program = f'"{editor}"' if os.path.isfile(editor) else editor  # noqa: PTH113
        with ExitStack() as stack:
            streams: dict[str, Any] = {}
            with suppress(OSError):
                for name, device in (("stdin", "CONIN$"), ("stdout", "CONOUT$")):
                    streams[name] = os.open(device, os.O_RDWR)
                    stack.callback(os.close, streams[name])
            # Ctrl-C belongs to the editor. Only the main thread can say so.
            with suppress(ValueError):
                stack.callback(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, lambda *_: None))
            # The shell finds `code.cmd`, and expands variables.
            return subprocess.call(f'{program} "{path}"', shell=True, **streams)  # noqa: S602 - the user's own setting

    def expand_paths(self, word: str) -> list[str]:
        if re.match(r"~([/\\]|$)", word):
            word = str(Path(word).expanduser())
        # Brackets are common in names, and no wildcard here.
        matches = glob.glob(word.replace("[", "[[]")) if re.search(r"[*?]", word) else []  # noqa: PTH207
        return sorted(matches) or [word]

    def mark_as_downloaded(self, path: Path) -> None:
        # Zone 3 is the internet. The path is absolute, or a name of one letter would be a drive.
        Path(f"{path.absolute()}:Zone.Identifier").write_bytes(b"[ZoneTransfer]\r\nZoneId=3\r\n")

    def file_opener(self) -> Callable[[Path], None]:
        return os.startfile
