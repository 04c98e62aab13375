"""Linux's filters of system calls, for x86-64 and arm64. See seccomp(2).

A refused call fails with ENOSYS, as on an old kernel. Libraries expect that, and fall back to other calls.
"""

import ctypes
import errno
import os
import struct
import sys
from collections.abc import Mapping
from typing import NamedTuple

assert sys.platform == "linux"


class CallNumbers(NamedTuple):
    """A system call's number on each processor. None means that the processor lacks the call."""

    x86_64: int | None
    aarch64: int | None


COMPUTING_CALLS = {
    # Open pipes. musl's streams use the vector forms.
    "read": CallNumbers(0, 63),
    "readv": CallNumbers(19, 65),
    "pread64": CallNumbers(17, 67),
    "write": CallNumbers(1, 64),
    "writev": CallNumbers(20, 66),
    "lseek": CallNumbers(8, 62),
    "close": CallNumbers(3, 57),
    # C libraries implement fstat by any of these, and `Path.exists` raises on an unusual error.
    "fstat": CallNumbers(5, 80),
    "newfstatat": CallNumbers(262, 79),
    "statx": CallNumbers(332, 291),
    "stat": CallNumbers(4, None),
    "lstat": CallNumbers(6, None),
    "getcwd": CallNumbers(79, 17),
    # Memory.
    "brk": CallNumbers(12, 214),
    "mmap": CallNumbers(9, 222),
    "mremap": CallNumbers(25, 216),
    "munmap": CallNumbers(11, 215),
    "mprotect": CallNumbers(10, 226),
    "madvise": CallNumbers(28, 233),
    # Threads that exist already. glibc ends the process if one that is just starting cannot call rseq.
    "futex": CallNumbers(202, 98),
    "sched_yield": CallNumbers(24, 124),
    "sched_getaffinity": CallNumbers(204, 123),
    "getcpu": CallNumbers(309, 168),
    "membarrier": CallNumbers(324, 283),
    "rseq": CallNumbers(334, 293),
    "set_robust_list": CallNumbers(273, 99),
    # The process's own signals. `alarm` is setitimer on arm64 and with musl.
    "rt_sigaction": CallNumbers(13, 134),
    "rt_sigprocmask": CallNumbers(14, 135),
    "rt_sigreturn": CallNumbers(15, 139),
    "sigaltstack": CallNumbers(131, 132),
    "restart_syscall": CallNumbers(219, 128),
    "alarm": CallNumbers(37, None),
    "setitimer": CallNumbers(38, 103),
    # Clocks, which need a call in some virtual machines.
    "clock_gettime": CallNumbers(228, 113),
    "clock_getres": CallNumbers(229, 114),
    "gettimeofday": CallNumbers(96, 169),
    "time": CallNumbers(201, None),
    "nanosleep": CallNumbers(35, 101),
    "clock_nanosleep": CallNumbers(230, 115),
    # Facts whose callers expect no failure. glibc's qsort asks sysinfo for the size of the memory.
    "getpid": CallNumbers(39, 172),
    "gettid": CallNumbers(186, 178),
    "getuid": CallNumbers(102, 174),
    "geteuid": CallNumbers(107, 175),
    "getgid": CallNumbers(104, 176),
    "getegid": CallNumbers(108, 177),
    "getrusage": CallNumbers(98, 165),
    "times": CallNumbers(100, 153),
    "sysinfo": CallNumbers(99, 179),
    "uname": CallNumbers(63, 160),
    "getrandom": CallNumbers(318, 278),
    "exit": CallNumbers(60, 93),
    "exit_group": CallNumbers(231, 94),
}
"""The calls that a process needs to compute, and to talk through its open pipes."""
SOCKET_CALLS = {
    "socket": CallNumbers(41, 198),
    "socketpair": CallNumbers(53, 199),
    "io_uring_setup": CallNumbers(425, 425),
}
"""The calls that can make a socket."""
ATTRIBUTE_CALLS = {
    "chmod": CallNumbers(90, None),
    "fchmod": CallNumbers(91, 52),
    "fchmodat": CallNumbers(268, 53),
    "fchmodat2": CallNumbers(452, 452),
    "chown": CallNumbers(92, None),
    "fchown": CallNumbers(93, 55),
    "lchown": CallNumbers(94, None),
    "fchownat": CallNumbers(260, 54),
    "utime": CallNumbers(132, None),
    "utimes": CallNumbers(235, None),
    "futimesat": CallNumbers(261, None),
    "utimensat": CallNumbers(280, 88),
    "setxattr": CallNumbers(188, 5),
    "lsetxattr": CallNumbers(189, 6),
    "fsetxattr": CallNumbers(190, 7),
    "setxattrat": CallNumbers(463, 463),
    "removexattr": CallNumbers(197, 14),
    "lremovexattr": CallNumbers(198, 15),
    "fremovexattr": CallNumbers(199, 16),
    "removexattrat": CallNumbers(466, 466),
    "file_setattr": CallNumbers(469, 469),
}
"""The calls that change a file's mode, owner, dates, flags or access list. Landlock does not cover them."""
_IOCTL_CALL = CallNumbers(16, 29)
_FLAG_REQUESTS = (0x40086602, 0x401C5820)
"""FS_IOC_SETFLAGS and FS_IOC_FSSETXATTR, the requests of ioctl by which chattr changes a file's flags."""

