"""Arrays of short ids, and the fallbacks for short ids that collide (SPEC, Reconciliation).

With some 2^32 tries, an author can make two records that have the same short id. Such a collision affects
only this author's rows, for which full digests are then sent.
"""

from collections.abc import Sequence
from hashlib import sha256

import numpy as np

from pkn_protocol.chunks import split_bytes
from pkn_protocol.reconciliation.siphash import Words
from pkn_protocol.records.ids import Cid, ShortId, cid_digest, short_id

DIGEST_BYTES = 32
PRINT_BYTES = 16
"""The length of the fingerprint of a set of ids."""


def shorts_of(ids: Sequence[Cid]) -> Words:
    """Return the short ids of records as an array of little-endian 64-bit integers."""
    return np.frombuffer(b"".join(map(short_id, ids)), "<u8").astype(np.uint64)


def short_ids(words: Words) -> tuple[ShortId, ...]:
    """Convert an array of 64-bit integers back to short ids."""
    return tuple(ShortId(data) for data in split_bytes(words.astype("<u8").tobytes(), 8))


def are_distinct(words: Words) -> bool:
    return len(set(words.tolist())) == len(words)


def print_of(ids: Sequence[Cid]) -> bytes:
    """Return the fingerprint of a set of ids, which tells sets apart even if their short ids are equal."""
    return sha256(b"".join(sorted(map(cid_digest, ids)))).digest()[:PRINT_BYTES]
