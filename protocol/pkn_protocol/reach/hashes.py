"""Names for people and invitations that tell an introducer no more than it needs (SPEC, Reach)."""

from __future__ import annotations

from hashlib import blake2b

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId

HANDLE_BYTES = 16
TICKET_BYTES = 32
TICKET_PREFIX = b"pkn1"
"""Begins a connection that shows a ticket. TLS begins with the byte 22."""


def lookup_hash(author: AuthorId, transcript: bytes) -> bytes:
    """Name a person on one connection, recognisably only for those who know the person's key."""
    return blake2b(author, key=transcript, digest_size=8, person=b"pkn sought key 1").digest()


def invitation_handle(secret: bytes) -> bytes:
    """Derive what an introducer knows of an invitation. The introducer cannot join with it."""
    return blake2b(key=secret, digest_size=HANDLE_BYTES, person=b"pkn introducer 1").digest()


def handle_proof(handle: bytes, transcript: bytes) -> bytes:
    """Prove the handle of an invitation on one connection."""
    return blake2b(transcript, key=handle, digest_size=HANDLE_BYTES, person=b"pkn guest pass 1").digest()


add_aliases(globals())
