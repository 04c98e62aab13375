"""Volumes whose changes the system does not tell."""

from __future__ import annotations

import os
import sys
from pathlib import Path

_SILENT = ("nfs", "cifs", "smb", "9p", "afs", "ceph", "glusterfs", "davfs", "vboxsf", "vmhgfs", "fuse.")
"""Beginnings of types of file systems that other machines write to."""
_LOCAL = ("fuse.ext", "fuse.ntfs", "fuse.exfat", "fuse.gocryptfs", "fuse.encfs", "fuse.mergerfs")


def silent_volume(path: Path) -> str | None:
    """Return the type of the file system if its changes may come without events. Only Linux lists it."""
    if sys.platform != "linux":
        return None
    try:
        mounts = Path("/proc/self/mounts").read_bytes().splitlines()
    except OSError:
        return None
    best, kind = b"", ""
    folder = os.fsencode(path)
    for line in mounts:
        _, place, found, *_ = line.split(b" ")
        # Spaces and the like are octal escapes there.
        place = place.replace(b"\\040", b" ").replace(b"\\011", b"\t").replace(b"\\134", b"\\")
        inside = place == b"/" or folder == place or folder.startswith(place + b"/")
        if inside and len(place) >= len(best):
            best, kind = place, found.decode("ascii", "replace")
    return kind if kind.startswith(_SILENT) and not kind.startswith(_LOCAL) else None
