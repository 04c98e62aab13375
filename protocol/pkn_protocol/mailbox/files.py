"""The format that a mailbox's files share (SPEC, Mailbox, Files).

A file has a name, a header, a *cover* (its signed metadata) and an encrypted body.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from enum import StrEnum
from hashlib import blake2b, sha256, shake_256

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records import xchacha
from pkn_protocol.records.cbor import CidLink, Value, decode, encode
from pkn_protocol.records.circles import grant_boxes
from pkn_protocol.records.codec import decode_record, verify_record
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import CID_BYTES, KEY_BYTES, AuthorId, Cid, DeviceId
from pkn_protocol.records.limits import TIME_MOST
from pkn_protocol.records.model import Device
from pkn_protocol.records.payload import SEAL_BYTES
from pkn_protocol.records.signing import SIGNATURE_BYTES, Ed25519Key, SigningKey, is_valid_public_key, verify
from pkn_protocol.teams.changes import CHANGE_BYTES
from pkn_protocol.teams.log import MAX_CHANGES
from pkn_protocol.values import value_class

MAX_FILE_BYTES = 32 * 1024 * 1024
"""Size limit of a file. A larger file is never read.

The limit leaves room for a letter that carries the longest possible log of membership changes.
"""
MAX_FILE_NAMES = 4096
"""Limit on the file names in one list."""
MAX_NAME_BYTES = 48
_FILE_MAGIC_PREFIX = b"pkn mailbox 1\n"
_SIGNING_CONTEXT = b"pkn mailbox cover 1"
_MAX_FIELDS_BYTES = 1024 * 1024
"""Size limit of one CBOR map.

Longer data is stored as plain byte strings (frames), which take no extra memory when they are decoded.
"""
_MARK_BYTES = 8
_SLOT_BYTES = CID_BYTES + 2 * KEY_BYTES + SEAL_BYTES
_MAX_SLOTS = 16_384
_LENGTH_BYTES = 4
_ZERO_NONCE = bytes(24)
"""The nonce for every encryption. A fixed nonce is safe, since each key encrypts only one plaintext."""


class FileKind(StrEnum):
    LETTER = "letter"
    """A device's copy of the team's membership changes, with keys for each member."""
    NOTICE = "notice"
    """A letter without keys, which tells of a member's removal or of the mailbox's move."""
    PACK = "pack"
    """A batch of sealed records."""
    RECEIPT = "receipt"
    """A device's report of what it has read, refused or found damaged."""
    KNOCK = "knock"
    """A guest's request to join."""
    REFUSAL = "refusal"
    """An admin's rejection of a request to join."""
    DECISION = "decision"
    """An admin's answer to a request by a used-up link: the guest waits, or is refused."""
    PARCEL = "parcel"
    """The keys and records that a device's user has written for one member alone."""
    PART = "part"
    """Some blocks of a payload that is too large for a pack."""


_FILE_NAME = re.compile(rf"({'|'.join(FileKind)})-[0-9a-f]{{32}}\.pkn")


class BadFile(ValueError):
    """Bytes that are no valid file of a mailbox."""


@value_class
class LockMarks:
    """The short hashes (marks) in a file's header that tell a reader which secrets decrypt the file.

    The first mark identifies the secret for the file's metadata (the cover). Any further marks identify the
    secrets for a pack's body.
    """

    nonce: bytes
    marks: tuple[bytes, ...]

    @staticmethod
    def of(nonce: bytes, secrets: Iterable[bytes]) -> LockMarks:
        return LockMarks(nonce, tuple(_secret_mark(nonce, secret) for secret in secrets))

    def find_cover_secret(self, secrets: Iterable[bytes]) -> bytes | None:
        """Return the one of `secrets` that opens the cover, or None."""
        return next((secret for secret in secrets if _secret_mark(self.nonce, secret) == self.marks[0]), None)

    def find_body_secrets(self, secrets: Iterable[bytes]) -> list[bytes] | None:
        """Return those of `secrets` that open the body, in order, or None if any is missing."""
        by_mark = {_secret_mark(self.nonce, secret): secret for secret in secrets}
        return [by_mark[mark] for mark in self.marks[1:]] if by_mark.keys() >= set(self.marks[1:]) else None


@value_class
class Cover:
    """The signed metadata of a mailbox file."""

    secret: bytes
    """The secret that decrypts the cover.

    It is the id of the first change in the team's log, or the public key of an invitation link.
    """
    author: AuthorId
    device: DeviceId
    time: int
    heads: tuple[Cid, ...] = ()
    """The ids of the newest membership changes that the file is based on."""
    replaces: tuple[str, ...] = ()
    digest: bytes = b""
    """A hash by which the writer of a letter or parcel tells whether the file is still up to date."""


