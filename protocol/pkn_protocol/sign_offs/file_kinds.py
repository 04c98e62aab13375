"""The kind of an exported file, by its first bytes. This loads no cryptography."""

from __future__ import annotations

START_BYTES = 64


def is_proof(start: bytes) -> bool:
    """Tell a file of signatures. Either sign is enough, so a changed byte hides neither."""
    return b"pkn signatures" in start or b'}\n{"version": "' in start


def is_table(start: bytes) -> bool:
    """Tell the table of who has read a page."""
    return b"Signed (UTC" in start
