"""Reader of Jupyter notebooks: their cells, and the outputs that are text."""

from __future__ import annotations

import json
import re
from typing import BinaryIO

from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.syntax.headings import heading_of
from pknd.formats.media.documents.extraction import Extraction, whole

_NO_WORDS = re.compile(r"\x1b\[[\d;]*m|data:[\w/+.-]{1,80};base64,[\w+/=]+")
"""Colours for a terminal, and pasted pictures."""
_TITLE_CELLS = 3
"""Banners and links often stand before the title."""


def read_notebook(file: BinaryIO, found: Extraction) -> None:
    notebook = json.loads(whole(file))
    stated = notebook.get("metadata") or {}
    found.offer_title(_text(stated.get("title")))
    found.offer_date(moment_of(_text(stated.get("date"))))
    # Format 3 has worksheets, and calls the source of code `input`.
    cells = [cell for sheet in notebook.get("worksheets") or [notebook] for cell in sheet["cells"]]
    for number, cell in enumerate(cells):
        source = _text(cell.get("source") or cell.get("input"))
        if number < _TITLE_CELLS and cell.get("cell_type") == "markdown":
            found.offer_title(heading_of(source))
        found.add(source)
        for output in cell.get("outputs") or ():
            data = output.get("data") or {}
            found.add(
                _text(
                    output.get("text")
                    or output.get("evalue")
                    or data.get("text/markdown")
                    or data.get("text/plain")
                )
            )


def _text(value: object) -> str:
    text = "".join(map(str, value)) if isinstance(value, list) else value
    return _NO_WORDS.sub("", text) if isinstance(text, str) else ""
