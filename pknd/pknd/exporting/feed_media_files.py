"""The name and manifest entry of a picture or recording beside an exported feed."""

import re
from pathlib import Path, PurePath

from pkn_protocol.media_types import suffix_for
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text, did_key, raw_cid
from pkn_protocol.records.model import Payload, Record
from pkn_protocol.records.payload import BLOCK_BYTES, SEALED_CHUNK_BYTES, build_tree, seal_chunk
from pkn_protocol.records.payload import ManifestEntry as BlockEntry
from pkn_system import presence
from pknd.exporting.file_names import portable_name
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.notes.export_manifest import ManifestEntry

NAME_ID_CHARS = 10
MEDIA_FILE_NAME = re.compile(rf"[a-z2-7]{{{NAME_ID_CHARS}}}(?:\.[^./]*)?")


def media_file_name(version: Record) -> str:
    """Name a media file after a version that has its content."""
    item = body_of(version)
    extension = PurePath(item.name or "").suffix or suffix_for(item.payload.type if item.payload else "")
    return portable_name(stem_of(version.id), extension)


def has_content(path: Path, payload: Payload) -> bool:
    """Tell whether a file has exactly the bytes of a payload."""
    if not presence.is_file(path) or path.stat().st_size != payload.size:
        return False
    key = payload.key
    leaves: list[BlockEntry] = []
    with open_regular(path) as file:
        while chunk := file.read(BLOCK_BYTES if key is None else SEALED_CHUNK_BYTES):
            block = chunk if key is None else seal_chunk(key, len(leaves), chunk)
            leaves.append(BlockEntry(raw_cid(block), len(block)))
    return not leaves or build_tree(leaves)[0] == payload.cid


def manifest_entry_of(version: Record) -> ManifestEntry:
    payload = body_of(version).payload
    return ManifestEntry(
        cid_text(version.item_id),
        "",
        version=cid_text(version.id),
        author=did_key(version.author),
        expires=version.expires,
        content=None if payload is None else cid_text(payload.cid),
    )


def stem_of(version: Cid) -> str:
    return cid_text(version)[-NAME_ID_CHARS:]
