"""The interface that each operating system implements.

Methods block and raise OSError. A method that is not abstract has a default.
"""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol, TextIO

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop
    from signal import Signals
    from socket import socket
    from subprocess import Popen

    from pkn_system.notifiers.interface import Notifier

EntryMark = Literal["link", "cloud", "hidden"]


class Files(ABC):
    """File operations that differ between systems."""

    has_recursive_watches = False
    """Whether one watch on a folder reports the changes in all folders below it."""

    @abstractmethod
    def open_descriptor(self, path: Path | str, flags: int = os.O_RDONLY, *, follow_link: bool = True) -> int:
        """Open a file that others can still write, rename and delete.

        Reading does not wait for a pipe in its place, and a new file is for its owner alone.
        """

    @abstractmethod
    def read_at(self, descriptor: int, count: int, offset: int) -> bytes:
        """Read without moving the file's position. Threads may share the descriptor."""

    @abstractmethod
    def write_at(self, descriptor: int, data: bytes | bytearray | memoryview, offset: int) -> int:
        """Write as `read_at` reads, and return the number of bytes."""

    @abstractmethod
    def lock_file(self, descriptor: int) -> None:
        """Lock a file until it is closed; it stays readable. Raises BlockingIOError if it is locked."""

    def sync_file(self, descriptor: int) -> None:
        """Wait until a file that is open for writing is on disk."""
        os.fsync(descriptor)

    @abstractmethod
    def sync_path(self, path: Path) -> None:
        """Wait until a file, or the names in a folder, are on disk."""

    def drop_cached(self, descriptor: int) -> None:
        """Drop a synced file from the system's cache, so that the next read comes from the disk."""

    def rename(self, source: Path, target: Path) -> None:
        """Rename a file or folder in one step. A file at `target` is replaced."""
        source.replace(target)

    def delete(self, path: Path) -> None:
        """Delete a file, if it exists."""
        path.unlink(missing_ok=True)

    def real_folder(self, path: Path) -> Path:
        """Return a folder's path without links, in the letter case that the disk has."""
        return Path(os.path.realpath(path))

    def real_name(self, folder: Path, name: str) -> str:
        """Return a file's name in the letter case that the disk has."""
        return name

    def allowed_name(self, name: str) -> str:
        """Turn a name without slashes into a valid file name, changing as little as possible."""
        return name

    def long_path(self, folder: Path) -> Path:
        """Return a form of a folder's path below which paths may have any length."""
        return folder

    def entry_mark(self, entry: os.DirEntry[str]) -> EntryMark | None:
        """Classify an entry as a link, a cloud file that reading downloads, or hidden; else None."""
        return "link" if entry.is_symlink() else None

    def birth_time(self, path: Path | str, file_stat: os.stat_result) -> int | None:
        """Return a file's creation time in ns, or None if unknown. `file_stat` is its `lstat`."""
        seconds = getattr(file_stat, "st_birthtime", None)
        return None if seconds is None else int(seconds * 1e9)

    @abstractmethod
    def remote_volume_type(self, path: Path) -> str | None:
        """Return the type of a path's file system if it may change without events, or else None.

        This applies to network drives and the like.
        """


class Privacy(ABC):
    """File ownership and permissions, which keep other users out."""

    private_files_are_portable = True
    """Whether a private file can be made on a NAS, and read by its owner on their next computer."""

    @abstractmethod
    def user_id(self) -> int | str:
        """Return the system's id of the user."""

    @abstractmethod
    def is_own(self, path: Path) -> bool:
        """Tell whether a file or folder belongs to the user."""

    @abstractmethod
    def is_private(self, path: Path) -> bool:
        """Tell whether only the user and administrators have any right to a file or folder."""

    @abstractmethod
    def make_private(self, folder: Path) -> None:
        """Keep other users out of a folder and all within."""

    def close_to_sandbox(self, folder: Path) -> None:
        """Keep the user's sandboxed processes out of a folder, on systems where they can open files."""

    @abstractmethod
    def privacy_command(self, file: Path) -> str:
        """Return the shell command that makes a file of the home private."""

    def keep_new_files_private(self) -> None:
        """Make this process's new files private, on systems where they do not inherit a folder's rights."""

    def share_like_folder(self, path: Path) -> None:
        """Give a new file or folder the rights of its parent, where it does not inherit them."""


