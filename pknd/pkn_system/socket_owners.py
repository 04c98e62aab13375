"""Lookup of the account that owns a TCP socket on this Linux machine. See sock_diag(7)."""

import errno
import os
import socket
import struct
import sys
from functools import cache

assert sys.platform == "linux"

_NETLINK_SOCK_DIAG = 4
_SOCK_DIAG_BY_FAMILY = 20
_FLAG_REQUEST = 1
_LISTENING = 10
_NO_ADDRESS = ("0.0.0.0", 0)  # noqa: S104 - the remote end of a listener
_ALL_BITS = 0xFFFFFFFF
_REQUEST = struct.Struct("=IHH8x BB2xI 4s16s16s 4xII")
"""`nlmsghdr` and `inet_diag_req_v2`, which name one socket by its ports and addresses."""
_REPLY = struct.Struct("=4xH10x xB62x II")
"""The type from `nlmsghdr`, and the state, user and inode from `inet_diag_msg`."""
_REPLY_BYTES = 4096
_UNSUPPORTED_ERRORS = (errno.EAFNOSUPPORT, errno.EPROTONOSUPPORT, errno.EPERM, errno.EACCES)


@cache
def is_available() -> bool:
    """Tell whether the kernel knows the owners of local connections."""
    # Under WSL the browser's socket belongs to Windows.
    if "microsoft" in os.uname().release.lower():
        return False
    try:
        with socket.create_server(("127.0.0.1", 0)) as probe:
            return owner_of(probe.getsockname(), _NO_ADDRESS) is not None
    except OSError as error:
        # A passing failure, as for lack of descriptors, must not turn the check off.
        if error.errno not in _UNSUPPORTED_ERRORS:
            raise
        return False


def owner_of(local: tuple[str, int], remote: tuple[str, int]) -> int | None:
    """Return the user id of the socket at `local` that is connected to `remote`, or None if none is open."""
    ports = struct.pack("!HH", local[1], remote[1])
    header = (_REQUEST.size, _SOCK_DIAG_BY_FAMILY, _FLAG_REQUEST)
    selection = (socket.AF_INET, socket.IPPROTO_TCP, _ALL_BITS)
    addresses = (socket.inet_aton(local[0]), socket.inet_aton(remote[0]))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_SOCK_DIAG) as kernel:
        kernel.send(_REQUEST.pack(*header, *selection, ports, *addresses, _ALL_BITS, _ALL_BITS))
        # The kernel answers within the call that sends.
        reply = kernel.recv(_REPLY_BYTES, socket.MSG_DONTWAIT)
    kind, state, user, inode = _REPLY.unpack_from(reply.ljust(_REPLY.size, b"\0"))
    # Without such a connection the kernel answers with the port's listener. A closed socket passes as root's.
    is_substitute = state == _LISTENING and remote != _NO_ADDRESS
    return int(user) if kind == _SOCK_DIAG_BY_FAMILY and inode and not is_substitute else None
