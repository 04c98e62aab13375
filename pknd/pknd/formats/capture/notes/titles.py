"""Titles that pkn makes of a text's first words."""

from __future__ import annotations

from pkn_protocol.records.limits import TITLE_BYTES
from pknd.formats.capture.captured import first_line
from pknd.formats.capture.syntax.blocks import Kind
from pknd.formats.capture.syntax.code import blanked, code_of
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.formats.capture.syntax.marks import plain_markdown, plain_prose

_MAX_CHARS = 80
_UNTITLED = "Untitled"
_BLOCKS = (Kind.FENCED, Kind.UNCLOSED, Kind.INDENTED)


def title_from(text: str) -> str:
    """Make a title of a text's first line of prose, or else of its first code or picture."""
    return _shortened(first_prose(text) or first_line(plain_markdown(without_comments(text))) or _UNTITLED)


def first_prose(text: str) -> str:
    """Return the first line outside code blocks, as it is read; "" if there is none."""
    seen = without_comments(text).replace("\r\n", "\n")
    blocks = [stretch for stretch in code_of(seen) if stretch.kind in _BLOCKS]
    return first_line(plain_prose(blanked(seen, blocks, "\n")))


def is_made_of(title: str, text: str) -> bool:
    """Tell whether pkn would make this title of a text, or releases up to 0.7 did."""
    seen = without_comments(text)
    as_typed = _shortened(first_line(seen, strip="#") or _UNTITLED)
    in_browser = first_line(plain_prose(seen)) or first_line(plain_markdown(seen))
    titles = (title_from(text), as_typed, in_browser)
    return any(clipped(" ".join(made.split()), TITLE_BYTES) == title for made in titles)


def _shortened(line: str) -> str:
    return line if len(line) <= _MAX_CHARS else line[: _MAX_CHARS - 1] + "…"