class ProcessLaunch(NamedTuple):
    """The arguments, environment and working folder of a running process."""

    arguments: Sequence[str]
    environment: Mapping[str, str]
    folder: Path


class Processes(ABC):
    """Starting, finding and limiting processes."""

    announces_logout = True
    """Whether a daemon gets a signal before the system ends it."""

    @abstractmethod
    def start_detached(
        self, command: Sequence[str], *, environment: Mapping[str, str] | None = None, **streams: Any
    ) -> Popen[bytes]:
        """Start a process that neither Ctrl-C nor the end of the terminal reaches, in the root folder."""

    @abstractmethod
    def is_running(self, pid: int) -> bool:
        """Tell whether a process of this user has the given id."""

    def command_line(self, pid: int) -> str | None:
        """Return the arguments of a process; None if the system does not tell."""
        import psutil

        try:
            return " ".join(psutil.Process(pid).cmdline())
        except (psutil.Error, OSError):
            return None

    def find_launches(self, word: str) -> Iterator[ProcessLaunch]:
        """Yield the launch of each visible process that has `word` within an argument."""
        import psutil

        for process in psutil.process_iter():
            try:
                arguments = process.cmdline()
                if any(word in argument for argument in arguments):
                    yield ProcessLaunch(arguments, process.environ(), Path(process.cwd()))
            except (psutil.Error, OSError):  # It has ended, or is another user's.
                continue

    @abstractmethod
    def kill_command(self, pid: int, *, force: bool = False) -> str:
        """Return the shell command that ends a process."""

    def prepare_daemon(self, open_files: int) -> None:
        """Tune the heap for a long-running process, and raise its limit of open files to `open_files`."""

    @abstractmethod
    def on_stop_signals(self, loop: AbstractEventLoop, handle: Callable[[Signals], None]) -> None:
        """Call `handle` on the loop whenever the process is asked to end."""

    def outlive_terminal(self) -> None:
        """Go on running when the terminal of this process closes."""

    def ignore_interrupts(self) -> None:
        """Leave Ctrl-C to the main thread."""

    @abstractmethod
    def lower_priority(self, niceness: int) -> None:
        """Lower this process's CPU priority, by a niceness from 1 (slightly) to 19 (the most)."""

    @abstractmethod
    def limit_resources(self, pid: int, niceness: int, memory_bytes: int) -> None:
        """Lower a process's priority, and limit its memory where the system can. It may have ended."""

    def lower_thread_priority(self) -> None:
        """Lower the CPU priority of the calling thread."""

    def usable_cores(self) -> int:
        """Count the cores that this process may use, which may be fewer than there are."""
        return os.cpu_count() or 1

    def trim_heap(self) -> None:
        """Return the C heap's free pages to the system."""

    @abstractmethod
    def confine(self, memory_bytes: int) -> None:
        """Sandbox this process: limit its memory, and give up what rights it can (SECURITY.md)."""

    @abstractmethod
    def set_exit_timer(self, seconds: int) -> None:
        """End this process after `seconds`, whatever it is doing. 0 cancels the timer."""


class ControlListener(ABC):
    """The daemon's end of the control channel."""

    socket: socket
    proof: Mapping[str, str] = {}
    """Reply headers that prove to an admitted client that it has reached the daemon."""

    @abstractmethod
    def admit(self, connection: Any, headers: Mapping[str, str]) -> None:
        """Raise UnsafeSocket unless a request on this socket comes from the user."""


