"""The backup file format: a header that says who can open it, then an encrypted stream (SPEC, On disk)."""

import io
import unicodedata
from collections.abc import Callable
from hashlib import blake2b
from typing import IO, TYPE_CHECKING

import nacl.bindings
import nacl.exceptions
import nacl.pwhash

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records.bodies import BOX_BYTES, KEY_BYTES
from pkn_protocol.records.cbor import BadEncoding, Value, decode, encode
from pkn_protocol.records.circles import seal_box
from pkn_protocol.records.codec import decode_record, verify_record
from pkn_protocol.records.fields import Fields, RecordError
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.limits import RECORD_BYTES, TIME_MOST
from pkn_protocol.records.model import Device
from pkn_protocol.records.signing import SIGNATURE_BYTES, Ed25519Key, SigningKey, verify
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.clutter import BACKUP_MAGIC

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

MAGIC = BACKUP_MAGIC
FRAME_BYTES = 256 * 1024
"""Plaintext bytes in each encrypted frame. Only the last frame may be shorter."""
SALT_BYTES = nacl.pwhash.argon2id.SALTBYTES
_SIGNATURE_DOMAIN = b"pkn backup v1\n"
_HEADER_LENGTH_FIELD_BYTES = 4
_MAX_HEADER_BYTES = 2 * RECORD_BYTES
_MAX_KEY_BOXES = 2
_SECRETSTREAM_STATE_CLASS = nacl.bindings.crypto_secretstream_xchacha20poly1305_state
_ORDINARY_FRAME_TAG = nacl.bindings.crypto_secretstream_xchacha20poly1305_TAG_MESSAGE
_FINAL_FRAME_TAG = nacl.bindings.crypto_secretstream_xchacha20poly1305_TAG_FINAL
_FRAME_OVERHEAD_BYTES = nacl.bindings.crypto_secretstream_xchacha20poly1305_ABYTES
_STREAM_HEADER_BYTES = nacl.bindings.crypto_secretstream_xchacha20poly1305_HEADERBYTES


class BackupDamaged(DomainError):
    def __init__(self, problem: str) -> None:
        super().__init__("backup-damaged", f"this backup cannot be used: {problem}", "use another one")


@value_class
class Header:
    """The unencrypted header of a backup file."""

    author: AuthorId
    time: int
    key_boxes: tuple[bytes, ...]
    """Encrypted copies of the stream's key: one for the author, and one for the passphrase if any."""
    salt: bytes | None
    """The salt for deriving a key from the passphrase, or None if the backup has no passphrase."""
    encoded: bytes
    """The header's bytes. Their digest is authenticated with each frame, which protects the header."""

    def decrypt_stream_key(self, reader: Ed25519Key) -> bytes | None:
        """Return the stream's key, or None if `reader` opens none of the key boxes."""
        return next((key for box in self.key_boxes if (key := reader.open_box(box)) is not None), None)


def passphrase_key(passphrase: str, salt: bytes) -> Ed25519Key:
    """Derive a key pair from a passphrase by Argon2id. This takes about 1 s and 256 MiB, to slow guessing."""
    normalised = unicodedata.normalize("NFKC", passphrase).encode()
    seed = nacl.pwhash.argon2id.kdf(
        KEY_BYTES,
        normalised,
        salt,
        opslimit=nacl.pwhash.argon2id.OPSLIMIT_MODERATE,
        memlimit=nacl.pwhash.argon2id.MEMLIMIT_MODERATE,
    )
    return Ed25519Key.from_seed(bytes(seed))


class EncryptingWriter(io.RawIOBase):
    """A stream that writes a backup's header, then encrypts all that is written. `finish` ends it."""

    def __init__(
        self,
        file: IO[bytes],
        *,
        author: AuthorId,
        device_record: bytes,
        device_key: SigningKey,
        time: int,
        passphrase: tuple[bytes, bytes] | None,
        random_bytes: Callable[[int], bytes],
    ) -> None:
        """Write the header. `passphrase` is the passphrase's salt and public key."""
        self._file = file
        self.key = random_bytes(KEY_BYTES)
        readers = [DeviceId(author)] + ([] if passphrase is None else [DeviceId(passphrase[1])])
        fields: dict[str, Value] = {
            "author": author,
            "time": time,
            "keys": b"".join(seal_box(self.key, reader, random_bytes(KEY_BYTES)) for reader in readers),
            "device": device_record,
        }
        if passphrase is not None:
            fields["salt"] = passphrase[0]
        # Anyone can make key boxes, so a device of the author signs the header and the stream's key.
        fields["sig"] = device_key.sign(_message_to_sign(encode(fields), self.key))
        header = encode(fields)
        self._header_digest = _digest(header)
        self._state = _SECRETSTREAM_STATE_CLASS()
        stream_header = nacl.bindings.crypto_secretstream_xchacha20poly1305_init_push(self._state, self.key)
        file.write(
            MAGIC + len(header).to_bytes(_HEADER_LENGTH_FIELD_BYTES, "big") + header + bytes(stream_header)
        )
        self._buffer = bytearray()

    def writable(self) -> bool:
        return True

    def write(self, data: ReadableBuffer, /) -> int:
        count = memoryview(data).nbytes
        self._buffer += data
        while len(self._buffer) > FRAME_BYTES:
            self._write_frame(bytes(self._buffer[:FRAME_BYTES]), _ORDINARY_FRAME_TAG)
            del self._buffer[:FRAME_BYTES]
        return count

    def finish(self) -> None:
        """Write the stream's final frame. A backup without that frame is refused as cut short."""
        self._write_frame(bytes(self._buffer), _FINAL_FRAME_TAG)
        self._buffer.clear()

    def _write_frame(self, frame: bytes, tag: int) -> None:
        self._file.write(
            nacl.bindings.crypto_secretstream_xchacha20poly1305_push(
                self._state, frame, self._header_digest, tag
            )
        )


