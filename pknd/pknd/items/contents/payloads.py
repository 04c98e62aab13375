"""Splitting of an item's content (its payload) into blocks, encrypted unless the item is public."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.records.ids import Cid, raw_cid
from pkn_protocol.records.model import Item, Payload, Record
from pkn_protocol.records.payload import (
    BLOCK_BYTES,
    SEALED_CHUNK_BYTES,
    ManifestEntry,
    build_tree,
    cut,
    seal_chunk,
    stored_size,
)
from pkn_protocol.values import value_class
from pkn_system import system
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.parsed_content import CaptureError, ParsedContent
from pknd.formats.capture.traces.removal import may_reveal_location, plan_cleaning, strip_camera_metadata
from pknd.items.contents.hidden_comments import strip_hidden_comments
from pknd.items.contents.inline_photos import without_inline_metadata
from pknd.items.contents.media_texts import open_content
from pknd.storage.store.contents.own_pieces import Piece, content_length, read_content

PAYLOAD_KEY_BYTES = 32


@value_class
class FileReference:
    """Pointer to a user's file that pkn reads in place instead of copying it."""

    path: Path
    size: int
    mtime_ns: int  # The pointer is valid until the file changes.
    key: bytes | None
    chunks: tuple[Cid, ...]
    pieces: tuple[Piece, ...] = ()  # The parts to serve, if camera metadata is left out.


@value_class
class PlannedPayload:
    """Content of an item, ready to store: either its blocks, or a reference to a file on disk."""

    payload: Payload
    blocks: tuple[tuple[Cid, bytes], ...]
    reference: FileReference | None = None
    needs_copy: bool = False  # The file is temporary, so the store must copy it.
    same_as: Cid | None = None  # A version that already has these blocks.


def reuse_payload(version: Record) -> PlannedPayload:
    """Plan a new version's content to be the same as that of `version`, without storing it twice."""
    item = version.body
    if not isinstance(item, Item) or item.payload is None:
        raise TypeError(f"a {version.kind} without a content")
    return PlannedPayload(item.payload, (), same_as=version.id)


def plan_payload(
    parsed: ParsedContent, *, sealed: bool, random_bytes: Callable[[int], bytes], keep_metadata: bool
) -> PlannedPayload | None:
    """Split content into hashed blocks. Return None if there is no content. Blocking.

    Camera metadata is removed from pictures and videos, unless `keep_metadata` is true.

    Raises:
        CaptureError: the file cannot be read, or changed while it was read.
    """
    key = random_bytes(PAYLOAD_KEY_BYTES) if sealed else None
    if parsed.path is not None:
        file_plan = _plan_file(parsed.path, parsed.media_type, key, keep_metadata=keep_metadata)
        return replace(file_plan, needs_copy=parsed.is_copied)
    if parsed.data is None:
        return None
    data = parsed.data if keep_metadata else strip_camera_metadata(parsed.data)
    leaves = cut(data, key=key)
    entries = [ManifestEntry(raw_cid(leaf), len(leaf)) for leaf in leaves]
    root, manifests = build_tree(entries)
    payload = Payload(parsed.media_type, len(data), root, key)
    return PlannedPayload(
        payload, (*((entry.cid, leaf) for entry, leaf in zip(entries, leaves, strict=True)), *manifests)
    )


def is_content_of(parsed: ParsedContent, payload: Payload, *, verbatim: bool) -> bool:
    """Tell whether a file or text is the same as some already published content. Blocking."""
    # Encrypted under the same key, the same content has the same id.
    key = payload.key
    try:
        # Unless `verbatim` is set, camera metadata and hidden comments do not count.
        plan = plan_payload(
            parsed if verbatim else without_inline_metadata(strip_hidden_comments(parsed)[0]),
            sealed=key is not None,
            random_bytes=lambda count: key or bytes(count),
            keep_metadata=verbatim,
        )
    except CaptureError:
        return False
    return plan is not None and plan.payload.cid == payload.cid


def possible_sizes(parsed: ParsedContent) -> set[int]:
    """Return the sizes that a file may have when it is published.

    These are its full size, its size without camera metadata, and its size without hidden comments.
    """
    try:
        with open_content(parsed) as (read_range, size):
            # Whole, without camera metadata, and without hidden comments.
            return {
                size,
                content_length(plan_cleaning(read_range, size).pieces, size),
                strip_hidden_comments(parsed)[0].size,
            }
    except (OSError, CaptureError):
        return {parsed.size}


def retains_location(parsed: ParsedContent) -> bool:
    """Tell whether a picture or video may still reveal its GPS location after metadata is removed."""
    if parsed.text is not None:
        return False
    try:
        with open_content(parsed) as (read_range, size):
            return may_reveal_location(read_range, size)
    except OSError:
        return False


def _plan_file(path: Path, media_type: str, key: bytes | None, *, keep_metadata: bool) -> PlannedPayload:
    try:
        with open_regular(path) as file:
            descriptor = file.fileno()
            stat_before = os.fstat(descriptor)
            size = stat_before.st_size
            pieces = (
                ()
                if keep_metadata
                else plan_cleaning(
                    lambda offset, count: system.read_at(descriptor, count, offset), size
                ).pieces
            )
            entries = [
                ManifestEntry(raw_cid(leaf), len(leaf)) for leaf in _read_leaves(descriptor, pieces, key)
            ]
            stat_after = os.fstat(descriptor)
    except OSError as error:
        raise CaptureError("unreadable", f"{format_path(path)} cannot be read: {error.strerror}") from error
    length = content_length(pieces, size)
    is_complete = sum(entry.length for entry in entries) == stored_size(length, sealed=key is not None)
    if (stat_before.st_size, stat_before.st_mtime_ns) != (
        stat_after.st_size,
        stat_after.st_mtime_ns,
    ) or not is_complete:
        raise CaptureError(
            "changed",
            f"{format_path(path)} changed while it was read",
            "publish it again when it no longer changes",
        )
    root, manifests = build_tree(entries)
    chunks = tuple(entry.cid for entry in entries)
    reference = FileReference(path, stat_after.st_size, stat_after.st_mtime_ns, key, chunks, pieces)
    return PlannedPayload(Payload(media_type, length, root, key), tuple(manifests), reference)


def _read_leaves(descriptor: int, pieces: Sequence[Piece], key: bytes | None) -> Iterator[bytes]:
    chunk_size = BLOCK_BYTES if key is None else SEALED_CHUNK_BYTES
    number = 0
    while part := read_content(descriptor, pieces, number * chunk_size, chunk_size):
        yield part if key is None else seal_chunk(key, number, part)
        number += 1
