"""Removal of metadata from MP4, MOV, HEIC, AVIF and JPEG XL files, which consist of sections called boxes.

Boxes are overwritten with zeros and keep their length, since a video refers to its frames by offset.
"""

import struct
from collections.abc import Iterator
from typing import NamedTuple

from pknd.formats.capture.traces.changes import BadFormat, Change, ReadAt, zero_fill

_MAX_BOXES = 4096
_MAX_TOP_LEVEL_BOXES = 262_144
"""A fragmented recording has two boxes for every second or two."""
_MAX_METADATA_BOX_BYTES = 4 * 1024 * 1024
_XMP_UUID = bytes.fromhex("be7acfcb97a942e89c71999491e3afac")
_TITLE_META_HANDLER_TYPE = b"mdir"
"""Handler type of an MP4 `meta` box that holds only a title and cover art. Such a box is not erased."""
_EMPTY_EXIF = b"\0\0\0\0MM\0*\0\0\0\x08\0\0\0\0\0\0"
"""Empty Exif metadata, written in place of a picture's original Exif data."""
_CANON_RAW_BRAND = b"crx "
_MOTION_PHOTO_BOX = b"mpvd"
"""Type of the box that holds a motion photo's embedded video. That video has its own GPS location."""
_JPEG_XL_BOX = b"JXL "
_JPEG_XL_METADATA_BOXES = frozenset({b"Exif", b"xml ", b"jumb", b"brob", b"jbrd"})
_MAX_CHUNKS = 16_384
"""Limit on the data chunks in one track of a video. Cameras write one or two chunks per second."""


class Box(NamedTuple):
    """One section of an MP4-like file. The MP4 format calls its sections boxes."""

    kind: bytes
    header_offset: int  # The offset of the header.
    begin: int  # The offset of the content.
    end: int


def is_box_format(head: bytes) -> bool:
    if head[4:8] in (b"mdat", b"free", b"skip", b"pnot"):
        return b"\0" in head  # A text may begin with "The free".
    return head[4:8] in (b"ftyp", b"moov", b"wide", _JPEG_XL_BOX)


def read_boxes(read: ReadAt, begin: int, end: int) -> Iterator[Box]:
    """Yield the sections (boxes) of an MP4-like file that lie between two byte offsets."""
    offset = begin
    for _ in range(_MAX_BOXES if begin else _MAX_TOP_LEVEL_BOXES):
        # QuickTime ends a list with four zeros.
        if offset + 8 > end:
            return
        head = read(offset, 16)
        if len(head) < 8:
            raise BadFormat
        (length,) = struct.unpack_from(">I", head)
        content_begin = offset + 8
        if length == 1:
            if len(head) < 16:
                raise BadFormat
            (length,) = struct.unpack_from(">Q", head, 8)
            content_begin = offset + 16
        box_end = end if length == 0 else offset + length
        if box_end < content_begin or box_end > end:
            raise BadFormat
        yield Box(head[4:8], offset, content_begin, box_end)
        offset = box_end
    raise BadFormat


def box_changes(read: ReadAt, size: int) -> list[Change]:
    """List the edits that erase the GPS location and camera model from an MP4-like video or picture."""
    if read(8, 4) == _CANON_RAW_BRAND:
        raise BadFormat
    if read(4, 4) == _JPEG_XL_BOX:
        return [
            Change(box.header_offset, box.end)
            for box in read_boxes(read, 0, size)
            if box.kind in _JPEG_XL_METADATA_BOXES
        ]
    changes: list[Change] = []
    for box in read_boxes(read, 0, size):
        if box.kind == b"meta":
            changes += _plan_picture_metadata_erasure(read, box)
        elif box.kind == _MOTION_PHOTO_BOX:
            changes += _erase_box(box)
        elif box.kind == b"moov":
            changes += _plan_video_metadata_erasure(read, box)
        elif box.kind == b"uuid" and read(box.begin, 16) == _XMP_UUID:
            changes += _erase_box(box)
    return changes


def _plan_video_metadata_erasure(read: ReadAt, parent: Box) -> Iterator[Change]:
    for box in read_boxes(read, parent.begin, parent.end):
        if box.kind == b"trak" and _is_telemetry(read, box):
            if _find_nested_box(read, parent, b"mvex") is not None:
                # The data lies in fragments, which are not understood here.
                raise BadFormat
            yield from (zero_fill(begin, end) for begin, end in _chunk_ranges(read, box))
            yield from _erase_box(box)
        elif box.kind == b"trak":
            yield from _plan_video_metadata_erasure(read, box)
        elif box.kind == b"udta":
            for child in read_boxes(read, box.begin, box.end):
                if child.kind != b"meta" or _TITLE_META_HANDLER_TYPE not in read(child.begin, 32):
                    yield from _erase_box(child)
        elif box.kind in (b"meta", b"uuid"):
            # Apple's phones write location, maker and model here.
            yield from _erase_box(box)


def _find_nested_box(read: ReadAt, box: Box, *path: bytes) -> Box | None:
    """Find a section (box) nested in an MP4 `box`, by a path of types such as `mdia`, `hdlr`."""
    current: Box | None = box
    for kind in path:
        if current is None:
            return None
        current = next(
            (child for child in read_boxes(read, current.begin, current.end) if child.kind == kind), None
        )
    return current


