"""The splitting of payloads into blocks, and their encryption for circles (SPEC, Payloads).

A payload of up to 1 MiB is one raw block. A larger payload is cut into chunks of 1 MiB, of which the last may
be shorter.

The chunks are the leaves of a tree of *manifests*. A manifest is a block that lists up to 1,024 children. The
tree has as few levels as possible, so each size of payload has exactly one valid shape.
"""

from collections.abc import Sequence
from itertools import batched

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records import xchacha
from pkn_protocol.records.cbor import BadEncoding, CidLink, decode, encode
from pkn_protocol.records.fields import BadField, Fields, checked_integer, checked_link, checked_list
from pkn_protocol.records.ids import Cid, dag_cbor_cid, is_raw_cid, is_record_cid
from pkn_protocol.values import value_class

BLOCK_BYTES = 1024 * 1024
"""The size of a chunk: large enough that headers do not matter, small enough to verify before storing."""
FAN_OUT = 1024
MANIFEST_BYTES = 64 * 1024
"""Size limit of a manifest.

It leaves room for 1,024 entries and the map around them. An entry has a link of 41 bytes, and a length of at
most 9 bytes.
"""
SEAL_BYTES = 16
"""The size of an encrypted chunk's authentication tag."""
SEALED_CHUNK_BYTES = BLOCK_BYTES - SEAL_BYTES
"""The size of the plaintext in an encrypted chunk. With the authentication tag, it fills one block."""
MAX_CARRIED_BYTES = 100 * 1024 * 1024
"""Size limit of a payload in a mailbox or parcel. Larger ones go over connections only."""

_CHUNK_DOMAIN = b"pkn payload chunk v1"
_NONCE_BYTES = 24
_MANIFEST_PREFIX = b"\xa2\x61v\x01\x67entries"
"""The first bytes of every manifest: a map of two fields, the shorter name first."""


class BadManifest(ValueError):
    """Raised for a manifest that does not have the shape that its payload's size requires."""

    code = "bad-manifest"


class BadChunk(ValueError):
    """Raised for an encrypted chunk that its key does not decrypt."""

    code = "bad-chunk"


@value_class
class ManifestEntry:
    """A manifest's entry for one child block."""

    cid: Cid
    length: int
    """The number of payload bytes that the child covers, counted after any encryption."""


def stored_size(size: int, *, sealed: bool) -> int:
    """Return the size of a payload as stored. Encryption adds 16 bytes to each chunk."""
    if not sealed:
        return size
    return size + SEAL_BYTES * max(1, -(-size // SEALED_CHUNK_BYTES))


def chunk_count(stored: int) -> int:
    """Return the number of chunks for a payload of `stored` bytes. An empty payload has one empty chunk."""
    return max(1, -(-stored // BLOCK_BYTES))


def tree_levels(stored: int) -> int:
    """Return the number of manifest levels above the leaves, which is 0 for a single raw block."""
    levels = 0
    count = chunk_count(stored)
    while count > 1:
        levels = levels + 1
        count = -(-count // FAN_OUT)
    return levels


def build_tree(leaves: Sequence[ManifestEntry]) -> tuple[Cid, list[tuple[Cid, bytes]]]:
    """Build the tree of manifests over `leaves`.

    Return the CID of the root, and a (CID, block) pair for each manifest, lowest level first.
    """
    manifests: list[tuple[Cid, bytes]] = []
    level = list(leaves)
    while len(level) > 1:
        parents: list[ManifestEntry] = []
        for children in batched(level, FAN_OUT):
            block = encode({"entries": [[CidLink(entry.cid), entry.length] for entry in children], "v": 1})
            cid = dag_cbor_cid(block)
            manifests.append((cid, block))
            parents.append(ManifestEntry(cid, sum(entry.length for entry in children)))
        level = parents
    return level[0].cid, manifests


def is_manifest(block: bytes) -> bool:
    """Tell whether a DAG-CBOR block begins like a manifest. No record does."""
    return block.startswith(_MANIFEST_PREFIX)


def decode_manifest(block: bytes, *, stored: int, level: int) -> tuple[ManifestEntry, ...]:
    """Decode a manifest that lies `level` levels (1 or more) above the leaves and covers `stored` bytes.

    Raises:
        BadManifest: the manifest does not have the shape that `level` and `stored` require. So a tree cannot
            grow beyond its payload's size.
    """
    try:
        fields = Fields(decode(block, most_bytes=MANIFEST_BYTES))
        fields.integer("v", 1, 1)
        pairs = checked_list(fields.take("entries"), "entries", 1, FAN_OUT)
        entries = []
        for pair in pairs:
            cid, length = checked_list(pair, "entries", 2, 2)
            entries.append(
                ManifestEntry(checked_link(cid, "entries"), checked_integer(length, "entries", 0, stored))
            )
    except (BadEncoding, BadField) as error:
        raise BadManifest(f"not a manifest: {error}") from error
    if fields.rest:
        raise BadManifest("a field that is not known")
    bytes_per_entry = BLOCK_BYTES * FAN_OUT ** (level - 1)
    expected_lengths = [bytes_per_entry] * (stored // bytes_per_entry) + (
        [stored % bytes_per_entry] if stored % bytes_per_entry else []
    )
    if [entry.length for entry in entries] != expected_lengths:
        raise BadManifest("its lengths are not those of the tree for this size")
    if not all(is_raw_cid(entry.cid) if level == 1 else is_record_cid(entry.cid) for entry in entries):
        raise BadManifest("an entry of the wrong kind for its level")
    return tuple(entries)


def seal_chunk(key: bytes, number: int, plaintext: bytes) -> bytes:
    """Encrypt chunk `number` of a payload under the payload's own key.

    The chunk's number serves as the nonce. That is safe, since each key is used for only one payload. It also
    means that encrypting the same chunk of the original file again gives the same block.
    """
    nonce = number.to_bytes(_NONCE_BYTES, "little")
    return xchacha.encrypt(key, nonce, plaintext, _CHUNK_DOMAIN)


def open_chunk(key: bytes, number: int, block: bytes) -> bytes:
    """Decrypt chunk `number`.

    Raises:
        BadChunk: the block was not sealed with this key and number.
    """
    nonce = number.to_bytes(_NONCE_BYTES, "little")
    try:
        return xchacha.decrypt(key, nonce, block, _CHUNK_DOMAIN)
    except (ValueError, TypeError) as error:
        raise BadChunk("a chunk does not open with its payload's key") from error


def cut(data: bytes, *, key: bytes | None) -> list[bytes]:
    """Split a payload in memory into its leaf blocks, and encrypt them if there is a key."""
    chunk_bytes = BLOCK_BYTES if key is None else SEALED_CHUNK_BYTES
    chunks = split_bytes(data, chunk_bytes) or [b""]
    if key is None:
        return chunks
    return [seal_chunk(key, number, chunk) for number, chunk in enumerate(chunks)]
