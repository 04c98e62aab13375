"""Reader of Jupyter notebooks: their cells, and the outputs that are text."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, BinaryIO

from pknd.formats.capture.fields.dates import parse_date
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.notes.notebooks import cell_source
from pknd.formats.capture.syntax.comments import MARKDOWN, comment_spans, without_spans
from pknd.formats.capture.syntax.headings import title_heading
from pknd.formats.capture.syntax.html import body_text, find_hidden_in_html
from pknd.formats.hidden_content import HiddenContent
from pknd.formats.media.documents.extraction import Extraction, read_whole_file

Json = dict[str, Any]

_ANSI_CODE_OR_BASE64 = re.compile(r"\x1b\[[\d;]*m|data:[\w/+.-]{1,80};base64,[\w+/=]+")
"""Terminal colour codes, and pasted pictures in base64."""
_TITLE_SEARCH_CELL_COUNT = 3
"""Number of cells at a notebook's start that are searched for a title. Banners and links often come first."""
_OPTION_LINE = re.compile(r"^(?:#|//|--) ?\|[ \t]*+([^\n]*+)", re.MULTILINE)
_REMOVES_CELL = frozenset({"remove-cell", "include:false", "hide"})
_REMOVES_INPUT = frozenset({"remove-input", "echo:false"})
_REMOVES_OUTPUT = frozenset({"remove-output", "remove-stdout", "remove-stderr", "output:false"})
"""These marks are tags of Jupyter Book and nbconvert, and options of Quarto and nbdev."""
_OBJECT_PLACEHOLDER = re.compile(r"<[^\n]*>")
"""Python's text for an object that has none, such as `<Styler at 0x7f00>`."""
_WIDGET_VIEW = "application/vnd.jupyter.widget-view+json"


def read_notebook(file: BinaryIO, extraction: Extraction) -> None:
    notebook = json.loads(read_whole_file(file))
    metadata = notebook.get("metadata") or {}
    extraction.offer_title(_clean_text(metadata.get("title")))
    extraction.offer_date(parse_date(_clean_text(metadata.get("date"))))
    for number, cell in enumerate(shown_cells(notebook, extraction.hidden)):
        source = _clean_text(cell["source"])
        if number < _TITLE_SEARCH_CELL_COUNT and cell["cell_type"] == "markdown":
            extraction.offer_title(title_heading(source))
        extraction.add_text(source)
        for output in cell["outputs"]:
            extraction.add_text(_output_text(output))


def shown_cells(notebook: Json, hidden: set[HiddenContent]) -> Iterator[Json]:
    """Yield a notebook's cells without what its author keeps from readers, and note that in `hidden`."""
    if "widgets" in (notebook.get("metadata") or {}):
        hidden.add(HiddenContent.EMBEDDED_DATA)
    # Format 3 has worksheets, and calls the source of code `input`.
    cells = [cell for sheet in notebook.get("worksheets") or [notebook] for cell in sheet["cells"]]
    for number, cell in enumerate(cells):
        kind = cell.get("cell_type")
        source = cell_source(cell.get("source") or cell.get("input"))
        outputs = cell.get("outputs") or []
        marks = _marks_of(cell, source)
        if marks & (_REMOVES_CELL | _REMOVES_INPUT) and source:
            hidden.add(HiddenContent.CELLS)
            source = ""
        if marks & (_REMOVES_CELL | _REMOVES_OUTPUT) and outputs:
            hidden.add(HiddenContent.CELLS)
            outputs = []
        if kind == "markdown":
            source = _without_html_comments(source, hidden)
        if kind == "markdown" and number < _TITLE_SEARCH_CELL_COUNT:
            source = _with_fields_as_code(source)
        for output in outputs:
            hidden.update(_hidden_in_output(output.get("data") or {}))
        attachments = cell.get("attachments") or {}
        yield {"cell_type": kind, "source": source, "outputs": outputs, "attachments": attachments}


def _marks_of(cell: Json, source: str) -> set[str]:
    metadata = cell.get("metadata") or {}
    options = _OPTION_LINE.findall(source) if cell.get("cell_type") == "code" else []
    marks = {
        "".join(str(mark).split()).replace("_", "-").lower()
        for mark in (*(metadata.get("tags") or ()), *options)
    }
    is_skipped_slide = (metadata.get("slideshow") or {}).get("slide_type") == "skip"
    if metadata.get("nbsphinx") == "hidden" or is_skipped_slide:
        marks.add("remove-cell")
    return marks


def _without_html_comments(source: str, hidden: set[HiddenContent]) -> str:
    # In a notebook, `%%` begins a magic command and no comment.
    spans = comment_spans(source.replace("%%", "__"), MARKDOWN)
    # A single word is a mark for a program, such as `<!--NAVIGATION-->`.
    if any(len(source[begin:end].strip("<!-> \n").split()) > 1 for begin, end in spans):
        hidden.add(HiddenContent.COMMENTS)
    return without_spans(source, spans)


def _with_fields_as_code(source: str) -> str:
    """Fence a cell's front matter, which Markdown would take for a heading."""
    body = read_front_matter(source).body
    if body == source or not source.endswith(body):
        return source
    return f"```\n{source[: len(source) - len(body)].strip()}\n```\n\n{body}"


def _hidden_in_output(data: Json) -> Iterator[HiddenContent]:
    for media_type, value in data.items():
        if media_type == "text/html":
            yield from find_hidden_in_html(cell_source(value))
        elif media_type != _WIDGET_VIEW and not media_type.startswith(("text/", "image/")):
            yield HiddenContent.EMBEDDED_DATA


def _output_text(output: Json) -> str:
    data = output.get("data") or {}
    text = _clean_text(output.get("text") or output.get("evalue") or data.get("text/markdown"))
    plain = _clean_text(data.get("text/plain"))
    if text or (plain and not _OBJECT_PLACEHOLDER.fullmatch(plain)):
        return text or plain
    return _html_text(_clean_text(data.get("text/html"))) or _clean_text(data.get("text/latex")) or plain


def _html_text(html: str) -> str:
    """Return the text of an output in HTML, with a line for each row of a table."""
    return body_text(re.sub(r"(?i)</t[dh]>\s*+<t[dh]\b[^<>]*+>", " | ", html))


def _clean_text(value: object) -> str:
    return _ANSI_CODE_OR_BASE64.sub("", cell_source(value))
