"""Words that a machine recognised in a recording or a scan, as marked comments (SPEC, Recognised words)."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import pairwise
from operator import attrgetter
from typing import NamedTuple

from pkn_protocol.amounts import format_duration
from pkn_protocol.file_formats import PAGE_BREAK, PDF
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields, checked_integer, checked_list
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import TEXT_BYTES, TIME_MOST
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.values import value_class

RECOGNISED_MARK = "words"
SPEECH, SCAN = "speech", "scan"
HEADING = "Words that a program recognised in this file:"
"""The first paragraph of a part's text, for programs that show it as a comment."""
POSITIONS_PER_PAGE = 1000
"""Positions on one page. In a recording a position is a second."""
MAX_POSITION = 10_000 * POSITIONS_PER_PAGE
MAX_PARAGRAPH_BYTES = 3000
"""Longest paragraph. With all its characters escaped, it still fits into a part."""
_MARKUP = re.compile(r"[\\`*_\[\]<>!~|$%&@#=^{]")
_ESCAPED = re.compile(r"\\(.)")
_SPACES_AND_CONTROLS = re.compile(r"[\s\0-\x1f\x7f-\x9f]+")
_START, _END = attrgetter("start"), attrgetter("end")
_PRIORITY = attrgetter("erasures", "edits", "reading")


class Paragraph(NamedTuple):
    position: int
    text: str


@value_class
class RecognisedPart:
    """The paragraphs from `start` to before `end`. `id` is that of its record, if it has one."""

    start: int
    end: int
    paragraphs: tuple[Paragraph, ...]
    is_last: bool = False
    edits: int = 0
    erasures: int = 0
    id: Cid | None = None
    reading: int = 0
    has_gaps: bool = False

    def clipped(self, start: int, end: int) -> RecognisedPart:
        paragraphs = tuple(paragraph for paragraph in self.paragraphs if start <= paragraph.position < end)
        is_last = self.is_last and end == self.end
        return replace(self, start=start, end=end, paragraphs=paragraphs, is_last=is_last)


