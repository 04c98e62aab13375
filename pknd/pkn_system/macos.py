"""The system interface for macOS."""

import errno
import fcntl
import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any
from unicodedata import normalize

assert sys.platform == "darwin"

from pkn_system.interface import EntryMark, Icon
from pkn_system.posix import Posix

if TYPE_CHECKING:
    from pkn_system.notifiers.interface import Notifier

_PATH_BUFFER_BYTES = 1024
"""Size of the buffer that `fcntl` fills with a path for F_GETPATH. macOS calls this size MAXPATHLEN."""
_CLOUD_ONLY_FILE_FLAG = 0x40000000
"""The file flag SF_DATALESS: the content is only in the cloud, and reading the file would download it."""
_REMOTE_FILESYSTEM_PREFIXES = ("smbfs", "nfs", "afpfs", "webdav", "ftp", "macfuse", "osxfuse")
"""Prefixes of the file system types that other machines write to."""
_FIREWALL_PROGRAM = "/usr/libexec/ApplicationFirewall/socketfilterfw"


class MacOS(Posix):
    has_recursive_watches = True
    service_manager = "launchd"
    usual_data_folder = "~/Library/Application Support/pkn"
    login_risk = (
        "macOS can keep a program that starts at login off the local network. "
        "If your colleagues are gone after a restart, turn this off again."
    )
    _opener = "open"

    def icon(self) -> Icon:
        from pkn_system.icons.applet import Applet

        return Applet()

    def sync_file(self, descriptor: int) -> None:
        try:
            # fsync(2) leaves the data in the drive's cache.
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
        except OSError:
            # Network and FAT volumes do not know the command.
            os.fsync(descriptor)

    def drop_cached(self, descriptor: int) -> None:
        # This keeps later reads and writes out of the cache. Some network volumes do not know the command.
        with suppress(OSError):
            fcntl.fcntl(descriptor, fcntl.F_NOCACHE, 1)

    def real_folder(self, path: Path) -> Path:
        resolved_folder = super().real_folder(path)
        with suppress(OSError):
            descriptor = self.open_descriptor(resolved_folder)
            try:
                path_buffer = fcntl.fcntl(descriptor, fcntl.F_GETPATH, bytes(_PATH_BUFFER_BYTES))
            finally:
                os.close(descriptor)
            return Path(os.fsdecode(path_buffer.partition(b"\0")[0]))
        return resolved_folder

    def real_name(self, folder: Path, name: str) -> str:
        try:
            file_stat = os.lstat(folder / name)
            names = os.listdir(folder)  # noqa: PTH208 - names alone
            if name in names:
                return name
            variants = [candidate for candidate in names if _folded(candidate) == _folded(name)]
            return next(
                (
                    candidate
                    for candidate in variants
                    if os.path.samestat(os.lstat(folder / candidate), file_stat)
                ),
                name,
            )
        except OSError:
            return name

    def entry_mark(self, entry: os.DirEntry[str]) -> EntryMark | None:
        with suppress(OSError):
            if entry.is_file(follow_symlinks=False) and entry.stat().st_flags & _CLOUD_ONLY_FILE_FLAG:
                return "cloud"
        return super().entry_mark(entry)

    def remote_volume_type(self, path: Path) -> str | None:
        kind = _partition_of(path).fstype
        return str(kind) if kind.startswith(_REMOTE_FILESYSTEM_PREFIXES) else None

    def disks_of(self, path: Path) -> frozenset[str]:
        partition = _partition_of(path.resolve())
        if not partition.device.startswith("/dev/"):
            return frozenset([] if partition.fstype == "tmpfs" else [partition.device])
        return _disks_beneath(partition.device, partition.mountpoint)

    def confine(self, memory_bytes: int) -> None:
        import psutil

        # The kernel refuses a limit below what is mapped, and the shared libraries alone map many gigabytes.
        # The allocator may also reserve 128 MiB for each core.
        reserve_bytes = (psutil.cpu_count() or 1) * 128 * 1024**2
        super().confine(psutil.Process().memory_info().vms + reserve_bytes + memory_bytes)

    def mark_as_downloaded(self, path: Path) -> None:
        import subprocess

        # Flags, time and program. Python has no call for attributes on macOS.
        quarantine_value = f"0081;{int(path.stat().st_mtime):x};pkn;"
        command = ["/usr/bin/xattr", "-w", "com.apple.quarantine", quarantine_value, str(path.absolute())]
        if subprocess.run(command, capture_output=True, check=False).returncode:
            raise OSError(errno.ENOTSUP, "This volume keeps no attributes")

    def notifier(self) -> Notifier:
        from pkn_system.notifiers.apple_script import ScriptNotifier

        return ScriptNotifier()

    def machine_id(self) -> str:
        import ctypes

        host_uuid = ctypes.create_string_buffer(16)
        timeout = (ctypes.c_long * 2)(5, 0)
        if ctypes.CDLL(None).gethostuuid(host_uuid, timeout) != 0:
            return super().machine_id()
        return host_uuid.raw.hex()

    def gateway(self) -> str | None:
        from pkn_system.gateways import command_output, gateway_of_bsd

        return gateway_of_bsd(command_output("/sbin/route", "-n", "get", "default"))

    def routers(self) -> dict[str, str]:
        from pkn_system.gateways import (
            command_output,
            neighbours_of_macos,
            required_output,
            routers_of_bsd,
            with_hardware_addresses,
        )

        gateways = routers_of_bsd(required_output("/usr/sbin/netstat", "-rn", "-f", "inet"))
        # Newer releases hide or mask the table of `arp`, but keep their own record of each router.
        listed = command_output("/usr/sbin/scutil", given="list State:/Network/Service/[^/]+/IPv4\n")
        requests = "".join(f"show {key}\n" for key in listed.split() if key.startswith("State:"))
        recorded = neighbours_of_macos(command_output("/usr/sbin/scutil", given=requests))
        routers = with_hardware_addresses(gateways, recorded)
        if unknown := [router for router, hardware in routers.items() if not hardware]:
            routers |= with_hardware_addresses(unknown, command_output("/usr/sbin/arp", "-an"))
        return routers

    def has_desktop_proxy(self) -> bool:
        from pkn_system.gateways import command_output
        from pkn_system.proxies import macos_has_pac_file

        with suppress(OSError):
            return macos_has_pac_file(command_output("/usr/sbin/scutil", "--proxy"))
        return False

    def firewalls(self, root: Path) -> Iterator[str]:
        import subprocess

        from pkn_system.firewall import MAC_BLOCKING_ALL

        answer = subprocess.run([_FIREWALL_PROGRAM, "--getglobalstate"], capture_output=True, check=False)
        # The words before the number differ between states and releases.
        if b"State = 2" in answer.stdout:
            yield MAC_BLOCKING_ALL
        elif b"State = 1" in answer.stdout:
            yield "macOS's firewall"