@value_class
class KeySlot:
    """The keys that a letter or parcel gives to one recipient."""

    secret: bytes
    body_key: bytes
    ring_key: bytes
    """The key that decrypts the recipient's key ring, which is the list of their epoch secrets."""


@value_class
class FileSigner:
    """A device's signing key, and the `device` record that ties it to its author."""

    key: SigningKey
    device_record: bytes


def parse_file_kind(name: str) -> FileKind | None:
    """Return the kind that a file name states.

    Return None for the files of other programs, and for the conflict copies that sync clients make.
    """
    match = _FILE_NAME.fullmatch(name)
    return FileKind(match[1]) if match else None


def make_file_name(kind: FileKind, data: bytes) -> str:
    """Return the name for a file: its kind, and a hash of `data`."""
    return f"{kind}-{sha256(data).hexdigest()[:32]}.pkn"


def seal_file(
    kind: FileKind,
    cover: Cover,
    body: Sequence[bytes],
    signer: FileSigner,
    seed: bytes,
    *,
    secrets: Sequence[bytes] = (),
    ring_keys: Mapping[bytes, bytes] | None = None,
    body_key: bytes | None = None,
) -> bytes:
    """Encrypt and sign a file, and return its bytes. `seed` is 32 random bytes.

    A pack needs `secrets`, and a letter needs `ring_keys`, with one key for each recipient. A parcel also
    brings the `body_key` for its slots, which must never have sealed anything else.
    """
    ephemeral_key = Ed25519Key.from_seed(derive_key(b"ephemeral", seed))
    nonce = ephemeral_key.public
    slots = b""
    if ring_keys is None:
        body_key = derive_key(b"body", nonce, cover.secret, *secrets)
    else:
        body_key = body_key or derive_key(b"letter", seed)
        slots = _seal_slots(
            ephemeral_key, {recipient: cover.secret + body_key + key for recipient, key in ring_keys.items()}
        )
    header = join_frames([nonce, b"".join(LockMarks.of(nonce, (cover.secret, *secrets)).marks), slots])
    box = seal(body_key, join_frames(body), cover.author + cover.device)
    fields = write_fields(
        device=signer.device_record,
        time=cover.time,
        heads=[CidLink(head) for head in cover.heads],
        replaces=cover.replaces,
        digest=cover.digest,
    )
    signature = signer.key.sign(_bytes_to_sign(kind, cover.secret, header, fields, box))
    return _FILE_MAGIC_PREFIX + join_frames(
        [header, seal(derive_key(b"cover", nonce, cover.secret), signature + fields), box]
    )


class SealedFile:
    """An encrypted file, opened step by step. The constructor and all methods raise only BadFile."""

    def __init__(self, kind: FileKind, data: bytes) -> None:
        if not data.startswith(_FILE_MAGIC_PREFIX) or len(data) > MAX_FILE_BYTES:
            raise BadFile("no file of this version")
        with errors_as_bad_file():
            self._header, self._cover, self._box = split_frames(data, 3, start=len(_FILE_MAGIC_PREFIX))
            nonce, marks, slots = split_frames(self._header, 3)
        if not is_valid_public_key(nonce) or len(marks) != _MARK_BYTES * (3 if kind is FileKind.PACK else 1):
            raise BadFile("the header does not fit the kind")
        self.kind = kind
        self.lock = LockMarks(nonce, tuple(split_evenly(marks, _MARK_BYTES, 3)))
        self._slots = split_evenly(slots, _SLOT_BYTES, _MAX_SLOTS)

    def open_slot(self, keys: Iterable[Ed25519Key]) -> KeySlot | None:
        """Decrypt the slot that is addressed to one of `keys`. Return None if there is none."""
        for key in keys:
            slot_key = derive_key(b"slot", self.lock.nonce, key.public, key.agree(self.lock.nonce))
            for slot in self._slots:
                with suppress(BadFile):
                    plaintext = unseal(slot_key, slot)
                    return KeySlot(
                        plaintext[:CID_BYTES], plaintext[CID_BYTES:-KEY_BYTES], plaintext[-KEY_BYTES:]
                    )
        return None

    def open_cover(self, secret: bytes) -> Cover:
        """Decrypt the cover and verify its signature, which protects the whole file."""
        plaintext = unseal(derive_key(b"cover", self.lock.nonce, secret), self._cover)
        signature = plaintext[:SIGNATURE_BYTES]
        encoded_fields = plaintext[SIGNATURE_BYTES:]
        with errors_as_bad_file():
            fields = read_fields(encoded_fields)
            author, device = verify_device_record(fields.bytes("device", 1, CHANGE_BYTES))
            if not verify(
                device, _bytes_to_sign(self.kind, secret, self._header, encoded_fields, self._box), signature
            ):
                raise BadFile("the signature is wrong")
            return Cover(
                secret,
                author,
                device,
                fields.integer("time", 0, TIME_MOST),
                fields.records("heads", MAX_CHANGES),
                fields.texts("replaces", MAX_FILE_NAMES, MAX_NAME_BYTES),
                fields.bytes("digest", 0, KEY_BYTES),
            )

    def open_body(
        self, cover: Cover, secrets: Sequence[bytes] = (), slot: KeySlot | None = None
    ) -> list[bytes]:
        key = slot.body_key if slot else derive_key(b"body", self.lock.nonce, cover.secret, *secrets)
        return split_frames(unseal(key, self._box, cover.author + cover.device))


