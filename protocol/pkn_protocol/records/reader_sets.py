"""Reader sets: circles for a fixed set of people whom the owner names (SPEC, Circles, Reader sets)."""

from base64 import b32encode
from collections.abc import Iterable, Mapping
from dataclasses import field
from hashlib import blake2b

import nacl.bindings
import nacl.exceptions

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records import limits
from pkn_protocol.records.bodies import KEY_BYTES, NONCE_BYTES
from pkn_protocol.records.cbor import BadEncoding, decode, encode
from pkn_protocol.records.circles import EpochKey, circle_granted, only_member
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.names import member_name, read_member_name
from pkn_protocol.values import value_class

SET_PREFIX = "several people "
"""The beginning of a set's audience. It is plain English, since releases up to 0.10 print the audience."""
READERS_FIELD = "readers"
MAX_NAMED_READERS = 10
"""Limit on the readers in a set. More people need a team, whose members can change."""
MAX_OWN_SETS = 100
"""Limit on the sets that one person begins. Each costs its readers a grant and a proof per connection."""
MAX_SETS_PER_OWNER = 2 * MAX_OWN_SETS
"""Limit on one person's sets that a reader accepts. Computers that are apart may exceed `MAX_OWN_SETS`."""
_NAME_HASH_BYTES = 16
_KEY_CHECK_BYTES = 8


@value_class
class ReaderSet:
    """The people for whom `owner` writes, with the names from their profiles as the owner has seen them."""

    owner: AuthorId
    readers: frozenset[AuthorId]
    names: Mapping[AuthorId, str] = field(default_factory=dict)

    @property
    def audience(self) -> str:
        people = self.owner + pack_readers(self.readers)
        digest = blake2b(people, digest_size=_NAME_HASH_BYTES, person=b"pkn reader set 1").digest()
        return SET_PREFIX + b32encode(digest).decode().rstrip("=").lower()


def is_reader_set(audience: str | None) -> bool:
    return audience is not None and audience.startswith(SET_PREFIX) and "/" not in audience


def is_for_named_people(audience: str | None) -> bool:
    """Tell whether an audience is one person or a reader set."""
    return is_reader_set(audience) or only_member(audience or "") is not None


def is_addressed_to(audience: str | None, reader: AuthorId) -> bool:
    """Tell whether another person's record, which `reader` has opened, is for `reader` by name."""
    return is_reader_set(audience) or only_member(audience or "") == reader


def pack_readers(readers: Iterable[AuthorId]) -> bytes:
    return b"".join(sorted(readers))


def unpack_reader_set(owner: AuthorId, audience: str, packed: bytes) -> ReaderSet | None:
    """Decode a list of readers. Return None unless it is the list that `audience` stands for."""
    readers = frozenset(map(AuthorId, split_bytes(packed, KEY_BYTES)))
    if len(packed) != len(readers) * KEY_BYTES or not 1 < len(readers) <= MAX_NAMED_READERS:
        return None
    reader_set = ReaderSet(owner, readers)
    return reader_set if owner not in readers and reader_set.audience == audience else None


def checked_key(audience: str, seed: bytes) -> EpochKey:
    """Make a set's key from 32 random bytes. It ends with a check value, which `is_stray_key` tests."""
    random_part = seed[: KEY_BYTES - _KEY_CHECK_BYTES]
    check = blake2b(
        audience.encode(), digest_size=_KEY_CHECK_BYTES, key=random_part, person=b"pkn set key    1"
    )
    return EpochKey(random_part + check.digest())


def is_stray_key(audience: str, key: EpochKey) -> bool:
    """Tell whether a release that does not know sets has begun this key for one.

    Such a release never ends the key, not even after a block. So no reader may get it.
    """
    return is_reader_set(audience) and checked_key(audience, key.secret) != key


def seal_readers(reader_set: ReaderSet, epoch: EpochKey, nonce: bytes) -> bytes:
    """Encrypt a set as the field `readers` of a grant. `nonce` is 24 random bytes."""
    names = "/".join(member_name(reader_set.names.get(reader, "")) for reader in sorted(reader_set.readers))
    box = nacl.bindings.crypto_aead_xchacha20poly1305_ietf_encrypt(
        encode({"readers": pack_readers(reader_set.readers), "names": names}),
        epoch.tag + reader_set.owner,
        nonce,
        _list_key(epoch, nonce),
    )
    return nonce + bytes(box)


def open_readers(grant: Record, epoch: EpochKey) -> ReaderSet | None:
    """Decrypt the set in a grant. Return None if it is absent, invalid, or not that of the grant's circle."""
    sealed = grant.extra.get(READERS_FIELD)
    if not isinstance(sealed, bytes):
        return None
    nonce = sealed[:NONCE_BYTES]
    try:
        content = nacl.bindings.crypto_aead_xchacha20poly1305_ietf_decrypt(
            sealed[NONCE_BYTES:], epoch.tag + grant.author, nonce, _list_key(epoch, nonce)
        )
        fields = Fields(decode(bytes(content), most_bytes=limits.RECORD_BYTES))
        packed = fields.bytes("readers", 0, MAX_NAMED_READERS * KEY_BYTES)
        names = fields.text("names", limits.RECORD_BYTES, least=0).split("/")
    except nacl.exceptions.CryptoError, BadEncoding, BadField, ValueError, TypeError:
        return None
    reader_set = unpack_reader_set(grant.author, circle_granted(grant) or "", packed)
    if reader_set is None:
        return None
    pairs = zip(sorted(reader_set.readers), map(read_member_name, names), strict=False)
    return ReaderSet(grant.author, reader_set.readers, {reader: name for reader, name in pairs if name})


def _list_key(epoch: EpochKey, nonce: bytes) -> bytes:
    return blake2b(nonce, digest_size=KEY_BYTES, key=epoch.secret, person=b"pkn readers    1").digest()
