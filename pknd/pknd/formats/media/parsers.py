"""Libraries that read foreign files: only for `pknd.formats.media.process`, which confines them."""

from __future__ import annotations

import io
import struct
import warnings
from contextlib import suppress
from typing import BinaryIO

from PIL import AvifImagePlugin, Image, ImageOps
from tinytag import TinyTag, TinyTagException

from pkn_protocol.file_formats import DOCUMENT_BY_TYPE, DOCUMENTS, PDF
from pknd.formats.capture.traces.boxes import Box, boxes, is_boxes
from pknd.formats.capture.traces.changes import BadFormat, Read
from pknd.formats.media.documents.extraction import document_facts, reader_of
from pknd.formats.media.documents.layouts import layout_facts
from pknd.formats.media.documents.pdf import page_count
from pknd.formats.media.facts import Facts, packed
from pknd.formats.media.matroska import matroska_facts

_TURNED = 5
"""From this orientation on width and height are exchanged."""
_QUALITY = 80

# Nothing can be loaded later: the process opens no file once it has begun.
Image.init()
# Nor can it begin threads.
AvifImagePlugin.DEFAULT_MAX_THREADS = 1
for _kind in DOCUMENTS:
    reader_of(_kind)
warnings.simplefilter("ignore")


def facts_of(file: BinaryIO, media_type: str, size: int, *, text: bool) -> bytes:
    """Read what a file says of itself; `text`: also all that one can read in it."""
    if (kind := DOCUMENT_BY_TYPE.get(media_type)) is not None:
        if text:
            return packed(document_facts(kind, file))
        return packed(Facts(pages=page_count(file) if media_type == PDF else None))
    if media_type.startswith("image/"):
        return packed(_picture(file, size))
    return packed(_recording(file, size))


def layout_of(file: BinaryIO, media_type: str) -> bytes:
    """Read a document as HTML."""
    return packed(layout_facts(DOCUMENT_BY_TYPE[media_type], file))


def small_picture(file: BinaryIO, media_type: str, most: int) -> bytes:
    """Make a JPEG of a picture, or of the cover of a recording, with sides of at most so many pixels."""
    if not media_type.startswith("image/"):
        cover = TinyTag.get(file_obj=file, duration=False, image=True).images.any
        if cover is None:
            return b""
        file = io.BytesIO(cover.data)
    with Image.open(file) as picture:
        picture.draft("RGB", (most, most))
        picture.thumbnail((most, most))
        written = io.BytesIO()
        upright(picture).save(written, "JPEG", quality=_QUALITY)
        return written.getvalue()


def upright(picture: Image.Image) -> Image.Image:
    """Turn a picture as its camera says, in colour or grey without transparency."""
    turned = ImageOps.exif_transpose(picture)
    if turned.mode in ("RGB", "L"):
        return turned
    # What shows through is white, as on paper.
    under = Image.new("RGBA", turned.size, "white")
    under.alpha_composite(turned.convert("RGBA"))
    return under.convert("RGB")


def _picture(file: BinaryIO, size: int) -> Facts:
    read = _reader(file)
    if is_boxes(read(0, 16)) and (sides := _sides_of_boxes(read, size)) is not None:
        return Facts(width=sides[0], height=sides[1])
    file.seek(0)
    with Image.open(file) as picture:
        width, height = picture.size
        if picture.getexif().get(0x0112, 1) >= _TURNED:
            width, height = height, width
        return Facts(width=width, height=height)


def _recording(file: BinaryIO, size: int) -> Facts:
    read = _reader(file)
    head = read(0, 16)
    if head.startswith(b"\x1aE\xdf\xa3"):
        return matroska_facts(read, size)
    width = height = duration = None
    if is_boxes(head):
        width, height, duration = _film(read, size)
    title, cover = "", False
    # A recording without readable tags still plays, and is called by its file name.
    with suppress(TinyTagException):
        file.seek(0)
        tag = TinyTag.get(file_obj=file, image=True)
        cover = tag.images.any is not None
        title = " – ".join(" ".join(part.split()) for part in (tag.artist, tag.title) if part and tag.title)
        if duration is None and tag.duration:
            duration = round(tag.duration * 1000)
    return Facts(title=title, width=width, height=height, duration_ms=duration, cover=cover)


def _reader(file: BinaryIO) -> Read:
    def read(at: int, count: int) -> bytes:
        file.seek(at)
        return file.read(count)

    return read


def _sides_of_boxes(read: Read, size: int) -> tuple[int, int] | None:
    """Find the sides of a HEIC or AVIF picture; of its parts the whole is the largest."""
    found = [(0, 0)]
    turned = False
    with suppress(BadFormat, struct.error):
        [meta] = [box for box in boxes(read, 0, size) if box.kind == b"meta"]
        [parts] = [box for box in boxes(read, meta.begin + 4, meta.end) if box.kind == b"iprp"]
        [properties] = [box for box in boxes(read, parts.begin, parts.end) if box.kind == b"ipco"]
        for box in boxes(read, properties.begin, properties.end):
            if box.kind == b"ispe":
                found.append(struct.unpack(">II", read(box.begin + 4, 8)))
            elif box.kind == b"irot":
                turned = bool(read(box.begin, 1)[0] & 1)
    width, height = max(found)
    if not width:
        return None
    return (height, width) if turned else (width, height)


def _film(read: Read, size: int) -> tuple[int | None, int | None, int | None]:
    """Find width, height and duration in ms of a film."""
    width = height = duration = None
    for moov in boxes(read, 0, size):
        if moov.kind != b"moov":
            continue
        for box in boxes(read, moov.begin, moov.end):
            if box.kind == b"mvhd":
                duration = _duration(read, box)
            elif box.kind == b"trak":
                for track in boxes(read, box.begin, box.end):
                    if track.kind == b"tkhd":
                        # After the matrix, of which the first number is 0 where it is turned by a quarter.
                        end = read(track.end - 44, 44)
                        sides = [side >> 16 for side in struct.unpack_from(">II", end, 36)]
                        if all(sides):
                            width, height = sides if any(end[:4]) else sides[::-1]
    return width, height, duration


def _duration(read: Read, box: Box) -> int | None:
    head = read(box.begin, 32)
    scale, length = struct.unpack_from(">IQ" if head[0] else ">II", head, 20 if head[0] else 12)
    return round(length * 1000 / scale) if scale else None
