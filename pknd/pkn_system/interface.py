"""The interface that pkn implements for each operating system.

Any method may block, and may raise OSError. A method that is not abstract has a default implementation.
"""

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

FIRST_UNPRIVILEGED_PORT = 1024
EntryMark = Literal["link", "cloud", "hidden"]
SandboxGap = Literal["calls", "writes", "truncation"]
"""What a sandbox fails to stop: system calls after `confine`, or changes of files after `start_read_only`."""


class Files(ABC):
    """File operations that differ between systems."""

    has_recursive_watches = False
    """Whether one watch on a folder reports the changes in all folders below it."""

    @abstractmethod
    def open_descriptor(self, path: Path | str, flags: int = os.O_RDONLY, *, follow_link: bool = True) -> int:
        """Open a file and return its descriptor. Other programs can still write, rename and delete the file.

        If the path is a named pipe, opening it for reading does not block. A newly created file is accessible
        only to its owner.
        """

    @abstractmethod
    def read_at(self, descriptor: int, count: int, offset: int) -> bytes:
        """Read without moving the file's position. Threads may share the descriptor."""

    @abstractmethod
    def write_at(self, descriptor: int, data: bytes | bytearray | memoryview, offset: int) -> int:
        """Write at `offset` without moving the file's position, and return the number of bytes written.

        Threads may share the descriptor.
        """

    @abstractmethod
    def lock_file(self, descriptor: int) -> None:
        """Lock a file until the descriptor is closed. Other processes can still read the file.

        Raises:
            BlockingIOError: the file is already locked.
        """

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
        """Return a file's name in the letter case and Unicode form that the disk has."""
        return name

    def allowed_name(self, name: str) -> str:
        """Turn a name without slashes into a valid file name, changing as little as possible."""
        return name

    def long_path(self, folder: Path) -> Path:
        """Return a folder's path in a form that lifts the system's limit on the length of paths inside it."""
        return folder

    def entry_mark(self, entry: os.DirEntry[str]) -> EntryMark | None:
        """Tell whether a folder entry is a "link", a "cloud" file or "hidden". Return None for any other.

        A cloud file is a placeholder whose content is downloaded when the file is read.
        """
        return "link" if entry.is_symlink() else None

    def birth_time(self, path: Path | str, file_stat: os.stat_result) -> int | None:
        """Return a file's creation time in nanoseconds, or None if it is unknown.

        `file_stat` is the result of `lstat` for the file.
        """
        seconds = getattr(file_stat, "st_birthtime", None)
        return None if seconds is None else int(seconds * 1e9)

    @abstractmethod
    def remote_volume_type(self, path: Path) -> str | None:
        """Return the type of a path's file system if it is a network drive or the like, or else None.

        Files on such a file system may change without the system reporting an event.
        """

    @abstractmethod
    def disks_of(self, path: Path) -> frozenset[str]:
        """Name the physical disks, or the network share, that hold an existing path. Raises OSError.

        Two partitions of one disk give the same name. Memory and other storage that does not last give none.
        """

    def onedrive_folders(self) -> list[Path] | None:
        """List the folders that OneDrive syncs by its own record, or None on a system without one."""
        return None


class Privacy(ABC):
    """File ownership and permissions, which keep other users out."""

    private_files_are_portable = True
    """Whether the permissions of a private file also work on other machines.

    If they do, such a file can be made on a NAS, and its owner can read it on a new computer.
    """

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
        """Keep other users out of a folder and out of everything in it."""

    def close_to_sandbox(self, folder: Path) -> None:
        """Keep the user's sandboxed processes out of a folder.

        On Linux this holds for the programs that this process starts by `start_read_only`.
        """

    @abstractmethod
    def privacy_command(self, file: Path) -> str:
        """Return the shell command that makes a file of the home private."""

    def keep_new_files_private(self) -> None:
        """Make the files that this process creates from now on private.

        This is needed only on systems where a new file does not inherit its folder's permissions.
        """

    def share_like_folder(self, path: Path) -> None:
        """Give a new file or folder the permissions of its parent folder.

        This is needed only on systems where permissions are not inherited.
        """


