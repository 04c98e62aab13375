"""Reader of Jupyter notebooks: their cells, and the outputs that are text."""

from __future__ import annotations

import json
import re
from typing import BinaryIO

from pknd.formats.capture.fields.dates import parse_date
from pknd.formats.capture.syntax.headings import title_heading
from pknd.formats.media.documents.extraction import Extraction, read_whole_file

_ANSI_CODE_OR_BASE64 = re.compile(r"\x1b\[[\d;]*m|data:[\w/+.-]{1,80};base64,[\w+/=]+")
"""Terminal colour codes, and pasted pictures in base64."""
_TITLE_SEARCH_CELL_COUNT = 3
"""Number of cells at a notebook's start that are searched for a title. Banners and links often come first."""


def read_notebook(file: BinaryIO, extraction: Extraction) -> None:
    notebook = json.loads(read_whole_file(file))
    metadata = notebook.get("metadata") or {}
    extraction.offer_title(_clean_text(metadata.get("title")))
    extraction.offer_date(parse_date(_clean_text(metadata.get("date"))))
    # Format 3 has worksheets, and calls the source of code `input`.
    cells = [cell for sheet in notebook.get("worksheets") or [notebook] for cell in sheet["cells"]]
    for number, cell in enumerate(cells):
        source = _clean_text(cell.get("source") or cell.get("input"))
        if number < _TITLE_SEARCH_CELL_COUNT and cell.get("cell_type") == "markdown":
            extraction.offer_title(title_heading(source))
        extraction.add_text(source)
        for output in cell.get("outputs") or ():
            data = output.get("data") or {}
            extraction.add_text(
                _clean_text(
                    output.get("text")
                    or output.get("evalue")
                    or data.get("text/markdown")
                    or data.get("text/plain")
                )
            )


def _clean_text(value: object) -> str:
    text = "".join(map(str, value)) if isinstance(value, list) else value
    return _ANSI_CODE_OR_BASE64.sub("", text) if isinstance(text, str) else ""
