"""Detection of a PDF's text that no viewer displays: under a box, or outside the page.

Shapes only say where to look. The rendered page decides, so light text on a dark ground is ordinary.
"""

import ctypes
import math
import re
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from itertools import starmap
from typing import Any

from pypdfium2 import PdfMatrix, PdfPage, PdfTextPage, raw  # type: ignore[import-untyped]

from pknd.formats.hidden_content import HiddenContent

_Box = tuple[float, float, float, float]
"""Left, bottom, right and top, in points."""

_MIN_WORD_CHARS = 3
_WORD = re.compile(rf"\w(?>\W*+\w){{{_MIN_WORD_CHARS - 1}}}")
"""Letters or digits, between which a date or a number may have punctuation and spaces."""
_EDGE_POINTS = 10
"""A letter this close to the page may be partly visible."""
_FAR_POINTS = 1e6
_MIN_BOX_POINTS = 4
"""A thinner shape is a rule."""
_MAX_DARK_LEVEL = 80
_MAX_FLAT_CONTRAST = 12
"""The greatest difference between grey levels (of 255) at which a letter cannot be made out."""
_MAX_BLOT_PIXELS = 100_000
"""A larger picture is a photo or a scan, and no pasted black bar."""
_RENDERED_PIXELS = 1000
_MAX_FORM_DEPTH = 8
_BUDGET_SECONDS = 6.0
"""CPU time for one document, so that most of the reader's time is left for its text."""
_COVERING_ANNOTATIONS = (
    raw.FPDF_ANNOT_SQUARE,
    raw.FPDF_ANNOT_CIRCLE,
    raw.FPDF_ANNOT_POLYGON,
    raw.FPDF_ANNOT_LINE,
    raw.FPDF_ANNOT_INK,
    raw.FPDF_ANNOT_HIGHLIGHT,
    raw.FPDF_ANNOT_STAMP,
    raw.FPDF_ANNOT_FREETEXT,
)


class HiddenTextFinder:
    """Finder that adds the kinds of hidden text on a document's pages to `hidden`."""

    def __init__(self, hidden: set[HiddenContent]) -> None:
        self._hidden = hidden
        self._seconds_left = _BUDGET_SECONDS

    def check_page(self, page: PdfPage, text: PdfTextPage) -> None:
        if not text.count_chars():
            return
        if any(_has_word(text, box) for box in _boxes_around(page)):
            self._hidden.add(HiddenContent.OFF_PAGE_TEXT)
        if HiddenContent.COVERED_TEXT in self._hidden:
            return
        deadline = time.process_time() + self._seconds_left
        try:
            if _has_covered_word(page, text, deadline):
                self._hidden.add(HiddenContent.COVERED_TEXT)
        except TimeoutError:
            self._hidden.add(HiddenContent.UNCHECKED_PAGES)
        self._seconds_left = deadline - time.process_time()


def _until[T](deadline: float, values: Iterable[T]) -> Iterator[T]:
    """Pass values on, and raise TimeoutError at a CPU time. One page may have a million shapes."""
    for index, value in enumerate(values):
        if index % 100 == 0 and time.process_time() > deadline:
            raise TimeoutError
        yield value


def _has_word(text: PdfTextPage, box: _Box) -> bool:
    return _WORD.search(text.get_text_bounded(*box)) is not None


def _boxes_around(page: PdfPage) -> Iterator[_Box]:
    left, bottom, right, top = page.get_bbox()
    far = _FAR_POINTS
    yield -far, -far, left - _EDGE_POINTS, far
    yield right + _EDGE_POINTS, -far, far, far
    yield -far, -far, far, bottom - _EDGE_POINTS
    yield -far, top + _EDGE_POINTS, far, far


def _has_covered_word(page: PdfPage, text: PdfTextPage, deadline: float) -> bool:
    annotations = list(_list_annotations(page))
    # A redaction that was marked, and never applied.
    if any(subtype == raw.FPDF_ANNOT_REDACT and _has_word(text, box) for subtype, box in annotations):
        return True
    objects = (raw.FPDFPage_GetObject(page.raw, index) for index in range(raw.FPDFPage_CountObjects(page)))
    boxes = [box for subtype, box in annotations if subtype in _COVERING_ANNOTATIONS]
    boxes += _possible_covers(_until(deadline, _flatten(objects, PdfMatrix())))
    boxes = [box for box in _until(deadline, boxes) if _has_word(text, box)]
    return bool(boxes) and _renders_word_blank(page, text, boxes, deadline)


def _list_annotations(page: PdfPage) -> Iterator[tuple[int, _Box]]:
    for index in range(raw.FPDFPage_GetAnnotCount(page)):
        if annotation := raw.FPDFPage_GetAnnot(page, index):
            rect = raw.FS_RECTF()
            raw.FPDFAnnot_GetRect(annotation, rect)
            subtype = raw.FPDFAnnot_GetSubtype(annotation)
            raw.FPDFPage_CloseAnnot(annotation)
            left, right = sorted((rect.left, rect.right))
            bottom, top = sorted((rect.bottom, rect.top))
            yield subtype, (left, bottom, right, top)