def _folded(name: str) -> str:
    """Return what the disk compares: it keeps a name's letter case and Unicode form, but ignores both."""
    return normalize("NFD", name).casefold()


def _partition_of(path: Path) -> Any:
    import psutil

    partitions = psutil.disk_partitions(all=True)
    enclosing = (partition for partition in partitions if path.is_relative_to(partition.mountpoint))
    return max(enclosing, key=lambda partition: len(partition.mountpoint))


@lru_cache
def _disks_beneath(device: str, mount_point: str) -> frozenset[str]:
    """Ask the system for a volume's disks. `mount_point` tells apart two volumes that had one number."""
    import plistlib
    import subprocess

    answer = subprocess.run(
        ["/usr/sbin/diskutil", "info", "-plist", device], capture_output=True, check=False
    )
    if answer.returncode:
        raise OSError(errno.ENODEV, f"the system does not know the disk of {mount_point}")
    facts = plistlib.loads(answer.stdout)
    # A disk in memory is an image too. An image file usually lies on the user's own disk.
    if facts.get("BusProtocol") == "Disk Image":
        return frozenset()
    stores = [store["APFSPhysicalStore"] for store in facts.get("APFSPhysicalStores", [])] or [device]
    return frozenset(re.findall(r"disk\d+", " ".join(stores)))
