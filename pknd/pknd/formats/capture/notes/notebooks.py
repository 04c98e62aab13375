"""The fields that a Jupyter notebook states in front matter, as Quarto, MyST and nbdev read them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.fields.audience import PRIVATE
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.notes.stated_fields import extract_metadata, with_metadata
from pknd.formats.capture.parsed_content import ParsedContent

_CELLS = lazy_pattern(r'"cells"\s*+:\s*+\[')
_SEPARATOR = lazy_pattern(r"[\s,]*+")
_MAX_LEADING_CELLS = 3
"""Number of cells that are searched for front matter. A banner or an import may come before it."""


def with_notebook_fields(parsed: ParsedContent, source: str) -> ParsedContent:
    """Add the title, tags, date and audience of a notebook's front matter. `source` is its JSON."""
    for number, text in enumerate(_leading_texts(source)):
        front_matter = read_front_matter(text)
        if front_matter.entries or (number == 0 and front_matter.audience_error):
            metadata = replace(extract_metadata(front_matter), url=None)
            return replace(
                with_metadata(parsed, metadata),
                title=metadata.title or parsed.title,
                has_new_marks=metadata.readers.audience in (PRIVATE, "trusted"),
            )
    return parsed


def cell_source(value: object) -> str:
    """Join a text of a notebook, which is a string or a list of lines."""
    text = "".join(map(str, value)) if isinstance(value, list) else value
    return text if isinstance(text, str) else ""


def _leading_texts(source: str) -> Iterator[str]:
    # The cells are decoded one by one, so that the marks of a cut file still count.
    match = _CELLS.search(source)
    for _ in range(_MAX_LEADING_CELLS):
        if match is None:
            return
        try:
            cell, end = json.JSONDecoder(strict=False).raw_decode(
                source, _skip_separator(source, match.end())
            )
        except (ValueError, RecursionError):
            return
        if isinstance(cell, dict) and cell.get("cell_type") != "code":
            yield cell_source(cell.get("source")).encode("utf-8", "replace").decode()
        match = _SEPARATOR.match(source, end)


def _skip_separator(source: str, offset: int) -> int:
    match = _SEPARATOR.match(source, offset)
    return offset if match is None else match.end()
