"""Splitting of an item's content (its payload) into blocks, encrypted unless the item is public."""

import os
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from pkn_protocol.control.kinds import Kind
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
from pkn_protocol.records.removed_parts import RemovedPart
from pkn_protocol.values import value_class
from pknd.formats.capture.files.reading import format_path, utf8_file_name
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.parsed_content import CaptureError, ParsedContent
from pknd.formats.capture.traces.changes import ReadAt, join_pieces, reader_of
from pknd.formats.capture.traces.removal import may_reveal_location, plan_cleaning
from pknd.formats.capture.traces.tiff import is_tiff
from pknd.items.contents.hidden_comments import strip_hidden_comments
from pknd.items.contents.inline_photos import without_inline_metadata
from pknd.items.contents.media_texts import open_content
from pknd.items.contents.removed_parts import find_removed_parts
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.own_pieces import Piece, content_length, file_reader, read_content
from pknd.storage.store.contents.staging import StagedCopy

PAYLOAD_KEY_BYTES = 32


@value_class
class PlannedPayload:
    """Content of an item, ready to store. The chunks of a large file are in `copy`, and not in `blocks`."""

    payload: Payload
    blocks: tuple[tuple[Cid, bytes], ...]
    copy: StagedCopy | None = None
    same_as: Cid | None = None  # A version that already has these blocks.
    removed: Sequence[RemovedPart] = ()  # What the content lacks of the file.


def reuse_payload(version: Record) -> PlannedPayload:
    """Plan a new version's content to be the same as that of `version`, without storing it twice."""
    item = version.body
    if not isinstance(item, Item) or item.payload is None:
        raise TypeError(f"a {version.kind} without a content")
    return PlannedPayload(item.payload, (), same_as=version.id)


def plan_payload(
    parsed: ParsedContent,
    key: bytes | None,
    *,
    keep_metadata: bool,
    files: BlockFiles | None = None,
    location_only: bool = False,
) -> PlannedPayload | None:
    """Split content into hashed blocks, encrypted with `key`. Return None if there is no content. Blocking.

    Camera metadata is removed from pictures and videos, unless `keep_metadata` is true. A large file is
    copied to the volume of `files` in the same pass. Without `files` it is only hashed.

    Raises:
        DomainError: the file cannot be read, changed while it was read, or does not fit on the disk.
    """

    def plan_pieces(read: ReadAt, size: int) -> Sequence[Piece]:
        return () if keep_metadata else plan_cleaning(read, size, location_only=location_only).pieces

    if parsed.path is not None:
        return _plan_file(parsed.path, parsed.media_type, key, plan_pieces, files)
    if parsed.data is None:
        return None
    read = reader_of(parsed.data)
    pieces = plan_pieces(read, len(parsed.data))
    removed = find_removed_parts(pieces, read, len(parsed.data))
    data = join_pieces(pieces, read) if pieces else parsed.data
    leaves = cut(data, key=key)
    entries = [ManifestEntry(raw_cid(leaf), len(leaf)) for leaf in leaves]
    root, manifests = build_tree(entries)
    blocks = (*((entry.cid, leaf) for entry, leaf in zip(entries, leaves, strict=True)), *manifests)
    return PlannedPayload(Payload(parsed.media_type, len(data), root, key), blocks, removed=removed)


def is_content_of(parsed: ParsedContent, payload: Payload, *, verbatim: bool) -> bool:
    """Tell whether a file or text is the same as some already published content. Blocking."""
    try:
        # Unless `verbatim` is set, camera metadata and hidden comments do not count.
        content = parsed if verbatim else without_inline_metadata(strip_hidden_comments(parsed)[0])
    except CaptureError:
        return False
    return _find_removed_parts_for(content, payload, verbatim=verbatim) is not None


def removed_parts_in_file(path: Path, payload: Payload) -> Sequence[RemovedPart] | None:
    """Return a file's camera metadata if the rest is the content `payload`, or else None. Blocking."""
    file = ParsedContent(Kind.FILE, "", payload.type, path=path)
    return _find_removed_parts_for(file, payload, verbatim=False)


def _find_removed_parts_for(
    parsed: ParsedContent, payload: Payload, *, verbatim: bool
) -> Sequence[RemovedPart] | None:
    try:
        with open_content(parsed) as (read, _):
            # A TIFF that 0.14.0 shared has lost less.
            may_be_older = not verbatim and is_tiff(read(0, 4))
        for location_only in (False, True) if may_be_older else (False,):
            plan = plan_payload(parsed, payload.key, keep_metadata=verbatim, location_only=location_only)
            # Encrypted under the same key, the same content has the same id.
            if plan is not None and plan.payload.cid == payload.cid:
                return plan.removed
    except CaptureError, OSError:
        return None
    return None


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
    except OSError, CaptureError:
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


def _plan_file(
    path: Path,
    media_type: str,
    key: bytes | None,
    plan_pieces: Callable[[ReadAt, int], Sequence[Piece]],
    files: BlockFiles | None,
) -> PlannedPayload:
    try:
        with open_regular(path) as file:
            read = file_reader(file.fileno())
            stat_before = os.fstat(file.fileno())
            size = stat_before.st_size
            copy = None if files is None else StagedCopy(files, utf8_file_name(path), size)
            pieces = plan_pieces(read, size)
            removed = find_removed_parts(pieces, read, size)
            leaves = _read_leaves(read, pieces, key)
            sizes = copy.write(leaves) if copy else [(raw_cid(leaf), len(leaf)) for leaf in leaves]
            stat_after = os.fstat(file.fileno())
    except OSError as error:
        raise CaptureError("unreadable", f"{format_path(path)} cannot be read: {error.strerror}") from error
    entries = [ManifestEntry(*entry) for entry in sizes]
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
    return PlannedPayload(Payload(media_type, length, root, key), tuple(manifests), copy, removed=removed)


def _read_leaves(read: ReadAt, pieces: Sequence[Piece], key: bytes | None) -> Iterator[bytes]:
    chunk_size = BLOCK_BYTES if key is None else SEALED_CHUNK_BYTES
    number = 0
    while part := read_content(read, pieces, number * chunk_size, chunk_size):
        yield part if key is None else seal_chunk(key, number, part)
        number += 1
