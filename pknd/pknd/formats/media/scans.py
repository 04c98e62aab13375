"""The pixels of pictures and scanned pages: only for `pknd.formats.media.process`, which confines it."""

from __future__ import annotations

import math
from contextlib import closing
from typing import BinaryIO

from PIL import Image

from pkn_protocol.file_formats import PDF
from pknd.formats.media.documents.pdf import is_scanned, opened
from pknd.formats.media.facts import SIDES
from pknd.formats.media.parsers import upright

_MOST_PIXELS = 16_000_000
"""A page of A3 at 300 dots an inch nearly fits."""
_SCALE = 300 / 72
"""tesseract is trained for 300 dots an inch."""


def scanned_pages(file: BinaryIO, media_type: str) -> bytes:
    """Return a byte for each page, which is 1 if it is a picture. An animation has one page."""
    if media_type != PDF:
        with Image.open(file) as picture:
            return b"\1" * (getattr(picture, "n_frames", 1) if picture.format == "TIFF" else 1)
    found = bytearray()
    with closing(opened(file)) as document:
        for number in range(len(document)):
            with closing(document[number]) as page, closing(page.get_textpage()) as text:
                # A page without text may also have its letters as outlines, or in a small picture.
                is_drawn = not (words := text.get_text_range()).strip() and any(page.get_objects())
                found.append(is_drawn or is_scanned(page, words))
    return bytes(found)


def pixels(file: BinaryIO, media_type: str, number: int) -> bytes:
    """Return the width, the height and the grey pixels of a page."""
    if media_type == PDF:
        with closing(opened(file)) as document, closing(document[number - 1]) as page:
            scale = min(_SCALE, math.sqrt(_MOST_PIXELS / math.prod(page.get_size())))
            with closing(page.render(scale, grayscale=True, may_draw_forms=False)) as bitmap:
                return _packed(bitmap.to_pil())
    with Image.open(file) as picture:
        picture.seek(number - 1)
        # Pillow would clip a scanner's 16 bits to white.
        page = (
            picture.convert("I").point(lambda grey: grey / 256).convert("L")
            if "16" in picture.mode
            else picture
        )
        share = math.sqrt(_MOST_PIXELS / math.prod(page.size))
        page.thumbnail((page.width * share, page.height * share))
        return _packed(upright(page))


def _packed(picture: Image.Image) -> bytes:
    return SIDES.pack(*picture.size) + picture.convert("L").tobytes()
