"""The pixels of pictures and scanned pages: only for `pknd.formats.media.process`, which confines it."""

from __future__ import annotations

import math
from contextlib import closing
from typing import BinaryIO

from PIL import Image, ImageChops, ImageFilter

from pkn_protocol.file_formats import PDF
from pknd.formats.media.documents.pdf import FEW_CHARS, is_pictured, opened
from pknd.formats.media.facts import SIDES
from pknd.formats.media.parsers import upright

_MAX_PIXELS = 16_000_000
"""A page of A3 at 300 dots an inch nearly fits."""
_SCALE = 300 / 72
"""tesseract is trained for 300 dots an inch."""
_LETTER_PIXELS = 26
_MAX_SIDE_PIXELS = 32_000
"""tesseract counts pixels in 16 bits."""
_SHARP, _SMOOTH = Image.Resampling.NEAREST, Image.Resampling.BICUBIC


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
                found.append(is_drawn or (len(words) <= FEW_CHARS and is_pictured(page)))
    return bytes(found)


def pixels(file: BinaryIO, media_type: str, number: int, angle: float = 0, letters: int = 0) -> bytes:
    """Return the width, the height, the grey pixels and the typed text of a page.

    With the height of its `letters`, the page is prepared for a second reading, and turned left by `angle`.
    """
    picture, typed = _drawn(file, media_type, number)
    if letters:
        picture = _ink(picture, max(letters // 4, 3)).rotate(angle, _SMOOTH, expand=True, fillcolor=255)
        scale = min(
            round(_LETTER_PIXELS / letters),
            3,
            math.sqrt(_MAX_PIXELS / math.prod(picture.size)),
            _MAX_SIDE_PIXELS / max(picture.size),
        )
        if scale > 1:
            picture = picture.resize(
                (int(picture.width * scale), int(picture.height * scale)), Image.Resampling.LANCZOS
            )
    return SIDES.pack(*picture.size) + picture.tobytes() + typed.encode(errors="replace")


def _ink(picture: Image.Image, step: int) -> Image.Image:
    """Draw all that differs from the ground around it as dark on white, so that no panel hides its text."""
    coarse = picture.resize((picture.width // step or 1, picture.height // step or 1), _SHARP)
    ground = coarse.filter(ImageFilter.MedianFilter(9)).resize(picture.size, _SHARP)
    return ImageChops.invert(ImageChops.difference(picture, ground))


def _drawn(file: BinaryIO, media_type: str, number: int) -> tuple[Image.Image, str]:
    if media_type == PDF:
        with closing(opened(file)) as document, closing(document[number - 1]) as page:
            scale = min(_SCALE, math.sqrt(_MAX_PIXELS / math.prod(page.get_size())))
            with closing(page.render(scale, grayscale=True, may_draw_forms=False)) as bitmap:
                return bitmap.to_pil().convert("L"), page.get_textpage().get_text_range()
    with Image.open(file) as picture:
        picture.seek(number - 1)
        # Pillow would clip a scanner's 16 bits to white.
        page = (
            picture.convert("I").point(lambda grey: grey / 256).convert("L")
            if "16" in picture.mode
            else picture
        )
        share = math.sqrt(_MAX_PIXELS / math.prod(page.size))
        page.thumbnail((page.width * share, page.height * share))
        return upright(page).convert("L"), ""