def verify_device_record(block: bytes) -> tuple[AuthorId, DeviceId]:
    """Verify a `device` record, and return its author and device. Raises ValueError."""
    record = decode_record(block)
    verify_record(record)
    if not isinstance(record.body, Device) or not record.understood:
        raise BadFile("a device record is expected")
    return record.author, record.body.device


def derive_key(label: bytes, *parts: bytes) -> bytes:
    """Hash a label and some values into 32 bytes, for use as a key or digest."""
    return blake2b(join_frames([label, *parts]), digest_size=KEY_BYTES, person=b"pkn mailbox key1").digest()


def seal(key: bytes, plaintext: bytes, associated: bytes = b"") -> bytes:
    return xchacha.encrypt(key, _ZERO_NONCE, plaintext, associated)


def unseal(key: bytes, box: bytes, associated: bytes = b"") -> bytes:
    with errors_as_bad_file():
        return xchacha.decrypt(key, _ZERO_NONCE, box, associated)


def join_frames(frames: Iterable[bytes]) -> bytes:
    """Concatenate byte strings, each after its length."""
    return b"".join(part for frame in frames for part in (len(frame).to_bytes(_LENGTH_BYTES), frame))


def split_frames(data: bytes, limit: int = 65_536, *, start: int = 0) -> list[bytes]:
    frames: list[bytes] = []
    while start < len(data):
        begin = start + _LENGTH_BYTES
        start = begin + int.from_bytes(data[start:begin])
        if start > len(data) or len(frames) == limit:
            raise BadFile("a frame is cut off, or there are too many")
        frames.append(data[begin:start])
    return frames


def split_evenly(data: bytes, size: int, limit: int) -> list[bytes]:
    """Split data into at most `limit` pieces of exactly `size` bytes. Raises BadFile."""
    if len(data) % size or len(data) > size * limit:
        raise BadFile("an entry is cut off, or there are too many")
    return split_bytes(data, size)


def write_fields(**fields: Value) -> bytes:
    """Encode keyword arguments as a CBOR map, and leave out those that are empty lists."""
    return encode({name: value for name, value in fields.items() if value not in ([], ())})


def read_fields(frame: bytes) -> Fields:
    return Fields(decode(frame, most_bytes=_MAX_FIELDS_BYTES))


@contextmanager
def errors_as_bad_file() -> Iterator[None]:
    """Turn the errors of all decoders into BadFile."""
    try:
        yield
    except ValueError as error:
        raise BadFile(str(error)) from error


def _seal_slots(ephemeral: Ed25519Key, keys_by_recipient: Mapping[bytes, bytes]) -> bytes:
    # An admin can add any 32 bytes as a person.
    slots = [
        seal(derive_key(b"slot", ephemeral.public, recipient, ephemeral.agree(recipient)), keys)
        for recipient, keys in keys_by_recipient.items()
        if is_valid_public_key(recipient)
    ]
    padding_slot_count = grant_boxes(len(slots)) - len(slots)
    padding = shake_256(derive_key(b"padding", ephemeral.seed)).digest(padding_slot_count * _SLOT_BYTES)
    return b"".join(sorted([*slots, *split_evenly(padding, _SLOT_BYTES, padding_slot_count)]))


def _secret_mark(nonce: bytes, secret: bytes) -> bytes:
    return derive_key(b"mark", nonce, secret)[:_MARK_BYTES]


def _bytes_to_sign(kind: FileKind, secret: bytes, header: bytes, fields: bytes, box: bytes) -> bytes:
    return _SIGNING_CONTEXT + derive_key(kind.encode(), secret, header, fields, sha256(box).digest())
