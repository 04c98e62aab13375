"""The mounts of Linux, and the disks beneath them. See proc_pid_mountinfo(5)."""

import os
import re
import sys
from pathlib import Path
from typing import NamedTuple

assert sys.platform == "linux"

_REMOTE_FILESYSTEM_PREFIXES = (
    "nfs",
    "cifs",
    "smb",
    "9p",
    "afs",
    "ceph",
    "glusterfs",
    "davfs",
    "vboxsf",
    "vmhgfs",
    "fuse.",
)
"""Prefixes of the file system types that other machines write to."""
_LOCAL_FUSE_PREFIXES = (
    "fuse.ext",
    "fuse.ntfs",
    "fuse.exfat",
    "fuse.gocryptfs",
    "fuse.encfs",
    "fuse.mergerfs",
)
_PASSING_FILESYSTEMS = ("tmpfs", "ramfs", "devtmpfs", "overlay", "fuse.fuse-overlayfs")
"""Types that end with a restart, or with their container."""
_VIEW_FILESYSTEMS = ("ecryptfs", "fuse.gocryptfs", "fuse.encfs", "fuse.cryfs", "fuse.bindfs", "fuse.mergerfs")
"""Types that show another folder. One that does not name it is taken to lie beside its mount point."""
_MOUNT_TABLE = Path("/proc/self/mountinfo")
_BLOCK_DEVICES = Path("/sys/dev/block")


class Mount(NamedTuple):
    point: Path
    device_number: str
    kind: str
    source: str

    @property
    def is_remote(self) -> bool:
        kind = self.kind
        return kind.startswith(_REMOTE_FILESYSTEM_PREFIXES) and not kind.startswith(_LOCAL_FUSE_PREFIXES)


def mount_of(path: Path) -> Mount:
    """Find the mount that holds a resolved path. Raises OSError."""
    enclosing = []
    folders = {str(folder) for folder in (path, *path.parents)}
    for line in os.fsdecode(_MOUNT_TABLE.read_bytes()).splitlines():
        head, _, tail = line.partition(" - ")
        _, _, device_number, _, point, *_ = map(_unescape, head.split(" "))
        kind, source, *_ = map(_unescape, tail.split(" "))
        if point in folders:
            enclosing.append(Mount(Path(point), device_number, kind, source))
    if not enclosing:
        raise FileNotFoundError(f"no mount holds {path}")
    # A later mount hides an earlier one at the same point.
    return max(reversed(enclosing), key=lambda mount: len(mount.point.parts))


def disks_of(path: Path) -> frozenset[str]:
    mount = mount_of(path.resolve())
    source = Path(mount.source)
    if mount.kind in _PASSING_FILESYSTEMS:
        return frozenset()
    if mount.kind == "zfs":
        return frozenset(source.parts[:1])
    if mount.kind in ("9p", "drvfs") and mount.source.startswith("C:"):
        # WSL keeps its own disk in a file on that drive.
        return disks_of(Path("/"))
    if mount.kind.startswith(_VIEW_FILESYSTEMS):
        is_named = source.is_absolute() and source.is_dir() and not source.is_relative_to(mount.point)
        return disks_of(source if is_named else mount.point.parent)
    if mount.is_remote:
        return frozenset([mount.source])
    device_number = mount.device_number
    if source.is_block_device():
        # Each subvolume of btrfs has a number of its own.
        number = source.stat().st_rdev
        device_number = f"{os.major(number)}:{os.minor(number)}"
    device = _BLOCK_DEVICES / device_number
    return _disks_beneath(device.resolve()) if device.exists() else frozenset([mount.source])


def _disks_beneath(device: Path) -> frozenset[str]:
    """Follow a block device's folder in sysfs through partitions, encryption, LVM, RAID and image files."""
    if (device / "partition").exists():
        return _disks_beneath(device.parent)
    if device.name.startswith(("ram", "zram")):
        return frozenset()
    if (image := device / "loop/backing_file").exists():
        return disks_of(Path(os.fsdecode(image.read_bytes().rstrip(b"\n"))))
    if lower_devices := list(device.glob("slaves/*")):
        return frozenset().union(*(_disks_beneath(lower.resolve()) for lower in lower_devices))
    return frozenset([device.name])


def _unescape(field: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), field)
