"""The system interface for Linux."""

import os
import struct
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

assert sys.platform == "linux", "pkn runs on Linux, macOS and Windows"

from pkn_system import mounts
from pkn_system.interface import Icon, ProcessLaunch, SandboxGap
from pkn_system.posix import Posix

if TYPE_CHECKING:
    from socket import socket
    from subprocess import Popen

    from pkn_system.notifiers.interface import Notifier

_THREAD_NICENESS = 5
"""Niceness of background threads, which gives each a third of the CPU weight of the event loop's thread.

The event loop can then handle new records sooner while a background thread reads large contents.
"""
_M_ARENA_MAX = -8
"""`M_ARENA_MAX` of glibc's malloc.h."""
_NETLINK_ADDRESS_GROUPS = 0x111
"""Netlink groups for links and addresses: `RTMGRP_LINK`, `RTMGRP_IPV4_IFADDR` and `RTMGRP_IPV6_IFADDR`.

See rtnetlink(7).
"""
_SIOCGIFFLAGS = 0x8913
_IFF_POINTOPOINT, _IFF_RUNNING, _IFF_NOARP = 0x10, 0x40, 0x80
"""The request for an adapter's flags, and the flag of a working link. See netdevice(7)."""
_AT_FDCWD = -100
_AT_SYMLINK_NOFOLLOW = 0x100
_STATX_BTIME = 0x800
_STATX_BYTES = 256
_STATX_STRUCT_FORMAT = "=I76xqI"
"""Format with which `struct` unpacks `stx_mask` and `stx_btime` from the result of statx(2).

Python has no wrapper for that system call.
"""
_CONVERTER_VARIABLES = (
    *("PATH", "HOME", "USER", "TMPDIR", "TZ", "LANG", "LC_", "LOCPATH", "LOCALE_", "GUIX_LOCPATH", "XDG_"),
    *("LD_", "OMP_", "OPENBLAS_", "TESSDATA_", "pandoc_"),
    *("PYTHON", "CONDA_PREFIX", "ASDF_", "MISE_DATA_DIR"),  # for wrappers
)
"""Beginnings of the variables by which a converter finds its files and threads. Others may hold passwords."""


@cache
def _statx() -> Callable[..., int] | None:
    import ctypes

    return getattr(ctypes.CDLL(None), "statx", None)


