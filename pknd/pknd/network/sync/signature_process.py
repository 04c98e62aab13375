"""A process that verifies signatures. The daemon speaks to it over its pipes.

After each verification a thread has to get the GIL back, and waits for it behind all other threads. While
batches were decoded and written at the same time, a second CPU therefore did next to nothing. A separate
process needs no shared lock, and one message for hundreds of signatures.

A request has for each signature the key (32 bytes), the signature (64), the message's length (4) and the
message. The reply is one byte a signature, 1 where it is valid.
"""

from __future__ import annotations

import io
from collections.abc import Sequence
from struct import Struct

from pkn_protocol.records.signing import SIGNATURE_BYTES, Signed, verify
from pknd.base.worker import Pipes

_KEY_BYTES = 32
_HEADER = Struct(f">{_KEY_BYTES}s{SIGNATURE_BYTES}sI")


def encode_request(signatures: Sequence[Signed]) -> bytes:
    """Encode the request to verify some signatures."""
    return b"".join(
        _HEADER.pack(key, signature, len(message)) + message for key, message, signature in signatures
    )


def _verify_request(request: bytes) -> bytes:
    source = io.BytesIO(request)
    verdicts = []
    while header := source.read(_HEADER.size):
        public_key, signature, size = _HEADER.unpack(header)
        verdicts.append(verify(public_key, source.read(size), signature))
    return bytes(verdicts)


if __name__ == "__main__":
    Pipes.to_daemon().serve(_verify_request)
