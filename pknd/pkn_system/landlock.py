"""Linux's Landlock, with which a thread gives up rights to files. See landlock(7)."""

import os
import struct
import sys
from collections.abc import Collection
from contextlib import ExitStack, suppress
from pathlib import Path

assert sys.platform == "linux"

from pkn_system.seccomp import call_kernel, forbid_new_privileges, known_processor

TRUNCATION_VERSION = 3
"""The first version of Landlock that keeps a file from being emptied. It came with Linux 6.2."""

_CREATE_RULESET = 444
_ADD_RULE = 445
_RESTRICT_SELF = 446
_FLAG_VERSION = 1
_RULE_PATH_BENEATH = 1
_WRITE_FILE = 1 << 1
_READ_FILE = 1 << 2
_REMOVE_AND_MAKE = sum(1 << bit for bit in range(4, 13))
"""The rights to remove files and folders, and to make each kind. Renaming and linking need them too."""
_TRUNCATE = 1 << 14
_CONTROL_DEVICE = 1 << 15
_RIGHTS_BY_FIRST_VERSION = {
    1: _READ_FILE | _WRITE_FILE | _REMOVE_AND_MAKE,
    TRUNCATION_VERSION: _TRUNCATE,
    5: _CONTROL_DEVICE,
}
_SCOPE_SIGNAL = 1 << 1
_SCOPE_VERSION = 6


def version() -> int:
    """Return the kernel's version of Landlock, or 0 if it cannot be used."""
    if known_processor() is None:
        return 0
    try:
        return call_kernel(_CREATE_RULESET, 0, 0, _FLAG_VERSION)
    except OSError:  # It is missing or turned off, or a container refuses it.
        return 0


def paths_outside(closed_folders: Collection[Path], program: Path) -> set[Path]:
    """List the files and folders that hold everything but `closed_folders`, since Landlock can only allow.

    The paths have no links. In a folder that cannot be listed, only the way to `program` is known.
    """
    ancestors = {parent for folder in closed_folders for parent in folder.parents}
    paths = {program, *program.parents}
    for ancestor in ancestors:
        with suppress(OSError):
            paths.update(ancestor.iterdir())
    return {path for path in paths - ancestors if not {path, *path.parents}.intersection(closed_folders)}


def forbid_changes(readable_paths: Collection[Path]) -> None:
    """Keep the calling thread and its children from changing files, and from signalling other processes.

    They can read only the files within `readable_paths`. This cannot be undone.
    Open files and the null device stay writable.
    """
    kernel_version = version()
    rights = sum(bits for first, bits in _RIGHTS_BY_FIRST_VERSION.items() if first <= kernel_version)
    scopes = _SCOPE_SIGNAL if kernel_version >= _SCOPE_VERSION else 0
    # An older kernel accepts the fields that it does not know, if they are zero.
    attributes = struct.pack("=QQQ", rights, 0, scopes)
    with ExitStack() as stack:
        ruleset = call_kernel(_CREATE_RULESET, attributes, len(attributes), 0)
        stack.callback(os.close, ruleset)
        _allow(ruleset, _WRITE_FILE, Path(os.devnull))
        for path in readable_paths:
            with suppress(OSError):  # It has vanished, or is out of the user's reach too.
                _allow(ruleset, _READ_FILE, path)
        forbid_new_privileges()
        call_kernel(_RESTRICT_SELF, ruleset, 0)


def _allow(ruleset: int, rights: int, path: Path) -> None:
    # A link may lead to a closed folder.
    descriptor = os.open(path, os.O_PATH | os.O_NOFOLLOW)
    try:
        call_kernel(_ADD_RULE, ruleset, _RULE_PATH_BENEATH, struct.pack("=Qi", rights, descriptor), 0)
    finally:
        os.close(descriptor)