@value_class
class RecognisedText:
    """The stretches of parts that count for one file, in order. They do not overlap."""

    parts: tuple[RecognisedPart, ...] = ()
    late_parts: tuple[RecognisedPart, ...] = ()
    """The parts of readings that missed an erasure."""
    replaced_parts: tuple[RecognisedPart, ...] = ()
    """All parts that count nowhere."""

    @property
    def reading(self) -> int:
        return max([1, *(part.reading for part in self.parts)])

    @property
    def has_gaps(self) -> bool:
        return any(part.has_gaps for part in self.parts)

    @property
    def paragraphs(self) -> list[Paragraph]:
        return [paragraph for part in self.parts for paragraph in part.paragraphs]

    @property
    def end(self) -> int:
        return self.parts[-1].end if self.parts else 0

    @property
    def is_complete(self) -> bool:
        return any(part.is_last for part in self.parts)

    def to_text(self, kind: str | None, extracted: str = "") -> str:
        """Make one text. The words of a scanned page stand behind those `extracted` from that page."""
        if kind == SPEECH:
            return "\n\n".join(paragraph.text for paragraph in self.paragraphs)
        pages = [[text] if (text := page.strip()) else [] for page in extracted.split(PAGE_BREAK)]
        for position, text in self.paragraphs:
            page_number = max(position // POSITIONS_PER_PAGE, 1)
            pages += ([] for _ in range(page_number - len(pages)))
            pages[page_number - 1].append(text)
        return PAGE_BREAK.join("".join(f"{text}\n\n" for text in page) for page in pages).rstrip()


NO_RECOGNISED_TEXT = RecognisedText()


def recognition_kind_of(version: Record) -> str | None:
    """Tell whether a file may hold `SPEECH`, or words in a `SCAN` or picture."""
    item = version.body
    media_type = item.payload.type if isinstance(item, Item) and item.payload else ""
    if version.kind != "file" or media_type == "image/svg+xml":
        return None
    if media_type.startswith(("audio/", "video/", "application/ogg")):
        return SPEECH
    return SCAN if media_type.startswith(("image/", PDF)) else None


def is_recognised_part(record: Record) -> bool:
    """Tell whether a record is a comment with the mark. It is no remark, even if it is malformed."""
    return isinstance(record.body, Comment) and record.body.mark == RECOGNISED_MARK


def collapse_whitespace(text: str) -> str:
    return _SPACES_AND_CONTROLS.sub(" ", text).strip()


def read_part(record: Record) -> RecognisedPart | None:
    """Read a marked comment; None if it is malformed."""
    if not isinstance(body := record.body, Comment) or body.mark != RECOGNISED_MARK:
        return None
    fields, lines = Fields(dict(record.extra)), body.text.split("\n\n")[1:]
    try:
        start = fields.integer("start", 0, MAX_POSITION)
        end = fields.integer("end", start + 1, MAX_POSITION)
        raw_positions = checked_list(fields.take("at") or [], "at", len(lines), len(lines))
        positions = [checked_integer(position, "at", start, end - 1) for position in raw_positions]
        edits, erasures, reading = (
            fields.optional_integer(name, 1, TIME_MOST) or 0 for name in ("edits", "cleaned", "reading")
        )
    except BadField:
        return None
    if any(earlier >= later for earlier, later in pairwise(positions)):
        return None
    texts = (collapse_whitespace(_ESCAPED.sub(r"\1", line.partition("] ")[2])) for line in lines)
    paragraphs = tuple(Paragraph(*pair) for pair in zip(positions, texts, strict=True) if pair[1])
    is_last, has_gaps = fields.take("last") is True, fields.take("gaps") is True
    return RecognisedPart(start, end, paragraphs, is_last, edits, erasures, record.id, reading, has_gaps)


def write_part(version: Record, part: RecognisedPart) -> tuple[Comment, dict[str, Value]]:
    """Make the body and the further fields of one of the `split_to_fit` parts."""
    text = HEADING + "".join(
        _format_paragraph(paragraph, recognition_kind_of(version)) for paragraph in part.paragraphs
    )
    optional: dict[str, Value] = {
        "at": [paragraph.position for paragraph in part.paragraphs],
        "last": part.is_last,
        "edits": min(part.edits, TIME_MOST),
        "cleaned": min(part.erasures, TIME_MOST),
        "reading": min(part.reading, TIME_MOST),
        "gaps": part.has_gaps,
    }
    fields = {name: value for name, value in optional.items() if value}
    return Comment(version.id, text, mark=RECOGNISED_MARK), {"start": part.start, "end": part.end, **fields}


def split_to_fit(part: RecognisedPart, kind: str | None) -> Iterator[RecognisedPart]:
    """Divide a part into as few as fit into comments. A paragraph that is too long by itself is cut."""
    part = replace(
        part,
        paragraphs=tuple(_truncate_paragraph(paragraph) for paragraph in part.paragraphs if paragraph.text),
    )
    start, size = part.start, len(HEADING)
    for paragraph in part.paragraphs:
        paragraph_bytes = len(_format_paragraph(paragraph, kind).encode())
        if size + paragraph_bytes > TEXT_BYTES:
            yield part.clipped(start, paragraph.position)
            start, size = paragraph.position, len(HEADING)
        size += paragraph_bytes
    yield part.clipped(start, part.end)


def resolve_parts(parts: Iterable[tuple[int, RecognisedPart]]) -> RecognisedText:
    """Give each position to the best of some parts, each with the time of its record."""
    ranked = sorted(
        parts,
        key=lambda timed_part: (*_PRIORITY(timed_part[1]), timed_part[0], timed_part[1].id),
        reverse=True,
    )
    erased_reading = min(
        (part.reading for _, part in ranked if part.erasures and part.reading), default=TIME_MOST
    )
    winners, late = list[RecognisedPart](), list[RecognisedPart]()
    for _, part in ranked:
        if part.reading > erased_reading and not part.erasures:
            late.append(part)
            continue
        first = bisect_right(winners, part.start, key=_END)
        last = bisect_left(winners, part.end, key=_START)
        overlapping = winners[first:last]
        gaps = zip((part.start, *map(_END, overlapping)), (*map(_START, overlapping), part.end), strict=True)
        winners[first:last] = sorted(
            (*overlapping, *(part.clipped(*gap) for gap in gaps if gap[0] < gap[1])), key=_START
        )
    ids = {part.id for part in winners}
    return RecognisedText(
        tuple(winners), tuple(late), tuple(part for _, part in ranked if part.id not in ids)
    )


def _truncate_paragraph(paragraph: Paragraph) -> Paragraph:
    return paragraph._replace(text=paragraph.text.encode()[:MAX_PARAGRAPH_BYTES].decode(errors="ignore"))


def _format_paragraph(paragraph: Paragraph, kind: str | None) -> str:
    position, text = paragraph
    label = format_duration(position) if kind == SPEECH else f"p. {position // POSITIONS_PER_PAGE}"
    return f"\n\n[{label}] " + _MARKUP.sub(r"\\\g<0>", text)
