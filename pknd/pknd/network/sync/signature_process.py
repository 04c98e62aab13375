"""A process that verifies signatures. The daemon speaks to it over its pipes.

After each verification a thread has to get the interpreter's lock back, and waits for it behind all others:
with batches that are decoded and written at the same time, a second processor did next to nothing. A process
of its own needs nobody's lock, and one message for hundreds of signatures.

A request is a count (4 bytes, big-endian) and so many signatures: of each the key (32 bytes), the
signature (64), the message's length (4) and the message. The reply is one byte a signature, 1 where it is
valid. The process says `READY` when it can begin. It ends by itself with its input, or when nothing was asked
for `IDLE_SECONDS`.
"""

from __future__ import annotations

import select
import sys
from collections.abc import Iterator, Sequence
from struct import Struct
from typing import BinaryIO

from pkn_protocol.records.signing import SIGNATURE_BYTES, Signed, verify

IDLE_SECONDS = 20.0
READY = b"\x02"
_KEY_BYTES = 32
_COUNT = Struct(">I")
_HEAD = Struct(f">{_KEY_BYTES}s{SIGNATURE_BYTES}sI")


def packed(signed: Sequence[Signed]) -> bytes:
    """A request."""
    parts = [_COUNT.pack(len(signed))]
    for public, message, signature in signed:
        parts += (_HEAD.pack(public, signature, len(message)), message)
    return b"".join(parts)


def _judged(requests: BinaryIO, count: int) -> Iterator[bool]:
    """Verify each as it comes: a request fills the pipe many times, and a busy daemon writes slowly."""
    while count and len(head := requests.read(_HEAD.size)) == _HEAD.size:
        public, signature, size = _HEAD.unpack(head)
        yield verify(public, requests.read(size), signature)
        count -= 1


def serve(requests: BinaryIO, replies: BinaryIO) -> None:
    """Answer until there is nothing more, or nothing for a while."""
    replies.write(READY)
    replies.flush()
    while select.select([requests], [], [], IDLE_SECONDS)[0]:
        head = requests.read(_COUNT.size)
        if len(head) < _COUNT.size:
            return
        replies.write(bytes(_judged(requests, *_COUNT.unpack(head))))
        replies.flush()


if __name__ == "__main__":
    serve(sys.stdin.buffer, sys.stdout.buffer)