class Network(ABC):
    """The control channel, sockets, routes and firewalls."""

    has_system_ca_file = False
    """Whether OpenSSL's file of certificate authorities is the system's own list."""

    @abstractmethod
    def control_path(self, home: Path) -> Path:
        """Return the file by which commands find the daemon of a home."""

    @abstractmethod
    def listen_for_control(self, path: Path) -> ControlListener:
        """Listen for control connections, replacing the file that a dead daemon left at `path`.

        Raises UnsafeSocket, and FileExistsError for a foreign file.
        """

    @abstractmethod
    def connect_to_control(self, path: Path, seconds: float) -> tuple[socket, Mapping[str, str]]:
        """Connect to the user's own daemon. Return the socket, and headers that each request needs.

        Raises UnsafeSocket; without a daemon FileNotFoundError or ConnectionRefusedError.
        """

    def new_event_loop(self) -> AbstractEventLoop:
        """Make a loop that has `add_reader` and takes duplicated sockets. It may lack subprocesses."""
        import asyncio

        return asyncio.SelectorEventLoop()

    def address_events(self) -> socket | None:
        """Open a socket that receives a message when an address changes; None if the caller must poll."""
        return None

    def allow_rebinding(self, listener: socket) -> None:
        """Let a listener take a port whose last connections are still closing, but no port in use."""

    @abstractmethod
    def share_port(self, connection: socket) -> None:
        """Let several sockets connect from one port."""

    @abstractmethod
    def gateway(self) -> str | None:
        """Return the IPv4 address of the default route's router."""

    @abstractmethod
    def firewalls(self, root: Path) -> Iterator[str]:
        """Name the active firewalls. Their rules are for administrators to read."""


class ServiceManager(Protocol):
    """The system service that runs the daemon of one home. `file` is the path of its definition."""

    @property
    def file(self) -> Path: ...

    def install(self, command: Sequence[str], errors: Path) -> None:
        """Let the system run a command at each login; its standard error goes to a file."""

    def remove(self) -> None: ...

    def start(self) -> None: ...


class Icon(Protocol):
    """The user's entry in the system's menu, which also opens invitation files."""

    def install(self, command: Sequence[str]) -> None:
        """Let a click run a command of this Python. A file's path is added to it."""

    def remove(self) -> None: ...


class Desktop(ABC):
    """The user's desktop and terminal: start at login, icon, notifications, shell and editor."""

    service_manager: Literal["systemd", "launchd"] | None = None
    usual_data_folder: str | None = None
    """The default home folder that platformdirs would choose."""
    has_pager = True
    """Whether the system's own pager shows UTF-8."""
    login_risk: str | None = None
    """A warning for the user about starting at login. If there is one, that start is off by default."""

    def login_item(self, name: str) -> ServiceManager:
        """Return the manager of a program's start at login, on a system without a `service_manager`."""
        raise NotImplementedError

    @abstractmethod
    def icon(self) -> Icon: ...

    def prepare_icon_process(self) -> None:
        """Prepare a process that the icon started: it can then print, and starts a terminal's Python."""

    def is_terminal(self, stream: TextIO) -> bool:
        return stream.isatty()

    def prepare_streams(self) -> None:
        """Make the standard streams take any character, and a terminal take escape sequences."""

    @abstractmethod
    def notifier(self) -> Notifier:
        """Make the notifier that shows notifications on the desktop."""

    @abstractmethod
    def terminal_name(self, descriptor: int) -> str:
        """Return a file name for a terminal that no later terminal gets."""

    @abstractmethod
    def shell_quote(self, text: str) -> str:
        """Quote a text as one word of the user's shell."""

    @abstractmethod
    def default_editor(self) -> str:
        """Name the editor to use if the user has chosen none."""

    @abstractmethod
    def run_editor(self, editor: str, path: Path) -> int:
        """Run an editor's command line on a file and on the user's terminal. Return its exit status."""

    def expand_paths(self, word: str) -> list[str]:
        """Expand `~` and wildcards in an argument, where the shell leaves that to programs."""
        return [word]

    def mark_as_downloaded(self, path: Path) -> None:
        """Mark a file as a browser would, so that programs open it with their safety checks."""

    @abstractmethod
    def file_opener(self) -> Callable[[Path], None]:
        """Return a function that shows a file in its usual program. Raises FileNotFoundError without one."""


class System(Files, Privacy, Processes, Network, Desktop):
    """The complete interface to one operating system."""