class ProcessLaunch(NamedTuple):
    """The arguments, environment and working folder of a running process."""

    arguments: Sequence[str]
    environment: Mapping[str, str]
    folder: Path


class Processes(ABC):
    """Starting, finding and limiting processes."""

    announces_logout = True
    """Whether the system sends the daemon a signal before it ends the daemon at logout."""

    @abstractmethod
    def start_detached(
        self,
        command: Sequence[str],
        *,
        environment: Mapping[str, str] | None = None,
        folder: Path | None = None,
        **streams: Any,
    ) -> Popen[bytes]:
        """Start a process that is not ended by Ctrl-C or by closing the terminal.

        Its working folder is `folder`, or else the root folder.
        """

    def start_read_only(
        self, command: Sequence[str], *, environment: Mapping[str, str] | None = None, **streams: Any
    ) -> Popen[bytes]:
        """Start a detached process that can change no file and open no socket.

        It gets only the variables that converters need. Only if `can_start_read_only` is true.
        """
        raise NotImplementedError

    def can_start_read_only(self) -> bool:
        return False

    def sandbox_gaps(self) -> list[SandboxGap]:
        """List the protections that SECURITY.md names for this system, and that this computer lacks."""
        return []

    @abstractmethod
    def is_running(self, pid: int) -> bool:
        """Tell whether a process of this user has the given id."""

    def command_line(self, pid: int) -> str | None:
        """Return the arguments of a process; None if the system does not tell."""
        import psutil

        try:
            return " ".join(psutil.Process(pid).cmdline())
        except psutil.Error, OSError:
            return None

    def find_launches(self, word: str) -> Iterator[ProcessLaunch]:
        """Yield a `ProcessLaunch` for each visible process that has `word` within one of its arguments."""
        import psutil

        for process in psutil.process_iter():
            try:
                arguments = process.cmdline()
                if any(word in argument for argument in arguments):
                    yield ProcessLaunch(arguments, process.environ(), Path(process.cwd()))
            except psutil.Error, OSError:  # It has ended, or is another user's.
                continue

    @abstractmethod
    def kill_command(self, pid: int, *, force: bool = False) -> str:
        """Return the shell command that ends a process."""

    def memory_bytes(self) -> int:
        """Return the size of this process's resident memory."""
        import psutil

        return int(psutil.Process().memory_info().rss)

    @abstractmethod
    def count_descriptors(self) -> int:
        """Count this process's open files and sockets. On Windows these are its handles."""

    def descriptor_limit(self) -> int | None:
        """Return the number of descriptors that this process may have open, or None if it has no limit."""
        return None

    def prepare_daemon(self, open_files: int) -> None:
        """Tune this process's heap for a long run, and raise its limit of open files to `open_files`."""

    @abstractmethod
    def on_stop_signals(self, loop: AbstractEventLoop, handle: Callable[[Signals], None]) -> None:
        """Call `handle` on the loop whenever the process is asked to end."""

    @abstractmethod
    def exit_on_stop_signals(self) -> None:
        """Raise SystemExit once at Ctrl-C, a kill or a closed terminal, so that the process cleans up."""

    def fork_below_init(self) -> None:
        """As a container's first process, go on in a child, while the parent does the duties of init."""

    def is_main_of_container(self, pid: int) -> bool:
        """Tell whether this process runs in a container that ends with the daemon `pid`."""
        return False

    def notify_service_manager(self, state: str) -> None:
        """Send a state such as READY=1 to a service manager that asks for it, without blocking."""

    def outlive_terminal(self) -> None:
        """Go on running when the terminal of this process closes."""

    def ignore_interrupts(self) -> None:
        """Keep Ctrl-C away from the calling thread, so that the main thread receives it."""

    @abstractmethod
    def lower_priority(self, niceness: int) -> None:
        """Lower this process's CPU priority, by a niceness from 1 (slightly) to 19 (the most)."""

    @abstractmethod
    def limit_resources(self, pid: int, niceness: int, memory_bytes: int) -> None:
        """Lower a process's priority, and limit its memory if the system supports that.

        It is no error if the process has already ended.
        """

    def lower_thread_priority(self) -> None:
        """Lower the CPU priority of the calling thread."""

    def usable_cores(self) -> int:
        """Count the cores that this process may use, which may be fewer than there are."""
        return os.cpu_count() or 1

    def trim_heap(self) -> None:
        """Return the C heap's free pages to the system."""

    @abstractmethod
    def confine(self, memory_bytes: int) -> None:
        """Sandbox this process: limit its memory, and drop as many of its rights as the system allows.

        SECURITY.md has the details.
        """

    @abstractmethod
    def set_exit_timer(self, seconds: int) -> None:
        """End this process after `seconds`, whatever it is doing. 0 cancels the timer."""