def _is_telemetry(read: ReadAt, track: Box) -> bool:
    """Tell whether a track of an MP4 video holds sensor data, such as an action camera's GPS route."""
    handler = _find_nested_box(read, track, b"mdia", b"hdlr")
    return handler is not None and read(handler.begin + 8, 4) == b"meta"


def _chunk_ranges(read: ReadAt, track: Box) -> Iterator[tuple[int, int]]:
    """Yield the byte ranges of an MP4 file that hold the data of one track, such as its GPS track."""
    table = _find_nested_box(read, track, b"mdia", b"minf", b"stbl")
    if table is None or table.end - table.begin > _MAX_METADATA_BOX_BYTES:
        raise BadFormat
    tables = {
        box.kind: _IntReader(read(box.begin + 4, box.end - box.begin - 4))
        for box in read_boxes(read, table.begin, table.end)
    }
    offset_bytes = 8 if b"co64" in tables else 4
    offsets = tables[b"co64" if offset_bytes == 8 else b"stco"]
    sample_to_chunk_table = tables[b"stsc"]
    sizes = tables[b"stsz"]
    samples_by_first_chunk = {}
    for _ in range(sample_to_chunk_table.read_int(4)):
        first_chunk = sample_to_chunk_table.read_int(4)
        samples_by_first_chunk[first_chunk] = sample_to_chunk_table.read_int(4)
        sample_to_chunk_table.read_int(4)
    uniform_size = sizes.read_int(4)
    sizes.read_int(4)
    count = offsets.read_int(4)
    samples = 0
    if count > _MAX_CHUNKS:
        raise BadFormat
    for chunk in range(1, count + 1):
        samples = samples_by_first_chunk.get(chunk, samples)
        begin = offsets.read_int(offset_bytes)
        length = samples * uniform_size if uniform_size else sum(sizes.read_int(4) for _ in range(samples))
        yield begin, begin + length


def _erase_box(box: Box) -> tuple[Change, Change]:
    """Return the edits that erase one section of an MP4 file."""
    # Players skip a box of the type `free`.
    return Change(box.header_offset + 4, box.header_offset + 8, b"free"), zero_fill(box.begin, box.end)


def _plan_picture_metadata_erasure(read: ReadAt, meta: Box) -> Iterator[Change]:
    """Yield the edits that erase the Exif and XMP metadata of a HEIC or MP4-like file."""
    if meta.end - meta.begin > _MAX_METADATA_BOX_BYTES:
        raise BadFormat
    boxes_by_kind = {box.kind: box for box in read_boxes(read, meta.begin + 4, meta.end)}
    # Without a table of contents the metadata cannot be located, so the whole box is erased.
    if b"iinf" not in boxes_by_kind or b"iloc" not in boxes_by_kind:
        yield from _erase_box(meta)
        return
    replacements = _find_metadata_items(read, boxes_by_kind[b"iinf"])
    data_box = boxes_by_kind.get(b"idat")
    for item_id, begin, end in _item_ranges(
        read, boxes_by_kind[b"iloc"], 0 if data_box is None else data_box.begin
    ):
        if item_id in replacements:
            yield zero_fill(begin, end, replacements[item_id])


def _find_metadata_items(read: ReadAt, info: Box) -> dict[int, bytes]:
    """Find the ids of the Exif and XMP metadata entries in a HEIC picture."""
    replacements = {}  # For each id, the empty metadata that will replace the entry.
    count_bytes = 2 if read(info.begin, 1) == b"\0" else 4
    for box in read_boxes(read, info.begin + 4 + count_bytes, info.end):
        entry = read(box.begin, min(box.end - box.begin, 64))
        has_long_id = entry[:1] == b"\x03"
        (item_id,) = struct.unpack_from(">I" if has_long_id else ">H", entry, 4)
        kind = entry[10:14] if has_long_id else entry[8:12]
        if kind == b"Exif":
            replacements[item_id] = _EMPTY_EXIF
        elif kind == b"mime" and b"rdf+xml" in entry:
            replacements[item_id] = b""
    return replacements


def _item_ranges(read: ReadAt, locations: Box, data_offset: int) -> Iterator[tuple[int, int, int]]:
    """Yield the id and the byte range of each piece of data in a HEIC picture."""
    # `locations` is the `iloc` box. Some positions count from `data_offset`, where the `idat` box's content
    # begins.
    table = _IntReader(read(locations.begin, locations.end - locations.begin))
    version = table.read_int(4) >> 24
    packed_field_sizes = table.read_int(2)
    offset_bytes = packed_field_sizes >> 12
    length_bytes = packed_field_sizes >> 8 & 15
    base_bytes = packed_field_sizes >> 4 & 15
    index_bytes = packed_field_sizes & 15 if version else 0
    for _ in range(table.read_int(4 if version == 2 else 2)):
        item_id = table.read_int(4 if version == 2 else 2)
        construction_method = table.read_int(2) & 15 if version else 0
        table.read_int(2)
        base = table.read_int(base_bytes) + (data_offset if construction_method == 1 else 0)
        for _ in range(table.read_int(2)):
            table.read_int(index_bytes)
            begin = base + table.read_int(offset_bytes)
            length = table.read_int(length_bytes)
            if construction_method <= 1 and length:
                yield item_id, begin, begin + length


class _IntReader:
    """Sequential reader of big-endian integers from bytes."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._offset = 0

    def read_int(self, size: int) -> int:
        part = self._data[self._offset : self._offset + size]
        if len(part) < size:
            raise BadFormat
        self._offset += size
        return int.from_bytes(part, "big")
