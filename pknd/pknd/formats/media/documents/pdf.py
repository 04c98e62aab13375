"""Reader of PDFs."""

from __future__ import annotations

import math
import re
from contextlib import closing
from typing import BinaryIO

from pypdfium2 import PdfDocument, PdfiumError, PdfObject, PdfPage, raw  # type: ignore[import-untyped]

from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.media.documents.extraction import Extraction, Unreadable
from pknd.formats.missing_text import Problem

_DAY = re.compile(r"(?:D:)?(\d{4})(\d\d)(\d\d)")
FEW_CHARS = 600
"""A scan with more has been recognised by its maker."""
_STAMP_CHARS = 80
_MARGIN = 0.12
"""The share of a page at each edge in which archives and scanners put their stamps."""


def read_pdf(file: BinaryIO, found: Extraction) -> None:
    with closing(opened(file)) as document:
        found.pages = len(document)
        found.offer_title(_stated(document, "Title"))
        if day := _DAY.match(_stated(document, "CreationDate")):
            found.offer_date(moment_of("-".join(day.groups())))
        has_scans = False
        for number in range(len(document)):
            found.begin_page()
            try:
                with closing(document[number]) as page, closing(page.get_textpage()) as text:
                    # PDFium joins a word that a line break divides, and `add` removes its mark.
                    found.add(words := text.get_text_range())
                    is_cover = number == 0 and len(document) > 1 and words.strip()
                    has_scans = has_scans or (not is_cover and is_scanned(page, words))
            except PdfiumError:
                found.problem = Problem.DAMAGED
    if found.problem is None and (has_scans or not found.lines):
        found.problem = Problem.SCANNED_PAGES if found.lines else Problem.SCAN


def is_scanned(page: PdfPage, text: str) -> bool:
    """Tell whether pictures cover most of a page that has no text but stamps.

    A slide with a background has as little text, but is wider than high.
    """
    if len(text) > FEW_CHARS:
        return False
    (width, height), (left, bottom, right, top) = page.get_size(), page.get_bbox()
    across, down = _MARGIN * (right - left), _MARGIN * (top - bottom)
    with closing(page.get_textpage()) as typed:
        inner = typed.get_text_bounded(left + across, bottom + down, right - across, top - down)
    return len("".join(inner.split())) <= (0 if width > height else _STAMP_CHARS) and is_pictured(page)


def is_pictured(page: PdfPage) -> bool:
    return bool(sum(map(_area, page.get_objects([raw.FPDF_PAGEOBJ_IMAGE]))) >= math.prod(page.get_size()) / 2)


def _area(picture: PdfObject) -> float:
    """Measure a picture on its page. Each form around it may scale it."""
    matrix, form = picture.get_matrix(), picture.container
    scale = abs(float(matrix.a * matrix.d - matrix.b * matrix.c))
    return scale if form is None else scale * _area(form)


def page_count(file: BinaryIO) -> int:
    with closing(opened(file)) as document:
        return len(document)


def opened(file: BinaryIO) -> PdfDocument:
    try:
        return PdfDocument(file)
    except PdfiumError as error:
        is_locked = error.err_code in (raw.FPDF_ERR_PASSWORD, raw.FPDF_ERR_SECURITY)
        raise Unreadable(Problem.ENCRYPTED if is_locked else Problem.DAMAGED) from error


def _stated(document: PdfDocument, key: str) -> str:
    try:
        return str(document.get_metadata_value(key))
    except UnicodeDecodeError:
        return ""