def _flatten(
    objects: Iterable[Any], matrix: PdfMatrix, depth: int = 0
) -> Iterator[tuple[int, Any, PdfMatrix]]:
    """Yield the kind, object and matrix of all that a page paints, in that order."""
    for shape in objects:
        kind = raw.FPDFPageObj_GetType(shape)
        if kind == raw.FPDF_PAGEOBJ_FORM and depth < _MAX_FORM_DEPTH:
            inner = raw.FS_MATRIX()
            raw.FPDFPageObj_GetMatrix(shape, inner)
            indexes = range(raw.FPDFFormObj_CountObjects(shape))
            parts = (raw.FPDFFormObj_GetObject(shape, index) for index in indexes)
            yield from _flatten(parts, PdfMatrix.from_raw(inner).multiply(matrix), depth + 1)
        else:
            yield kind, shape, matrix


def _possible_covers(painted: Iterable[tuple[int, Any, PdfMatrix]]) -> Iterator[_Box]:
    """Yield the places of the shapes and small pictures that may hide words.

    A light shape must be painted over text. A dark one also hides the dark text that is painted on it.
    """
    unmeasured_texts: list[tuple[Any, PdfMatrix]] = []  # Most pages have no shape that needs their places.
    texts: list[_Box] = []
    for kind, shape, matrix in painted:
        if kind == raw.FPDF_PAGEOBJ_TEXT:
            unmeasured_texts.append((shape, matrix))
        elif (level := _darkest_level(kind, shape, matrix)) is not None:
            left, bottom, right, top = box = _bounds(shape, matrix)
            if min(right - left, top - bottom) < _MIN_BOX_POINTS:
                continue
            texts += starmap(_bounds, unmeasured_texts)
            unmeasured_texts.clear()
            if level <= _MAX_DARK_LEVEL or any(_overlaps(box, text) for text in texts):
                yield box


def _darkest_level(kind: int, shape: Any, matrix: PdfMatrix) -> float | None:
    """Return how light a filling, or a stroke as broad as a marker's, is. A small picture may be black."""
    if kind != raw.FPDF_PAGEOBJ_PATH:
        return 0 if kind == raw.FPDF_PAGEOBJ_IMAGE and _is_small(shape) else None
    is_filled, is_stroked = _read(raw.FPDFPath_GetDrawMode, shape, ctypes.c_int, 2)
    getters = [raw.FPDFPageObj_GetFillColor] if is_filled else []
    if is_stroked and _stroke_points(shape, matrix) >= _MIN_BOX_POINTS:
        getters.append(raw.FPDFPageObj_GetStrokeColor)
    return min((max(_read(getter, shape, ctypes.c_uint, 4)[:3]) for getter in getters), default=None)


def _bounds(shape: Any, matrix: PdfMatrix) -> _Box:
    left, bottom, right, top = matrix.on_rect(*_read(raw.FPDFPageObj_GetBounds, shape, ctypes.c_float, 4))
    return left, bottom, right, top


def _overlaps(first: _Box, second: _Box) -> bool:
    return first[0] < second[2] and second[0] < first[2] and first[1] < second[3] and second[1] < first[3]


def _stroke_points(path: Any, outer: PdfMatrix) -> float:
    """Return the width that a path's stroke has on the page, where it is broadest."""
    inner = raw.FS_MATRIX()
    raw.FPDFPageObj_GetMatrix(path, inner)
    a, b, c, d, _, _ = PdfMatrix.from_raw(inner).multiply(outer).get()
    [width] = _read(raw.FPDFPageObj_GetStrokeWidth, path, ctypes.c_float, 1)
    return width * max(math.hypot(a, b), math.hypot(c, d))


def _is_small(picture: Any) -> bool:
    width, height = _read(raw.FPDFImageObj_GetImagePixelSize, picture, ctypes.c_uint, 2)
    return width * height <= _MAX_BLOT_PIXELS


def _read(getter: Any, shape: Any, number_type: Any, count: int) -> list[float]:
    """Call a function of PDFium that returns `count` numbers through pointers."""
    numbers = [number_type() for _ in range(count)]
    getter(shape, *numbers)
    return [number.value for number in numbers]


def _renders_word_blank(page: PdfPage, text: PdfTextPage, boxes: Sequence[_Box], deadline: float) -> bool:
    scale = _RENDERED_PIXELS / max(*page.get_size(), 1)
    with closing(page.render(scale, grayscale=True, may_draw_forms=False)) as bitmap:
        pixels = bytes(bitmap.buffer)
        to_pixel = bitmap.get_posconv(page).to_bitmap

        def is_blank(letter: _Box) -> bool:
            corners = zip(to_pixel(*letter[:2]), to_pixel(*letter[2:]), strict=True)
            (left, right), (top, bottom) = map(sorted, corners)
            if left < 0 or top < 0 or right >= bitmap.width or bottom >= bitmap.height:
                return False
            starts = range(top * bitmap.stride, (bottom + 1) * bitmap.stride, bitmap.stride)
            levels = b"".join(pixels[start + left : start + right + 1] for start in starts)
            return max(levels) - min(levels) <= _MAX_FLAT_CONTRAST

        run_length = 0
        for index in _until(deadline, range(text.count_chars())):
            if not chr(min(raw.FPDFText_GetUnicode(text, index), 0x10FFFF)).isalnum():
                continue
            letter = text.get_charbox(index)
            is_covered = any(_has_centre(box, letter) for box in boxes) and is_blank(letter)
            run_length = run_length + 1 if is_covered else 0
            if run_length >= _MIN_WORD_CHARS:
                return True
    return False


def _has_centre(box: _Box, letter: _Box) -> bool:
    left, bottom, right, top = box
    return left <= (letter[0] + letter[2]) / 2 <= right and bottom <= (letter[1] + letter[3]) / 2 <= top
