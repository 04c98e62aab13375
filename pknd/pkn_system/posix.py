"""The parts of the system interface that Linux and macOS share."""

import errno
import fcntl
import os
import signal
import stat
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pkn_protocol.control.socket_rules import FOLDER_MODE, socket_path
from pkn_system.interface import ControlListener, System

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop
    from socket import socket
    from subprocess import Popen

assert sys.platform != "win32"

_GROUP_AND_OTHER_BITS = stat.S_IRWXG | stat.S_IRWXO
_SYNC_UNSUPPORTED_ERRNOS = (errno.EINVAL, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS, errno.ENOTTY)


class Posix(System):
    _opener: str
    """Name of the program that opens a file in its default application."""

    def open_descriptor(self, path: Path | str, flags: int = os.O_RDONLY, *, follow_link: bool = True) -> int:
        flags |= (os.O_NONBLOCK if flags == os.O_RDONLY else 0) | (0 if follow_link else os.O_NOFOLLOW)
        return os.open(path, flags, 0o600)

    def read_at(self, descriptor: int, count: int, offset: int) -> bytes:
        return os.pread(descriptor, count, offset)

    def write_at(self, descriptor: int, data: bytes | bytearray | memoryview, offset: int) -> int:
        return os.pwrite(descriptor, data, offset)

    def lock_file(self, descriptor: int) -> None:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def sync_path(self, path: Path) -> None:
        descriptor = self.open_descriptor(path)
        try:
            self.sync_file(descriptor)
        except OSError as error:
            # Some network drives sync no folder.
            is_folder = stat.S_ISDIR(os.fstat(descriptor).st_mode)
            if not (is_folder and error.errno in _SYNC_UNSUPPORTED_ERRNOS):
                raise
        finally:
            os.close(descriptor)

    def user_id(self) -> int:
        return os.geteuid()

    def is_own(self, path: Path) -> bool:
        return path.stat().st_uid == os.geteuid()

    def is_private(self, path: Path) -> bool:
        return self.is_own(path) and not path.stat().st_mode & _GROUP_AND_OTHER_BITS

    def make_private(self, folder: Path) -> None:
        folder.chmod(FOLDER_MODE)

    def privacy_command(self, file: Path) -> str:
        return f"chmod 600 {self.shell_quote(str(file))}"

    def keep_new_files_private(self) -> None:
        os.umask(_GROUP_AND_OTHER_BITS)

    def share_like_folder(self, path: Path) -> None:
        permission_bits = path.parent.stat().st_mode & (0o2777 if path.is_dir() else 0o666)
        descriptor = self.open_descriptor(path, follow_link=False)
        with suppress(OSError):  # Many network drives have no modes.
            os.fchmod(descriptor, permission_bits)
        os.close(descriptor)

    def start_detached(
        self,
        command: Sequence[str],
        *,
        environment: Mapping[str, str] | None = None,
        folder: Path | None = None,
        **streams: Any,
    ) -> Popen[bytes]:
        from subprocess import Popen

        return Popen(
            command, cwd=folder or "/", env=environment, start_new_session=True, text=False, **streams
        )

    def is_running(self, pid: int) -> bool:
        try:
            os.kill(pid, 0)
        except OSError, OverflowError:
            return False
        return True

    def kill_command(self, pid: int, *, force: bool = False) -> str:
        return f"kill -9 {pid}" if force else f"kill {pid}"

    def count_descriptors(self) -> int:
        # The listing includes its own descriptor.
        return len(os.listdir("/dev/fd")) - 1  # noqa: PTH208 - only the number is needed

    def descriptor_limit(self) -> int | None:
        import resource

        soft_limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        return None if soft_limit == resource.RLIM_INFINITY else soft_limit

    def prepare_daemon(self, open_files: int) -> None:
        import resource

        soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        if 0 <= soft_limit < open_files:
            new_limit = open_files if hard_limit == resource.RLIM_INFINITY else min(hard_limit, open_files)
            with suppress(OSError, ValueError):
                resource.setrlimit(resource.RLIMIT_NOFILE, (new_limit, hard_limit))

    def on_stop_signals(self, loop: AbstractEventLoop, handle: Callable[[signal.Signals], None]) -> None:
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, handle, number)

    def exit_on_stop_signals(self) -> None:
        numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

        def exit_once(received: int, _: object) -> None:
            # Both the terminal and the shell send SIGHUP, and the second must not cut the cleaning short.
            for number in numbers:
                signal.signal(number, lambda *_: None)
            raise SystemExit(128 + received)

        for number in numbers:
            # Under nohup, the work is meant to outlive the terminal.
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, exit_once)

    def outlive_terminal(self) -> None:
        signal.signal(signal.SIGHUP, signal.SIG_IGN)

    def ignore_interrupts(self) -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})

    def lower_priority(self, niceness: int) -> None:
        os.nice(niceness)

    def limit_resources(self, pid: int, niceness: int, memory_bytes: int) -> None:
        with suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, pid, niceness)

    def confine(self, memory_bytes: int) -> None:
        import resource

        forbidden = (resource.RLIMIT_CORE, resource.RLIMIT_FSIZE, resource.RLIMIT_NPROC)
        for limit, value in {resource.RLIMIT_AS: memory_bytes, **dict.fromkeys(forbidden, 0)}.items():
            with suppress(ValueError, OSError):  # a lower limit holds already
                resource.setrlimit(limit, (value, value))
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))

    def set_exit_timer(self, seconds: int) -> None:
        signal.alarm(seconds)

    def control_path(self, home: Path) -> Path:
        return Path(socket_path(str(home), os.geteuid()))

    def listen_for_control(self, path: Path) -> ControlListener:
        from pkn_system.unix_socket import UnixListener

        return UnixListener(path)

    def connect_to_control(self, path: Path, seconds: float) -> tuple[socket, Mapping[str, str]]:
        from pkn_system.unix_socket import connect

        return connect(path, seconds), {}

    def allow_rebinding(self, listener: socket) -> None:
        from socket import SO_REUSEADDR, SOL_SOCKET

        listener.setsockopt(SOL_SOCKET, SO_REUSEADDR, 1)

    def share_port(self, connection: socket) -> None:
        from socket import SO_REUSEPORT, SOL_SOCKET

        connection.setsockopt(SOL_SOCKET, SO_REUSEPORT, 1)

    def terminal_name(self, descriptor: int) -> str:
        device = os.ttyname(descriptor).removeprefix("/dev/").replace("/", "-")
        return f"{device}-{os.getsid(0)}"

    def shell_quote(self, text: str) -> str:
        """Quote so that sh, bash, zsh and fish all read the same word."""
        import shlex

        if not all(map(_is_char_paste_safe, text)):
            # A terminal would not hand such characters back, or would obey them.
            return f"\"$(printf '{''.join(map(_escape_for_printf, text))}')\""
        if "\\" in text:
            # fish reads backslashes within single quotes too.
            return "\\\\".join(part and self.shell_quote(part) for part in text.split("\\"))
        quoted = shlex.quote(text)
        # zsh expands =name, and fish %self.
        return f"'{quoted}'" if quoted.startswith(("=", "%")) else quoted

    def default_editor(self) -> str:
        import shutil

        return next(filter(shutil.which, ("sensible-editor", "vim", "nano")), "vi")

    def run_editor(self, editor: str, path: Path) -> int:
        import signal
        import subprocess

        # As git does it. A program's path with spaces needs no quotes.
        command = [editor, str(path)]
        if not os.path.isfile(editor):  # noqa: PTH113
            # The shell must outlive Ctrl-C to report the editor's status. The editor inherits no trap.
            command = ["/bin/sh", "-c", f'trap : INT QUIT; {editor} "$@"', editor, str(path)]
        with ExitStack() as stack:
            # Without a terminal the editor still must not write into the command's result.
            streams: dict[str, Any] = {"stdout": 2}
            with suppress(OSError):
                terminal = os.open("/dev/tty", os.O_RDWR)
                stack.callback(os.close, terminal)
                # vim on macOS cannot poll /dev/tty, so a stream that is a terminal stays.
                names = ("stdin", "stdout", "stderr")
                streams = {name: terminal for number, name in enumerate(names) if not os.isatty(number)}
            process = subprocess.Popen(command, **streams)
            # Ctrl-C belongs to the editor. Only the main thread can say so.
            with suppress(ValueError):
                for number in (signal.SIGINT, signal.SIGQUIT):
                    stack.callback(signal.signal, number, signal.signal(number, signal.SIG_IGN))
            return process.wait()

    def file_opener(self) -> Callable[[Path], None]:
        import shutil
        import subprocess

        if (program := shutil.which(self._opener)) is None:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), self._opener)

        def show(path: Path) -> None:
            # In the background: some of these programs run until the user closes their window.
            script = '"$0" "$1" </dev/null >/dev/null 2>&1 &'
            subprocess.run(["/bin/sh", "-c", script, program, path], check=False)

        return show


def _is_char_paste_safe(character: str) -> bool:
    """Tell whether a character stays intact when it is copied from a terminal and pasted.

    This is true of the characters that Python calls printable. It is also true of some others that occur in
    names: special spaces, zero-width joiners and newer emoji.
    """
    is_emoji = "\U0001f000" <= character <= "\U0001faff"
    return character.isprintable() or is_emoji or character in "\xa0\u202f\u3000\u200c\u200d"


def _escape_for_printf(character: str) -> str:
    if _is_char_paste_safe(character) and character not in "%\\'\"!-":
        return character
    return "".join(f"\\{byte:03o}" for byte in os.fsencode(character))
