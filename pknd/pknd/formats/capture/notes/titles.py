"""Titles that pkn makes of a text's first words."""

from __future__ import annotations

from pkn_protocol.records.limits import TITLE_BYTES
from pknd.formats.capture.parsed_content import first_line
from pknd.formats.capture.syntax.blocks import Kind
from pknd.formats.capture.syntax.code import blanked, code_of
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.formats.capture.syntax.headings import heading_of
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
    titles = (heading_of(seen), title_from(text), as_typed, in_browser)
    return title in map(as_stored, titles) or _has_heading(seen, title)


def title_after(title: str, text: str) -> str:
    """Let a title that pkn made follow a changed text. A heading that has only moved down stays the title."""
    seen = without_comments(text)
    return heading_of(seen) or (title if _has_heading(seen, title) else title_from(text))


def as_stored(title: str) -> str:
    return clipped(" ".join(title.split()), TITLE_BYTES)


def _has_heading(text: str, title: str) -> bool:
    return any(as_stored(heading_of(line)) == title for line in text.splitlines() if line.startswith("# "))


def _shortened(line: str) -> str:
    return line if len(line) <= _MAX_CHARS else line[: _MAX_CHARS - 1] + "…"
