"""Pictures that a shape may cover in part. pkn draws no shapes, so it shows what their author has hidden.

Only a word processor knows where a line of text lands. So a shape counts for the pictures near its anchor.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice

from pknd.formats.media.documents.blocks import Element
from pknd.formats.media.documents.open_styles import SHAPES
from pknd.formats.media.documents.package import attribute, is_within, name_of

_PAGE_PARAGRAPHS = 50
"""A shape lies on the page of its anchor."""
_MAX_COMPARED_OBJECTS = 1000
_VML_SHAPES = ("shape", "rect", "roundrect", "oval", "polyline", "curve")
_DRAWN = (*_VML_SHAPES, *SHAPES, "wsp", "anchor", "frame", "blip", "imagedata")
_RTF_MARK = re.compile(r"\\(par|shp|do|nonshppict\s*\{\\pict|pict)\b")


def covered_in_word(root: Element) -> list[int]:
    def covers(shape: Element) -> bool:
        name, style = name_of(shape), shape.get("style", "").replace(" ", "")
        if name in _VML_SHAPES:
            switches = {shape.get("filled"), *(fill.get("on") for fill in shape.iterfind("{*}fill"))}
            is_filled = switches.isdisjoint(("f", "false")) or shape.find("{*}imagedata") is not None
            return is_filled and "position:absolute" in style and "z-index:-" not in style
        if name == "wsp":
            return shape.find("{*}spPr/{*}noFill") is None and is_within(
                shape, "{*}anchor", "{*}wgp", "{*}wpc"
            )
        # Ink, or another picture.
        return name == "anchor" and shape.find("{*}wrapNone") is not None and shape.find(".//{*}wsp") is None

    return _covered_in(root, lambda part: name_of(part) in ("blip", "imagedata"), covers)


def covered_in_open_document(root: Element, style_of: Callable[[Element], Mapping[str, str]]) -> list[int]:
    def covers(shape: Element) -> bool:
        if name_of(shape) == "frame":
            return (
                style_of(shape).get("wrap") == "run-through" and attribute(shape, "anchor-type") != "as-char"
            )
        return name_of(shape) in SHAPES and style_of(shape).get("fill") != "none"

    return _covered_in(
        root, lambda part: name_of(part) == "frame" and part.find("{*}image") is not None, covers
    )


def covered_in_rtf(source: str) -> list[int]:
    paragraph, pictures, shapes = 0, [], []
    for mark in _RTF_MARK.findall(source) if "\\pict" in source else ():
        paragraph += mark == "par"
        if mark == "pict":
            pictures.append(paragraph)
        elif mark in ("shp", "do"):
            shapes.append(paragraph)
    return sorted(
        {
            number
            for shape in shapes[:_MAX_COMPARED_OBJECTS]
            for number in _nearest(shape, enumerate(pictures, 1))
        }
    )


def _covered_in(
    root: Element, is_picture: Callable[[Element], bool], covers: Callable[[Element], bool]
) -> list[int]:
    """Number the pictures from 1, and select the covered ones."""
    paragraph, pictures, shapes, found = 0, [], [], set[int]()
    for part in root.iter("{*}p", *(f"{{*}}{name}" for name in _DRAWN)):
        paragraph += name_of(part) == "p"
        if is_picture(part):
            pictures.append((paragraph, {part, *part.iterancestors()}))
        if covers(part):
            shapes.append((paragraph, part))
    for place, shape in shapes[:_MAX_COMPARED_OBJECTS]:
        others = ((number, at) for number, (at, frames) in enumerate(pictures, 1) if shape not in frames)
        # Such a shape stands before the text, whichever page it lies on.
        is_anywhere = attribute(shape, "anchor-type") == "page"
        found.update(dict(others) if is_anywhere else _nearest(place, others))
    return sorted(found)


def _nearest(shape: int, pictures: Iterable[tuple[int, int]]) -> Iterator[int]:
    distances = {number: abs(place - shape) for number, place in islice(pictures, _MAX_COMPARED_OBJECTS)}
    reach = min(min(distances.values(), default=0) + 2, _PAGE_PARAGRAPHS)
    return (number for number, distance in distances.items() if distance <= reach)