class Linux(Posix):
    has_system_ca_file = True
    service_manager = "systemd"
    usual_data_folder = "~/.local/share/pkn"
    _opener = "xdg-open"
    _closed_folders: frozenset[Path] = frozenset()

    def close_to_sandbox(self, folder: Path) -> None:
        self._closed_folders |= {folder.resolve()}

    def icon(self) -> Icon:
        from pkn_system.icons.desktop_entry import DesktopEntry

        return DesktopEntry()

    def drop_cached(self, descriptor: int) -> None:
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)

    def birth_time(self, path: Path | str, file_stat: os.stat_result) -> int | None:
        import ctypes

        if (statx := _statx()) is None:
            return None
        reply = ctypes.create_string_buffer(_STATX_BYTES)
        if statx(_AT_FDCWD, os.fsencode(path), _AT_SYMLINK_NOFOLLOW, _STATX_BTIME, reply):
            return None
        mask, seconds, nanoseconds = struct.unpack_from(_STATX_STRUCT_FORMAT, reply)
        return int(seconds * 10**9 + nanoseconds) if mask & _STATX_BTIME else None

    def remote_volume_type(self, path: Path) -> str | None:
        try:
            mount = mounts.mount_of(path)
        except OSError:
            return None
        return mount.kind if mount.is_remote else None

    def disks_of(self, path: Path) -> frozenset[str]:
        return mounts.disks_of(path)

    def is_running(self, pid: int) -> bool:
        # A zombie waits to be collected, which in a container without an init may take for ever.
        return super().is_running(pid) and _stat_field(pid, 3) != "Z"

    def command_line(self, pid: int) -> str | None:
        try:
            return os.fsdecode(Path(f"/proc/{pid}/cmdline").read_bytes()).replace("\0", " ")
        except OSError:
            return None

    def find_launches(self, word: str) -> Iterator[ProcessLaunch]:
        for process in Path("/proc").glob("[0-9]*"):
            try:
                arguments = _read_nul_separated(process / "cmdline")
                if any(word in argument for argument in arguments):
                    variables = [entry.partition("=") for entry in _read_nul_separated(process / "environ")]
                    environment = {name: value for name, _, value in variables}
                    yield ProcessLaunch(arguments, environment, (process / "cwd").readlink())
            except OSError:  # It has ended, or is another user's.
                continue

    def memory_bytes(self) -> int:
        resident_pages = int(Path("/proc/self/statm").read_bytes().split()[1])
        return resident_pages * os.sysconf("SC_PAGE_SIZE")

    def prepare_daemon(self, open_files: int) -> None:
        super().prepare_daemon(open_files)
        # A heap for each thread would keep 2 to 3 MiB unused, and the interpreter runs one at a time.
        _call_glibc("mallopt", _M_ARENA_MAX, 1)

    def fork_below_init(self) -> None:
        from pkn_system.init import fork_below_init

        fork_below_init()

    def is_main_of_container(self, pid: int) -> bool:
        # A daemon of `pkn up` has a session of its own.
        is_in_first_session = _stat_field(pid, 6) == _stat_field(1, 6)
        return is_in_first_session and "pknd" in (self.command_line(1) or "")

    def notify_service_manager(self, state: str) -> None:
        from socket import AF_UNIX, SOCK_DGRAM, SOCK_NONBLOCK, socket

        if address := os.environ.get("NOTIFY_SOCKET"):
            with socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK) as notify_socket:
                # An @ stands for the abstract namespace.
                notify_socket.sendto(state.encode(), f"\0{address[1:]}" if address[0] == "@" else address)

    def limit_resources(self, pid: int, niceness: int, memory_bytes: int) -> None:
        import resource

        super().limit_resources(pid, niceness, memory_bytes)
        # The kernel may share the CPU among sessions first. A process's own niceness then does nothing.
        with suppress(OSError):
            if os.getsid(pid) == pid:
                Path(f"/proc/{pid}/autogroup").write_text(str(niceness), "ascii")
        for limit, value in {resource.RLIMIT_AS: memory_bytes, resource.RLIMIT_CORE: 0}.items():
            with suppress(ValueError, OSError):  # a lower limit holds already
                resource.prlimit(pid, limit, (value, value))

    def confine(self, memory_bytes: int) -> None:
        # This loads modules, which needs files.
        has_filters = "calls" not in self.sandbox_gaps()
        super().confine(memory_bytes)
        if has_filters:
            from pkn_system.seccomp import allow_only_computing

            allow_only_computing()

    def start_read_only(
        self, command: Sequence[str], *, environment: Mapping[str, str] | None = None, **streams: Any
    ) -> Popen[bytes]:
        from concurrent.futures import ThreadPoolExecutor

        from pkn_system import landlock, seccomp

        variables = {
            name: value
            for name, value in (environment or os.environ).items()
            if name.startswith(_CONVERTER_VARIABLES)
        }
        readable_paths = landlock.paths_outside(self._closed_folders, Path(command[0]).resolve())

        def restrict_thread_and_start() -> Popen[bytes]:
            landlock.forbid_changes(readable_paths)
            # Through a socket, another program could be asked to change files.
            if seccomp.is_available():
                seccomp.refuse_sockets_and_attributes()
            return self.start_detached(command, environment=variables, **streams)

        # The child inherits the restrictions of the thread that starts it, and that thread ends here.
        with ThreadPoolExecutor(1, "pkn-confine") as thread:
            return thread.submit(restrict_thread_and_start).result()

    def can_start_read_only(self) -> bool:
        return "writes" not in self.sandbox_gaps()

    def sandbox_gaps(self) -> list[SandboxGap]:
        try:
            from pkn_system import landlock, seccomp
        except ImportError, OSError:  # This Python lacks ctypes, or is linked statically.
            return ["calls", "writes"]
        gaps: list[SandboxGap] = [] if seccomp.is_available() else ["calls"]
        landlock_version = landlock.version()
        if not landlock_version:
            gaps.append("writes")
        elif landlock_version < landlock.TRUNCATION_VERSION:
            gaps.append("truncation")
        return gaps

    def lower_thread_priority(self) -> None:
        with suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), _THREAD_NICENESS)

    def usable_cores(self) -> int:
        return len(os.sched_getaffinity(0))

    def trim_heap(self) -> None:
        _call_glibc("malloc_trim", 0)

    def notifier(self) -> Notifier:
        from pkn_system.notifiers.session_bus import BusNotifier

        return BusNotifier()

    def foreign_account(self, client: tuple[str, int], server: tuple[str, int]) -> str:
        from pkn_system import socket_owners

        if not socket_owners.is_available():
            return ""
        owner = socket_owners.owner_of(client, server)
        if owner is None:
            return "unknown"
        return "" if owner in (0, os.geteuid()) else str(owner)

    def machine_id(self) -> str:
        with suppress(OSError):
            if machine_id := Path("/etc/machine-id").read_text("ascii", "replace").strip():
                return machine_id
        return super().machine_id()

    def gateway(self) -> str | None:
        from pkn_system.gateways import gateway_of_linux

        return gateway_of_linux(Path("/proc/net/route").read_text("ascii", "replace"))

    def routers(self) -> dict[str, str]:
        from pkn_system.gateways import routers_of_linux, with_hardware_addresses

        routes, neighbours = (
            Path("/proc/net", name).read_text("ascii", "replace") for name in ("route", "arp")
        )
        return with_hardware_addresses(routers_of_linux(routes), neighbours)

    def address_events(self) -> socket | None:
        from socket import AF_NETLINK, SOCK_NONBLOCK, SOCK_RAW, socket

        with suppress(OSError), socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK) as netlink_socket:
            netlink_socket.bind((0, _NETLINK_ADDRESS_GROUPS))
            return netlink_socket.dup()
        return None

    def has_carrier(self, adapter: str) -> bool:
        return bool(self._adapter_flags(adapter) & _IFF_RUNNING)

    def is_tunnel(self, adapter: str) -> bool:
        return bool(self._adapter_flags(adapter) & (_IFF_POINTOPOINT | _IFF_NOARP))

    def _adapter_flags(self, adapter: str) -> int:
        import fcntl
        import struct
        from socket import SOCK_DGRAM, socket

        # An adapter that has just gone has lost its addresses too.
        with suppress(OSError), socket(type=SOCK_DGRAM) as probe:
            reply = fcntl.ioctl(probe, _SIOCGIFFLAGS, struct.pack("16s24x", os.fsencode(adapter)))
            [flags] = struct.unpack_from("16xH", reply)
            return int(flags)
        return _IFF_RUNNING

    def has_desktop_proxy(self) -> bool:
        from pkn_system.gateways import command_output
        from pkn_system.proxies import gnome_has_proxy, kde_has_proxy

        if os.environ.get("auto_proxy"):  # noqa: SIM112
            return True
        kde_file = Path(os.environ.get("XDG_CONFIG_HOME") or "~/.config", "kioslaverc")
        with suppress(OSError, RuntimeError):
            if kde_has_proxy(kde_file.expanduser().read_text("utf-8", "replace")):
                return True
        with suppress(OSError):
            return gnome_has_proxy(command_output("gsettings", "get", "org.gnome.system.proxy", "mode"))
        return False

    def firewalls(self, root: Path) -> Iterator[str]:
        ufw = root / "etc" / "ufw" / "ufw.conf"
        if ufw.exists() and "ENABLED=yes" in ufw.read_text("utf-8", "replace").split():
            yield "ufw"
        if any((root / "run" / name).exists() for name in ("firewalld", "firewalld.pid")):
            yield "firewalld"

    def terminal_name(self, descriptor: int) -> str:
        # With the session's start, since names and process ids are used again.
        return f"{super().terminal_name(descriptor)}-{_stat_field(os.getsid(0), 22)}"


def _call_glibc(name: str, *arguments: int) -> None:
    """Call a function of glibc. Do nothing if the system's C library lacks the function."""
    import ctypes

    if (function := getattr(ctypes.CDLL(None), name, None)) is not None:
        function(*arguments)


def _read_nul_separated(file: Path) -> list[str]:
    return os.fsdecode(file.read_bytes()).rstrip("\0").split("\0")


def _stat_field(pid: int, number: int) -> str:
    """Return a field of /proc/PID/stat, numbered as in proc(5), or an empty text if it cannot be read.

    The fields are counted from the last closing parenthesis, because field 2 may contain spaces and
    parentheses.
    """
    try:
        return Path(f"/proc/{pid}/stat").read_text("ascii", "replace").rpartition(")")[2].split()[number - 3]
    except OSError, IndexError:
        return ""
