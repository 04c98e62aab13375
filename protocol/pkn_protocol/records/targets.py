"""The table in a record that maps each link of its text to the target item (SPEC, Records, Links)."""

import re
import unicodedata
from collections.abc import Mapping
from hashlib import blake2b
from urllib.parse import unquote

from pkn_protocol.chunks import split_bytes

KEY_BYTES = 4
"""The length of a link's key, which needs to be unique only within one text.

Among texts with 500 links each, one in 34,000 has two links with the same key.
"""
HANDLE_BYTES = 8
"""The length of a link's target, which is an item's short id or its handle.

A *handle* is a random value that stands in for the id of an item that had not been signed yet.
"""
ENTRY_BYTES = KEY_BYTES + HANDLE_BYTES
ITSELF = bytes(HANDLE_BYTES)
"""The target of a link that points to its own item."""
NOWHERE = b"\xff" * HANDLE_BYTES
"""The target of a link that points to no item.

This holds even if the link seems to name one of the record's other targets.
"""
TRUNCATED = bytes(KEY_BYTES)
"""The key that marks a table as truncated, because the record had no room for all entries."""
# Elsewhere a # may belong to the name of a file.
_URL_FRAGMENT_PATTERN = re.compile(r"(\.[A-Za-z0-9]+|/)#.*")
_UNRESOLVED_PREFIX = NOWHERE[:3]
# A pattern that begins with its dot is tried at dots only.
_NOTE_SUFFIX = re.compile(r"\.(?<=[^/]\.)(?:md|markdown|txt|org|html?)$")


def name_key(name: str) -> str:
    """Normalise a title, file name or path to the form in which links compare names."""
    casefolded_name = unicodedata.normalize("NFC", name.encode("utf-8", "replace").decode()).casefold()
    words = _NOTE_SUFFIX.sub("", casefolded_name).replace("_", " ").replace("-", " ").split()
    return " ".join(words).replace(" /", "/").replace("/ ", "/")


def wanted_target(key: str) -> bytes:
    """Hash a `name_key` into the target of a link that readers resolve by name.

    Backlinks are looked up by this hash.
    """
    return (
        _UNRESOLVED_PREFIX
        + blake2b(key.encode(), digest_size=HANDLE_BYTES - len(_UNRESOLVED_PREFIX)).digest()
    )


def hash_former_name(key: str) -> bytes:
    """Hash a `name_key` for the field `formerly`, which lists an item's earlier names.

    The field has only hashes, so that it does not reveal a title that was deleted or erased.
    """
    # Equal to the target of a link by that name, so that backlinks need no plain name.
    return wanted_target(key)


def split_former_names(formerly: bytes | None) -> list[bytes]:
    """Split the field `formerly` into its hashes."""
    return split_bytes(formerly or b"", HANDLE_BYTES)


def is_open(target: bytes) -> bool:
    """Tell whether a target is unresolved: it is `NOWHERE`, or the hash of a name from `wanted_target`."""
    return target.startswith(_UNRESOLVED_PREFIX)


def link_key(href: str) -> bytes:
    """Hash a link into its key in the table. `href` must be free of Markdown and HTML escapes."""
    if href.startswith("[[") and href.endswith("]]"):
        normalised = "[[" + href[2:-2].replace("\\|", "|").strip() + "]]"
    else:
        normalised = unquote(_URL_FRAGMENT_PATTERN.sub(r"\1", href) if "#" in href else href)
    return blake2b(normalised.encode("utf-8", "replace"), digest_size=KEY_BYTES).digest()


def pack_targets(table: Mapping[bytes, bytes], room: int) -> bytes:
    """Serialise a table of link targets into `room` bytes, ending in `TRUNCATED` if not all fit."""
    entries = [key + target for key, target in table.items()]
    if len(entries) * ENTRY_BYTES > room:
        entries[max(room // ENTRY_BYTES - 1, 0) :] = [TRUNCATED + ITSELF]
    return b"".join(entries)


def unpack_targets(packed: bytes | None) -> dict[bytes, bytes]:
    """Parse a packed table into a map from each link's key to the link's target."""
    return {entry[:KEY_BYTES]: entry[KEY_BYTES:] for entry in split_bytes(packed or b"", ENTRY_BYTES)}
