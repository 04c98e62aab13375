"""A process that analyses the texts of a large import: `python -m pknd.transfer.importing.analysis_process`.

A message is its length and a pickled list, of `Wording` in a request and of `Analysed` in a reply. Only the
daemon has the other end of the socket. The process ends with its input, so also when the daemon is killed.
"""

from __future__ import annotations

import gc
import pickle
import sys
from struct import Struct
from typing import IO

from pknd.library.authoring.analysis import analyse_items

_LENGTH = Struct(">Q")


def message_of(value: object) -> bytes:
    data = pickle.dumps(value)
    return _LENGTH.pack(len(data)) + data


def read_message(source: IO[bytes]) -> bytes | None:
    """Read the pickle of the next message; None if the other side has ended."""
    head = source.read(_LENGTH.size)
    if len(head) < _LENGTH.size:
        return None
    (size,) = _LENGTH.unpack(head)
    data = source.read(size)
    return data if len(data) == size else None


def serve(requests: IO[bytes], replies: IO[bytes]) -> None:
    while (request := read_message(requests)) is not None:
        replies.write(message_of(analyse_items(pickle.loads(request))))  # noqa: S301 - from the daemon
        replies.flush()


if __name__ == "__main__":
    # Analysis makes many containers, and no cycles.
    gc.set_threshold(100_000)
    # Not standard output: anything that a library prints would spoil a reply.
    with open(sys.stdin.fileno(), "wb", closefd=False) as socket:
        serve(sys.stdin.buffer, socket)