class ControlListener(ABC):
    """The daemon's listening socket for the control API, through which commands call the daemon."""

    socket: socket
    proof: Mapping[str, str] = {}
    """Headers for the reply to a client that passed `admit`. They prove that the daemon sent the reply."""

    @abstractmethod
    def admit(self, connection: Any, headers: Mapping[str, str]) -> None:
        """Raise UnsafeSocket unless a request on this socket comes from the user."""


class Network(ABC):
    """Network functions that differ between systems: the control API's socket, ports, routes, firewalls."""

    has_system_ca_file = False
    """Whether OpenSSL's default file of certificate authorities holds the ones that the system trusts."""

    @abstractmethod
    def control_path(self, home: Path) -> Path:
        """Return the file by which commands find the daemon of a home."""

    @abstractmethod
    def listen_for_control(self, path: Path) -> ControlListener:
        """Listen for control connections, replacing the file that a dead daemon left at `path`.

        Raises:
            UnsafeSocket: other users could interfere with the socket.
            FileExistsError: the file at `path` was not made by a daemon.
        """

    @abstractmethod
    def connect_to_control(self, path: Path, seconds: float) -> tuple[socket, Mapping[str, str]]:
        """Connect to the user's own daemon. Return the socket, and the headers that each request needs.

        Raises:
            UnsafeSocket: the socket may belong to another user, or other users could interfere with it.
            FileNotFoundError: there is no file at `path`, so no daemon runs.
            ConnectionRefusedError: the file exists, but no daemon is listening.
        """

    def foreign_account(self, client: tuple[str, int], server: tuple[str, int]) -> str:
        """Name the account that has connected from `client` to `server`, two local IPv4 addresses.

        The name is empty for the user and for root, and on a system that cannot tell. This does not block.
        """
        return ""

    def new_event_loop(self) -> AbstractEventLoop:
        """Make an event loop that supports `add_reader` and duplicated sockets.

        The loop need not support subprocesses.
        """
        import asyncio

        return asyncio.SelectorEventLoop()

    def address_events(self) -> socket | None:
        """Open a socket that receives a message whenever one of this machine's addresses or links changes.

        Return None if the system has no such socket. The caller must then poll for changes.
        """
        return None

    def has_carrier(self, adapter: str) -> bool:
        """Tell whether a network adapter has its link. On most systems, one without has no address."""
        return True

    def is_tunnel(self, adapter: str) -> bool:
        """Tell whether the system says that an adapter has no link with neighbours, as a VPN's has none."""
        return False

    def allow_rebinding(self, listener: socket) -> None:
        """Let a listening socket bind to a port whose previous connections are still closing.

        Binding to a port that is in use still fails.
        """

    @abstractmethod
    def share_port(self, connection: socket) -> None:
        """Let several sockets connect from one port."""

    def machine_id(self) -> str:
        """Return a text that tells this computer from others: the system's own id, or else the host name."""
        from socket import gethostname

        return gethostname()

    @abstractmethod
    def gateway(self) -> str | None:
        """Return the IPv4 address of the default route's router."""

    @abstractmethod
    def routers(self) -> dict[str, str]:
        """Map each IPv4 router to its hardware address, or to "" if that is unknown or not its alone.

        Raise OSError if the routes cannot be read.
        """

    @abstractmethod
    def has_desktop_proxy(self) -> bool:
        """Tell whether the desktop's settings name a proxy that `getproxies` misses, as by a PAC file.

        Settings that cannot be read count as none.
        """

    @abstractmethod
    def firewalls(self, root: Path) -> Iterator[str]:
        """Yield the names of the active firewalls.

        Their rules are not checked, because only administrators may read the rules.
        """


