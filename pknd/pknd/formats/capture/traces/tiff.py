"""Removal of location, date, owner and serial numbers from TIFF pictures and TIFF-based raw formats."""

import struct
from collections.abc import Iterator

from pknd.formats.capture.traces.changes import BadFormat, Change, ReadAt, zero_fill
from pknd.formats.capture.traces.pictures import JPEG_SIGNATURE, jpeg_changes

_BYTE_ORDERS = {b"II": "<", b"MM": ">"}
_MAGIC_NUMBERS = frozenset({42, 0x4F52, 0x5352, 0x55})
"""Magic numbers of TIFF (also used by DNG, NEF, ARW and CR2), Olympus ORF and Panasonic RW2."""
_GPS_TAG = 0x8825
_METADATA_TAGS = frozenset({0x02BC, 0x83BB, 0x8649, 0xC68C})
"""TIFF tags whose values are overwritten with zeros.

Three of them hold XMP, IPTC and Photoshop data, which may name a street. The fourth holds the original raw
file that a DNG may embed.
"""
_OWNER_TAGS = frozenset({0x010D, 0x013B, 0x013C, 0x8298, 0x9C9D, 0xA430, 0xA437, 0xA438, 0xC68B})
"""Tags that name the artist, the holder of the copyright, the camera's owner, the computer or the file."""
_SERIAL_TAGS = frozenset({0xA420, 0xA431, 0xA435, 0xC62F, 0xFDE9})
"""Tags with the number of the picture, the camera or the lens."""
_DATE_TAGS = frozenset(
    {0x0132, 0x9003, 0x9004, 0x9010, 0x9011, 0x9012, 0x9290, 0x9291, 0x9292, 0x882A, 0xC71B}
)
"""Tags with the times of taking and saving the picture, their time zones, and their fractions of a second."""
_MAKER_NOTE_TAGS = frozenset({0x927C, 0xC634})
"""Tags in each maker's own format, with serial numbers and sometimes a town. Most raw files need them."""
_EXIF_TAG = 0x8769
_DNG_TAG = 0xC612
_SUB_TABLES_TAG = 0x014A
_COLOUR_MODEL_TAG = 0x0106
_SENSOR_COLOUR_MODEL = 32803
_PREVIEW_TAG = 0x002E
"""Tag in which Panasonic's cameras put a whole JPEG, with Exif of its own."""
_BYTES_BY_VALUE_TYPE = (0, 1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8, 4)
_MAX_TAG_TABLES = 1024
"""A scanned document has a table for each page."""
_MAX_ENTRIES = 4096
_MAX_TOTAL_ENTRIES = 65_536
_Entry = tuple[int, int, int, int, int]


def is_tiff(head: bytes) -> bool:
    byte_order = _BYTE_ORDERS.get(head[:2])
    return (
        byte_order is not None
        and len(head) >= 4
        and struct.unpack_from(f"{byte_order}H", head, 2)[0] in _MAGIC_NUMBERS
    )


def tiff_changes(read: ReadAt, *, location_only: bool) -> tuple[list[Change], bool]:
    """List the edits that erase a TIFF picture's metadata, and tell whether they erase all of it."""
    # The camera's maker and model stay, since raw decoders need them.
    byte_order = _BYTE_ORDERS[read(0, 2)]
    entries, is_intact = _read_all_entries(read, byte_order, with_exif=not location_only)
    tags = {tag for tag, *_ in entries}
    erased_tags = _METADATA_TAGS | _OWNER_TAGS | _SERIAL_TAGS | _DATE_TAGS
    if _DNG_TAG in tags or not _is_raw(read, entries):
        erased_tags |= _MAKER_NOTE_TAGS
    changes: set[Change] = set()  # Several entries may share one value.
    for tag, kind, count, entry_offset, value in entries:
        length = _value_length(kind, count)
        is_spared = location_only and (tag not in _METADATA_TAGS or length <= 4)
        if tag == _GPS_TAG:
            changes.update(_plan_gps_erasure(read, byte_order, value))
        elif tag in erased_tags and length and not is_spared:
            begin = value if length > 4 else entry_offset + 8
            changes.add(zero_fill(begin, begin + length))
        elif tag == _PREVIEW_TAG and read(value, len(JPEG_SIGNATURE)) == JPEG_SIGNATURE:
            changes.update(_plan_preview_metadata_erasure(read, value, value + length))
    return list(changes), is_intact and tags.isdisjoint(_MAKER_NOTE_TAGS - erased_tags)


