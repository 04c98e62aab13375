"""XChaCha20-Poly1305 for chunks, by the library that is faster at their size. Both give the same bytes.

OpenSSL takes a third of libsodium's time for 1 MiB. It has only ChaCha20-Poly1305, so the long nonce is
turned into a subkey and a short nonce here (draft-irtf-cfrg-xchacha).
"""

from __future__ import annotations

import struct

import nacl.bindings
import nacl.exceptions
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.ciphers.algorithms import ChaCha20

LARGE_BYTES = 64 * 1024
"""The size from which OpenSSL is used, since it then saves clearly more than the subkey costs."""
_CHACHA_CONSTANT = b"expand 32-byte k"
_EIGHT_UINT32 = struct.Struct("<8I")


def encrypt(key: bytes, nonce: bytes, plaintext: bytes, associated: bytes) -> bytes:
    """Return the ciphertext with its tag."""
    if len(plaintext) < LARGE_BYTES:
        return nacl.bindings.crypto_aead_xchacha20poly1305_ietf_encrypt(plaintext, associated, nonce, key)
    cipher, short_nonce = _derive_cipher(key, nonce)
    return cipher.encrypt(short_nonce, plaintext, associated)


def decrypt(key: bytes, nonce: bytes, sealed: bytes, associated: bytes) -> bytes:
    """Return the plaintext. Raises ValueError if the tag is wrong."""
    try:
        if len(sealed) < LARGE_BYTES:
            return nacl.bindings.crypto_aead_xchacha20poly1305_ietf_decrypt(sealed, associated, nonce, key)
        cipher, short_nonce = _derive_cipher(key, nonce)
        return cipher.decrypt(short_nonce, sealed, associated)
    except (nacl.exceptions.CryptoError, InvalidTag) as error:
        raise ValueError("the tag is wrong") from error


def _derive_cipher(key: bytes, nonce: bytes) -> tuple[ChaCha20Poly1305, bytes]:
    # HChaCha20 is the first and last row of a ChaCha20 block, before the input is added to it.
    block = Cipher(ChaCha20(key, nonce[:16]), None).encryptor().update(bytes(64))
    pairs = zip(
        _EIGHT_UINT32.unpack(block[:16] + block[48:]),
        _EIGHT_UINT32.unpack(_CHACHA_CONSTANT + nonce[:16]),
        strict=True,
    )
    subkey = _EIGHT_UINT32.pack(*((word - added) & 0xFFFFFFFF for word, added in pairs))
    return ChaCha20Poly1305(subkey), bytes(4) + nonce[16:]
