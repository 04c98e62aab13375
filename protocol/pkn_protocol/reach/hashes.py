"""Hashes that identify people and invitations, and reveal little to an introducer (SPEC, Reach)."""

from __future__ import annotations

from hashlib import blake2b

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId

HANDLE_BYTES = 16
TICKET_BYTES = 32
TICKET_PREFIX = b"pkn1"
"""The first bytes of a connection that presents a ticket. TLS begins with the byte 22."""


def lookup_hash(author: AuthorId, transcript: bytes) -> bytes:
    """Hash a person's key for one connection. Only a peer that knows the key can recognise the hash."""
    return blake2b(author, key=transcript, digest_size=8, person=b"pkn sought key 1").digest()


def invitation_handle(secret: bytes) -> bytes:
    """Derive the id by which an introducer knows an invitation. The introducer cannot join with it."""
    return blake2b(key=secret, digest_size=HANDLE_BYTES, person=b"pkn introducer 1").digest()


def handle_proof(handle: bytes, transcript: bytes) -> bytes:
    """Compute a proof, valid on one connection, that the sender knows an invitation's handle."""
    return blake2b(transcript, key=handle, digest_size=HANDLE_BYTES, person=b"pkn guest pass 1").digest()


add_aliases(globals())
