"""Reader of PDFs."""

from __future__ import annotations

import re
from contextlib import closing
from typing import BinaryIO

from pypdfium2 import PdfDocument, PdfiumError, raw  # type: ignore[import-untyped]

from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.media.documents.extraction import Extraction, Unreadable
from pknd.formats.media.facts import Problem

_DAY = re.compile(r"(?:D:)?(\d{4})(\d\d)(\d\d)")


def read_pdf(file: BinaryIO, found: Extraction) -> None:
    with closing(_opened(file)) as document:
        found.pages = len(document)
        found.offer_title(_stated(document, "Title"))
        if day := _DAY.match(_stated(document, "CreationDate")):
            found.offer_date(moment_of("-".join(day.groups())))
        for number in range(len(document)):
            found.begin_page()
            try:
                with closing(document[number]) as page, closing(page.get_textpage()) as text:
                    # PDFium joins a word that a line break divides, and `add` removes its mark.
                    found.add(text.get_text_range())
            except PdfiumError:
                found.problem = Problem.DAMAGED
    if not found.lines and found.problem is None:
        found.problem = Problem.SCAN


def page_count(file: BinaryIO) -> int:
    with closing(_opened(file)) as document:
        return len(document)


def _opened(file: BinaryIO) -> PdfDocument:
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