_SECCOMP_CALL = CallNumbers(317, 277)
_AUDIT_ARCH_BY_PROCESSOR = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}
_FIRST_X32_CALL = 0x40000000
"""x86-64 has a second set of numbers for the same calls, from this one on."""
_PR_SET_NO_NEW_PRIVS = 38
_SET_MODE_FILTER = 1
_FILTER_FLAG_TSYNC = 1
_RETURN_ALLOW = 0x7FFF0000
_RETURN_REFUSAL = 0x00050000 | errno.ENOSYS
_OFFSET_OF_NUMBER = 0
_OFFSET_OF_ARCH = 4
_OFFSET_OF_SECOND_ARGUMENT = 24
_BPF_LOAD = 0x20
_BPF_JUMP_IF_EQUAL = 0x15
_BPF_JUMP_IF_AT_LEAST = 0x35
_BPF_RETURN = 0x06
_INSTRUCTION = struct.Struct("HBBI")
"""`struct sock_filter`: an operation, the instructions to skip if true and if false, and a value."""

_libc = ctypes.CDLL(None, use_errno=True)


def call_kernel(number: int, *arguments: int | bytes) -> int:
    """Make a system call that Python has no wrapper for. Bytes are passed by their address."""
    words = [value if isinstance(value, bytes) else ctypes.c_long(value) for value in (number, *arguments)]
    return _check_result(_libc.syscall(*words))


def forbid_new_privileges() -> None:
    """Make setuid programs powerless for this thread and its children. Only then may a user confine them."""
    _check_result(_libc.prctl(_PR_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0))))


def known_processor() -> str | None:
    """Return the name of this process's processor, or None if its numbers are not listed here."""
    machine = os.uname().machine
    # A 32-bit Python on a 64-bit kernel has other numbers.
    is_64_bit = struct.calcsize("P") == 8
    return machine if is_64_bit and machine in _AUDIT_ARCH_BY_PROCESSOR else None


def is_available() -> bool:
    """Tell whether this process may install filters."""
    if (processor := known_processor()) is None:
        return False
    try:
        call_kernel(getattr(_SECCOMP_CALL, processor), _SET_MODE_FILTER, _FILTER_FLAG_TSYNC, 0)
    except OSError as error:
        # Only a kernel that has filters objects to the null address.
        return error.errno == errno.EFAULT
    return False


def allow_only_computing() -> None:
    """Refuse all other calls than `COMPUTING_CALLS`, in all threads of this process."""
    _install_filter(COMPUTING_CALLS, listed=_RETURN_ALLOW, other=_RETURN_REFUSAL, flags=_FILTER_FLAG_TSYNC)


def refuse_sockets_and_attributes() -> None:
    """Refuse `SOCKET_CALLS`, `ATTRIBUTE_CALLS` and `_FLAG_REQUESTS` in this thread and its children."""
    _install_filter(SOCKET_CALLS | ATTRIBUTE_CALLS, listed=_RETURN_REFUSAL, other=_RETURN_ALLOW, flags=0)


def _install_filter(calls: Mapping[str, CallNumbers], *, listed: int, other: int, flags: int) -> None:
    if (processor := known_processor()) is None:
        raise OSError(errno.ENOSYS, "the system calls of this processor are unknown")
    code = _compile_filter(processor, calls, listed, other)
    buffer = ctypes.create_string_buffer(code)
    program = struct.pack("HP", len(code) // _INSTRUCTION.size, ctypes.addressof(buffer))
    forbid_new_privileges()
    if thread := call_kernel(getattr(_SECCOMP_CALL, processor), _SET_MODE_FILTER, flags, program):
        raise OSError(errno.ESRCH, f"thread {thread} cannot take the filter")


def _compile_filter(processor: str, calls: Mapping[str, CallNumbers], listed: int, other: int) -> bytes:
    instructions = [
        (_BPF_LOAD, 0, 0, _OFFSET_OF_ARCH),
        (_BPF_JUMP_IF_EQUAL, 1, 0, _AUDIT_ARCH_BY_PROCESSOR[processor]),
        (_BPF_RETURN, 0, 0, _RETURN_REFUSAL),
        (_BPF_LOAD, 0, 0, _OFFSET_OF_NUMBER),
        (_BPF_JUMP_IF_AT_LEAST, 0, 1, _FIRST_X32_CALL),
        (_BPF_RETURN, 0, 0, _RETURN_REFUSAL),
    ]
    for call in calls.values():
        if (number := getattr(call, processor)) is not None:
            instructions += [(_BPF_JUMP_IF_EQUAL, 0, 1, number), (_BPF_RETURN, 0, 0, listed)]
    instructions += [
        (_BPF_JUMP_IF_EQUAL, 1, 0, getattr(_IOCTL_CALL, processor)),
        (_BPF_RETURN, 0, 0, other),
        (_BPF_LOAD, 0, 0, _OFFSET_OF_SECOND_ARGUMENT),
    ]
    for request in _FLAG_REQUESTS:
        instructions += [(_BPF_JUMP_IF_EQUAL, 0, 1, request), (_BPF_RETURN, 0, 0, _RETURN_REFUSAL)]
    instructions.append((_BPF_RETURN, 0, 0, other))
    return b"".join(_INSTRUCTION.pack(*instruction) for instruction in instructions)


def _check_result(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