def _is_raw(read: ReadAt, entries: list[_Entry]) -> bool:
    # Olympus and Panasonic have their own magic numbers, and Canon and Phase One a mark behind the header.
    if b"*" not in read(2, 2) or read(8, 2) in (b"CR", *_BYTE_ORDERS):
        return True
    return any(
        tag == _SUB_TABLES_TAG
        or (tag == _COLOUR_MODEL_TAG and _SENSOR_COLOUR_MODEL in divmod(value, 1 << 16))
        for tag, *_, value in entries
    )


def _read_all_entries(read: ReadAt, byte_order: str, *, with_exif: bool) -> tuple[list[_Entry], bool]:
    """Read the chain of a file's tables, and their Exif tables. Tell whether all of those are readable."""
    (offset,) = struct.unpack(f"{byte_order}I", read(4, 4))
    all_entries: list[_Entry] = []
    is_intact = True
    for _ in range(_MAX_TAG_TABLES):
        if len(all_entries) > _MAX_TOTAL_ENTRIES:
            break
        if not offset:
            return all_entries, is_intact
        entries, offset = _read_tag_table(read, byte_order, offset)
        all_entries += entries
        exif_offset = next((value for tag, *_, value in entries if tag == _EXIF_TAG), 0)
        try:
            entries = _read_tag_table(read, byte_order, exif_offset)[0] if with_exif and exif_offset else []
            # A pointer that was copied without its table may lead into the pixels.
            all_entries += [entry for entry in entries if entry[1] < len(_BYTES_BY_VALUE_TYPE)]
        except BadFormat:
            is_intact = False
    raise BadFormat


def _plan_gps_erasure(read: ReadAt, byte_order: str, offset: int) -> Iterator[Change]:
    entries, _ = _read_tag_table(read, byte_order, offset)
    for _, kind, count, entry_offset, value in entries:
        length = _value_length(kind, count)
        yield zero_fill(entry_offset, entry_offset + 12)
        if length > 4:
            yield zero_fill(value, value + length)


def _plan_preview_metadata_erasure(read: ReadAt, begin: int, end: int) -> list[Change]:
    """List the edits that erase the metadata of a JPEG preview inside a TIFF file."""

    def read_preview(offset: int, count: int) -> bytes:
        return read(begin + offset, max(min(count, end - begin - offset), 0))

    changes = jpeg_changes(read_preview, end - begin)
    removed_bytes = sum(change.end - change.begin - len(change.replacement) for change in changes)
    if removed_bytes < 0:
        raise BadFormat
    shifted = [change._replace(begin=begin + change.begin, end=begin + change.end) for change in changes]
    return [*shifted, Change(end, end, zeros=removed_bytes)]  # Padding keeps the preview's old length.


def _value_length(kind: int, count: int) -> int:
    return count * (_BYTES_BY_VALUE_TYPE[kind] if kind < len(_BYTES_BY_VALUE_TYPE) else 1)


def _read_tag_table(read: ReadAt, byte_order: str, offset: int) -> tuple[list[_Entry], int]:
    """Read one table of tags from a TIFF file. Return its entries and the offset of the next table."""
    head = read(offset, 2)
    if len(head) < 2:
        raise BadFormat
    (count,) = struct.unpack(f"{byte_order}H", head)
    table = read(offset + 2, 12 * count + 4)
    if count > _MAX_ENTRIES or len(table) < 12 * count:
        raise BadFormat
    # An entry of this table (IFD) is: tag, type, count, its own offset, and the value or the value's offset.
    entries = []
    for start in range(0, 12 * count, 12):
        tag, kind, length, value = struct.unpack_from(f"{byte_order}HHII", table, start)
        entries.append((tag, kind, length, offset + 2 + start, value))
    link = table[12 * count :]
    return entries, struct.unpack(f"{byte_order}I", link)[0] if len(link) == 4 else 0
