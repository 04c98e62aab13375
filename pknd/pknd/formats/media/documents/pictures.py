"""Pictures as a document shows them: cropped, and in a format for browsers.

A layout names a picture by its part of the file. If the picture must be redrawn, the name also says how:
`/UNIT LEFT TOP RIGHT BOTTOM/PART/redrawn.png`. No part begins with a slash.
"""

from __future__ import annotations

import io
import re
from collections.abc import Callable, Iterable

from PIL import Image, ImageOps

from pkn_protocol.file_formats import suffix_of
from pknd.formats.media.documents.extraction import Extraction
from pknd.formats.media.facts import Hidden

SHARES, INCHES = "shares", "inches"
_REDRAWN_AS = {
    **dict.fromkeys((".jpg", ".jpeg", ".jpe", ".jfif"), ".jpg"),
    **dict.fromkeys((".png", ".gif", ".webp", ".bmp", ".dib", ".tif", ".tiff", ".tmp"), ".png"),
}
_NOT_FOR_BROWSERS = (".jpe", ".jfif", ".dib", ".tif", ".tiff", ".tmp")
"""Word stores its screenshots as `.tmp`."""
_AMOUNT = re.compile(r"(-?\d{0,12}\.?\d{1,20})(%|[a-z]*)")
_DIVISORS = {"%": 100, "f": 65536, "in": 1, "cm": 2.54, "mm": 25.4, "pt": 72, "pc": 6, "px": 96}
_USUAL_DPI = 96
_QUALITY = 92


def amount(text: str, whole: int = 1) -> float:
    """Read a share, or a length in inches. A number without a unit counts parts of `whole`."""
    found = _AMOUNT.fullmatch(text.strip())
    return float(found[1]) / _DIVISORS.get(found[2], whole) if found else 0


def picture_name(part: str, edges: Iterable[float], found: Extraction, unit: str = SHARES) -> str:
    """Name a picture without its left, top, right and bottom `edges`; empty if pkn cannot crop it."""
    # A negative edge is a margin.
    cut, suffix = [max(edge, 0) for edge in edges], suffix_of(part)
    if part and any(cut):
        found.hidden.add(Hidden.CROPS)
    elif suffix not in _NOT_FOR_BROWSERS:
        return part
    if suffix not in _REDRAWN_AS:
        return ""
    return f"/{unit} {' '.join(map(str, cut))}/{part}/redrawn{_REDRAWN_AS[suffix]}"


def named_picture(name: str, read_part: Callable[[str], bytes]) -> bytes:
    """Make the picture that a layout names."""
    if not name.startswith("/"):
        return read_part(name)
    crop, _, part = name[1:].rpartition("/")[0].partition("/")
    unit, *edges = crop.split()
    picture: Image.Image = Image.open(io.BytesIO(read_part(part)))
    scale: tuple[float, ...] = picture.size
    if unit == INCHES:
        # LibreOffice crops a photo as it stands upright, and Word as it is stored.
        picture = ImageOps.exif_transpose(picture)
        scale = tuple(dpi if dpi > 1 else _USUAL_DPI for dpi in picture.info.get("dpi", (0, 0)))
    left, top, right, bottom = (round(float(edge) * scale[at % 2]) for at, edge in enumerate(edges))
    picture = ImageOps.exif_transpose(
        picture.crop((left, top, picture.width - right, picture.height - bottom))
    )
    is_photo = name.endswith(".jpg")
    if picture.mode not in (("RGB", "L") if is_photo else ("RGB", "RGBA", "L", "LA", "P", "1")):
        picture = picture.convert("RGB")
    # The metadata may hold a preview of the whole picture.
    picture.info = {key: value for key, value in picture.info.items() if key == "transparency"}
    picture.save(written := io.BytesIO(), "JPEG" if is_photo else "PNG", quality=_QUALITY)
    return written.getvalue()