class ServiceManager(Protocol):
    """The system service that runs the daemon of one home. `file` is the path of its definition."""

    @property
    def file(self) -> Path: ...

    def install(self, command: Sequence[str], errors: Path) -> None:
        """Let the system run a command at each login; its standard error goes to a file."""

    def remove(self) -> None: ...

    def start(self) -> None: ...


class Icon(Protocol):
    """The entry for pkn in the system's application menu. It also opens invitation files."""

    def install(self, command: Sequence[str]) -> None:
        """Install the icon, so that a click on it runs `command`, which starts this installation's Python.

        When the user opens an invitation file, the file's path is appended to the command.
        """

    def remove(self) -> None: ...


class Desktop(ABC):
    """The user's desktop and terminal: start at login, icon, notifications, shell and editor."""

    service_manager: Literal["systemd", "launchd"] | None = None
    usual_data_folder: str | None = None
    """The default home folder that platformdirs would choose."""
    has_pager = True
    """Whether the system's own pager shows UTF-8."""
    login_risk: str | None = None
    """Warning for the user about the risks of starting pkn at login, or None.

    On a system with such a warning, pkn does not start at login by default.
    """

    def login_item(self, name: str) -> ServiceManager:
        """Return the object that sets up a program to start at login.

        This is used only on a system without a `service_manager`.
        """
        raise NotImplementedError

    @abstractmethod
    def icon(self) -> Icon: ...

    def prepare_icon_process(self) -> None:
        """Prepare a process that was started by a click on the icon, and so may have no console.

        Afterwards the process can print. Its subprocesses use the same Python program as those of a command
        in a terminal.
        """

    keyboard_path = "/dev/tty"
    """The file that gives what the user types, also while standard input is a pipe."""

    def is_terminal(self, stream: TextIO) -> bool:
        return stream.isatty()

    def prepare_streams(self) -> None:
        """Set up the standard streams to accept any character, and the terminal to obey escape sequences."""

    @abstractmethod
    def notifier(self) -> Notifier:
        """Make the notifier that shows notifications on the desktop."""

    @abstractmethod
    def terminal_name(self, descriptor: int) -> str:
        """Return a name for the terminal at `descriptor`, which is usable as a file name.

        No later terminal gets the same name.
        """

    @abstractmethod
    def shell_quote(self, text: str) -> str:
        """Quote a text as one word of the user's shell."""

    @abstractmethod
    def default_editor(self) -> str:
        """Name the editor to use if the user has chosen none."""

    @abstractmethod
    def run_editor(self, editor: str, path: Path) -> int:
        """Open a file in an editor on the user's terminal, and return the editor's exit status.

        `editor` is the editor's command line.
        """

    def expand_paths(self, word: str) -> list[str]:
        """Expand `~` and wildcards in an argument, where the shell leaves that to programs."""
        return [word]

    def mark_as_downloaded(self, path: Path) -> None:
        """Mark a file as a browser would, so that programs open it with their safety checks."""

    @abstractmethod
    def file_opener(self) -> Callable[[Path], None]:
        """Return a function that opens a file in the default program for its type.

        Raises:
            FileNotFoundError: the system's program for opening files is not installed.
        """


class System(Files, Privacy, Processes, Network, Desktop):
    """The complete interface to one operating system."""
