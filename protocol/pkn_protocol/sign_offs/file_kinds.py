"""The kind of an exported file, by its first bytes. This loads no cryptography."""

from __future__ import annotations

HEADER_BYTES = 64


def is_proof_file(header: bytes) -> bool:
    """Tell a file of signatures. Either sign is enough, so a changed byte hides neither."""
    return b"pkn signatures" in header or b'}\n{"version": "' in header


def is_readers_table(header: bytes) -> bool:
    """Tell the table of who has read a page."""
    return b"Signed (UTC" in header
