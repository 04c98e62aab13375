"""The place of a search result in its page: the section, and the words at which a browser opens it."""

from __future__ import annotations

import re
from dataclasses import replace
from urllib.parse import quote

from pkn_protocol.amounts import clock
from pkn_protocol.file_formats import PAGE_BREAK, PAGE_NAMES, document_format
from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import Passage
from pkn_protocol.text.passage_index import Starts
from pknd.formats.capture.syntax.headings import plain_title
from pknd.formats.capture.syntax.transcripts import Transcript
from pknd.formats.html.anchors import HEADING_ID, anchor

_BLOCK_EDGE = re.compile(r"\n[ \t]*(?:\d{1,9}[.)] )?|\A\d{1,9}[.)] |[|\[\]*`$<>]")
"""A browser looks for words within one block. Other signs may be markup that a fragment has kept."""
_WORDS_BEFORE, _WORDS = 2, 7
_NEAR_CHARS = 200
"""A page opens at its title or a heading if the passage begins this soon behind it."""
_MAX_WINDOW_CHARS = 4000


def words_around(text: str, start: int, end: int) -> str:
    """Return a few whole words of one block of a plain text, with the characters from `start` to `end`."""
    before, after = _BLOCK_EDGE.split(text[:start])[-1], _BLOCK_EDGE.split(text[end:], maxsplit=1)[0]
    lead = " ".join(f"{before}{text[start:end]}".split()[-1 - _WORDS_BEFORE :])
    return " ".join(f"{lead}{after}".split()[:_WORDS])


def with_section(passage: Passage, text: str, item: Item, starts: Starts, number: int) -> Passage:
    """Add the heading above the text's passage with this number. Keep the `target` only if it leads there."""
    if isinstance(text, Transcript):
        return at_time(passage, text.seconds_at(first_mark(passage, text, starts.chars.item(number))))
    [headings] = starts.headings[: number + 1].nonzero()
    section, name, top = "", "", 0
    if len(headings):
        at = headings.item(-1)
        top = starts.chars.item(at)
        line = text[top : starts.chars.item(at + 1)].partition("\n")[0].strip().lstrip("#")
        stated, twins = HEADING_ID.search(line), starts.headings.item(at) - 1
        section = plain_title(line[: stated.start()] if stated else line)
        name = anchor(stated[1] if stated else f"{section}-{twins or ''}")
    begin, target = starts.chars.item(number), passage.target
    # A browser goes to the first place with the words, which may be the sidebar or the table of contents.
    if begin - top < _NEAR_CHARS or (name and text.find(target, 0, top) >= 0):
        target = ""
    if section == item.title and top < _NEAR_CHARS:
        section = name = ""
    passage = Passage(passage.text, begin, passage.marks, section, name, target)
    return on_page(passage, item, text.count(PAGE_BREAK, 0, begin) + 1) if PAGE_BREAK in text else passage


def on_page(passage: Passage, item: Item, page: int) -> Passage:
    """Place a passage on a page or slide, if the item's format has such."""
    kind = item.payload and document_format(item.payload.type, item.name)
    name = PAGE_NAMES.get(kind.suffixes[0]) if kind else None
    return replace(passage, section=f"{name} {page}", page=page) if name else passage


def first_mark(passage: Passage, text: str, begin: int) -> int:
    """Find the offset of a passage's first marked word in the plain text that has it, from `begin` on."""
    start, end = passage.marks[0] if passage.marks else (0, 0)
    lead = passage.text[:start].split()
    words = r"\s*".join(map(re.escape, lead)) + rf"\s*({re.escape(passage.text[start:end])})"
    found = re.compile(words).search(text, begin, begin + _MAX_WINDOW_CHARS)
    return found.start(1) if found else begin


def at_time(passage: Passage, seconds: int) -> Passage:
    """Place a passage at a time in a recording."""
    return Passage(passage.text, passage.start, passage.marks, clock(seconds), seconds=seconds)


def fragment_of(passage: Passage) -> str:
    """Make the fragment of the address of a passage. A browser that misses the words goes to the heading."""
    if passage.seconds is not None:
        return f"t={passage.seconds}"
    words = quote(passage.target, safe="").replace("-", "%2D")
    return (passage.anchor and f"text-{quote(passage.anchor)}") + (words and f":~:text={words}")