class DecryptingReader(io.RawIOBase):
    """A stream that decrypts a backup. Each frame is authenticated before any of it is returned."""

    def __init__(self, file: IO[bytes], header: Header, key: bytes) -> None:
        self._file = file
        self._header_digest = _digest(header.encoded)
        self._state = _SECRETSTREAM_STATE_CLASS()
        stream_header = file.read(_STREAM_HEADER_BYTES)
        if len(stream_header) != _STREAM_HEADER_BYTES:
            raise BackupDamaged("it is cut short")
        nacl.bindings.crypto_secretstream_xchacha20poly1305_init_pull(self._state, stream_header, key)
        self._unread = memoryview(b"")
        self._ended = False

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer, /) -> int:
        if not self._unread and not self._ended:
            self._read_frame()
        view = memoryview(buffer).cast("B")
        count = min(len(view), len(self._unread))
        view[:count] = self._unread[:count]
        self._unread = self._unread[count:]
        return count

    def verify_to_end(self, progress: Callable[[int], None]) -> None:
        """Read to the end, authenticating every frame. Raises BackupDamaged."""
        while not self._ended:
            self._read_frame()
            progress(self._file.tell())
        self._unread = memoryview(b"")

    def _read_frame(self) -> None:
        sealed = self._file.read(FRAME_BYTES + _FRAME_OVERHEAD_BYTES)
        if not sealed:
            raise BackupDamaged("it is cut short")
        try:
            frame, tag = nacl.bindings.crypto_secretstream_xchacha20poly1305_pull(
                self._state, sealed, self._header_digest
            )
        except nacl.exceptions.CryptoError, ValueError, RuntimeError:
            raise BackupDamaged("it is cut short, or bytes of it were changed") from None
        self._ended = tag == _FINAL_FRAME_TAG
        if self._ended and self._file.read(1):
            raise BackupDamaged("something follows its end")
        self._unread = memoryview(frame)


def read_header(file: IO[bytes]) -> Header:
    """Read a backup's header, and leave the file at the start of the encrypted stream.

    Raises:
        BackupDamaged: the file is not a backup, or its header is changed or cut short.
    """
    if file.read(len(MAGIC)) != MAGIC:
        raise BackupDamaged("it is not a backup of pkn, or a newer version made it")
    length = int.from_bytes(file.read(_HEADER_LENGTH_FIELD_BYTES), "big")
    if length > _MAX_HEADER_BYTES:
        raise BackupDamaged("its header was changed")
    encoded = file.read(length)
    try:
        fields = Fields(decode(encoded, most_bytes=_MAX_HEADER_BYTES))
        author = AuthorId(fields.bytes("author", KEY_BYTES))
        time = fields.integer("time", 0, TIME_MOST)
        boxes = fields.bytes("keys", BOX_BYTES, _MAX_KEY_BOXES * BOX_BYTES)
        salt = fields.optional_bytes("salt", SALT_BYTES, SALT_BYTES)
    except BadEncoding, RecordError:
        raise BackupDamaged("its header was changed, or is cut short") from None
    return Header(author, time, tuple(split_bytes(boxes, BOX_BYTES)), salt, encoded)


def check_origin(header: Header, key: bytes) -> None:
    """Verify that a device of the author signed this backup. Raises BackupDamaged."""
    try:
        value = decode(header.encoded, most_bytes=_MAX_HEADER_BYTES)
        fields = Fields(value)
        record = decode_record(fields.bytes("device", 1, RECORD_BYTES))
        signature = fields.bytes("sig", SIGNATURE_BYTES)
        verify_record(record)
    except BadEncoding, RecordError:
        raise BackupDamaged("its header was changed") from None
    is_signed = isinstance(value, dict) and verify(
        record.body.device if isinstance(record.body, Device) else b"",
        _message_to_sign(
            encode({name: field_value for name, field_value in value.items() if name != "sig"}), key
        ),
        signature,
    )
    if record.author != header.author or not is_signed:
        raise BackupDamaged("it was not made by a device of the person whose it claims to be")


def _message_to_sign(header: bytes, key: bytes) -> bytes:
    return _SIGNATURE_DOMAIN + _digest(header + key)


def _digest(data: bytes) -> bytes:
    return blake2b(data, digest_size=32).digest()
