"""The field `source`, by which a colleague's import of the same file finds its item (SPEC, Pages)."""

from __future__ import annotations

import unicodedata
from hashlib import blake2b

from pkn_protocol.records.ids import Cid, cid_text

SOURCE_HASH_BYTES = 8


def source_hash_of_copy(original: Cid) -> bytes:
    """Name the item that a version was copied from, without telling its id to the copy's readers."""
    return source_hash("pkn:", cid_text(original))


def source_hash(folder: str, name: str) -> bytes:
    """Hash the path that an import gives a file in the tree, such as "/hr/leave.md" or "/README.md"."""
    # macOS spells accents in file names apart from their letters.
    path = unicodedata.normalize("NFC", f"{folder.rstrip('/')}/{name}")
    return blake2b(path.encode(), digest_size=SOURCE_HASH_BYTES).digest()
