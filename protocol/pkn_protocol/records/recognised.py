"""Text from OCR of a scan or transcription of a recording, stored as comments (SPEC, Recognised words)."""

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
"""The `mark` of a comment that carries recognised text."""
SPEECH = "speech"
SCAN = "scan"
HEADING = "Words that a program recognised in this file:"
"""The first paragraph of a comment with recognised text."""
POSITIONS_PER_PAGE = 1000
"""The number of positions that are reserved for the paragraphs of one scanned page.

In a recording, a paragraph's position is its time in seconds instead.
"""
MAX_POSITION = 10_000 * POSITIONS_PER_PAGE
MAX_PARAGRAPH_BYTES = 3000
"""Size limit of a paragraph. It still fits into one comment if all its characters are escaped."""
_MARKUP_CHAR_PATTERN = re.compile(r"[\\`*_\[\]<>!~|$%&@#=^{]")
_ESCAPED_CHAR_PATTERN = re.compile(r"\\(.)")
_SPACES_AND_CONTROLS = re.compile(r"[\s\0-\x1f\x7f-\x9f]+")
_GET_PART_START = attrgetter("start")
_GET_PART_END = attrgetter("end")
_GET_PART_PRIORITY = attrgetter("erasures", "edits", "reading")


class Paragraph(NamedTuple):
    position: int
    text: str


@value_class
class RecognisedPart:
    """The recognised paragraphs of a file, from the position `start` up to but excluding `end`."""

    start: int
    end: int
    paragraphs: tuple[Paragraph, ...]
    is_last: bool = False
    edits: int = 0
    """How often the part has been corrected."""
    erasures: int = 0
    """How often words have been erased from the part."""
    id: Cid | None = None
    """The id of the comment that stores the part, if there is one."""
    reading: int = 0
    """Identifies the recognition run that produced the part. A later run has a greater number."""
    has_gaps: bool = False
    """True if something in the part's range was illegible."""

    def clipped(self, start: int, end: int) -> RecognisedPart:
        """Return this part restricted to the positions from `start` to before `end`."""
        paragraphs = tuple(paragraph for paragraph in self.paragraphs if start <= paragraph.position < end)
        is_last = self.is_last and end == self.end
        return replace(self, start=start, end=end, paragraphs=paragraphs, is_last=is_last)


@value_class
class RecognisedText:
    """The recognised text of one file. `parts` are in order, and clipped so that they do not overlap."""

    parts: tuple[RecognisedPart, ...] = ()
    late_parts: tuple[RecognisedPart, ...] = ()
    """The parts that are ignored because they were recognised without knowledge of an erasure of words."""
    replaced_parts: tuple[RecognisedPart, ...] = ()
    """All parts that contribute nothing to the text."""

    @property
    def reading(self) -> int:
        """The number of the latest recognition run among the parts, at least 1."""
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
        """Join all paragraphs into one text.

        For a scan, `extracted` is the text that the file itself contains. On each page, the recognised
        paragraphs come after the extracted text.
        """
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
    """Return `SPEECH` for a recording, `SCAN` for a picture or PDF, and None for any other version."""
    item = version.body
    media_type = item.payload.type if isinstance(item, Item) and item.payload else ""
    if version.kind != "file" or media_type == "image/svg+xml":
        return None
    if media_type.startswith(("audio/", "video/", "application/ogg")):
        return SPEECH
    return SCAN if media_type.startswith(("image/", PDF)) else None


def is_recognised_part(record: Record) -> bool:
    """Tell whether a record is a comment that is marked as recognised text.

    Such a comment is never treated as an ordinary comment, even if it is malformed.
    """
    return isinstance(record.body, Comment) and record.body.mark == RECOGNISED_MARK


def collapse_whitespace(text: str) -> str:
    return _SPACES_AND_CONTROLS.sub(" ", text).strip()


def read_part(record: Record) -> RecognisedPart | None:
    """Parse a comment with recognised text, or return None if it is malformed."""
    if not isinstance(body := record.body, Comment) or body.mark != RECOGNISED_MARK:
        return None
    fields = Fields(dict(record.extra))
    lines = body.text.split("\n\n")[1:]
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
    if any(earlier_position >= later_position for earlier_position, later_position in pairwise(positions)):
        return None
    texts = (collapse_whitespace(_ESCAPED_CHAR_PATTERN.sub(r"\1", line.partition("] ")[2])) for line in lines)
    paragraphs = tuple(Paragraph(*pair) for pair in zip(positions, texts, strict=True) if pair[1])
    is_last = fields.take("last") is True
    has_gaps = fields.take("gaps") is True
    return RecognisedPart(start, end, paragraphs, is_last, edits, erasures, record.id, reading, has_gaps)


def write_part(version: Record, part: RecognisedPart) -> tuple[Comment, dict[str, Value]]:
    """Build the comment and the extra fields for a part that `split_to_fit` has yielded."""
    text = HEADING + "".join(
        _format_paragraph(paragraph, recognition_kind_of(version)) for paragraph in part.paragraphs
    )
    optional_fields: dict[str, Value] = {
        "at": [paragraph.position for paragraph in part.paragraphs],
        "last": part.is_last,
        "edits": min(part.edits, TIME_MOST),
        "cleaned": min(part.erasures, TIME_MOST),
        "reading": min(part.reading, TIME_MOST),
        "gaps": part.has_gaps,
    }
    fields = {name: value for name, value in optional_fields.items() if value}
    return Comment(version.id, text, mark=RECOGNISED_MARK), {"start": part.start, "end": part.end, **fields}


def split_to_fit(part: RecognisedPart, kind: str | None) -> Iterator[RecognisedPart]:
    """Split a part into the fewest parts that each fit into a comment. Truncate overlong paragraphs."""
    part = replace(
        part,
        paragraphs=tuple(_truncate_paragraph(paragraph) for paragraph in part.paragraphs if paragraph.text),
    )
    start = part.start
    size = len(HEADING)
    for paragraph in part.paragraphs:
        paragraph_bytes = len(_format_paragraph(paragraph, kind).encode())
        if size + paragraph_bytes > TEXT_BYTES:
            yield part.clipped(start, paragraph.position)
            start = paragraph.position
            size = len(HEADING)
        size += paragraph_bytes
    yield part.clipped(start, part.end)


def resolve_parts(parts: Iterable[tuple[int, RecognisedPart]]) -> RecognisedText:
    """Combine the recognised parts of a file, each given with the time of its record.

    Where parts overlap, the one with the most erasures wins. Ties go to the most edits, then to the latest
    recognition run, then to the greatest time and id.
    """
    ranked = sorted(
        parts,
        key=lambda timed_part: (*_GET_PART_PRIORITY(timed_part[1]), timed_part[0], timed_part[1].id),
        reverse=True,
    )
    first_erased_run = min(
        (part.reading for _, part in ranked if part.erasures and part.reading), default=TIME_MOST
    )
    winners = list[RecognisedPart]()
    late_parts = list[RecognisedPart]()
    for _, part in ranked:
        if part.reading > first_erased_run and not part.erasures:
            late_parts.append(part)
            continue
        first = bisect_right(winners, part.start, key=_GET_PART_END)
        last = bisect_left(winners, part.end, key=_GET_PART_START)
        overlapping = winners[first:last]
        gaps = zip(
            (part.start, *map(_GET_PART_END, overlapping)),
            (*map(_GET_PART_START, overlapping), part.end),
            strict=True,
        )
        winners[first:last] = sorted(
            (*overlapping, *(part.clipped(*gap) for gap in gaps if gap[0] < gap[1])), key=_GET_PART_START
        )
    ids = {part.id for part in winners}
    return RecognisedText(
        tuple(winners), tuple(late_parts), tuple(part for _, part in ranked if part.id not in ids)
    )


def _truncate_paragraph(paragraph: Paragraph) -> Paragraph:
    return paragraph._replace(text=paragraph.text.encode()[:MAX_PARAGRAPH_BYTES].decode(errors="ignore"))


def _format_paragraph(paragraph: Paragraph, kind: str | None) -> str:
    position, text = paragraph
    label = format_duration(position) if kind == SPEECH else f"p. {position // POSITIONS_PER_PAGE}"
    return f"\n\n[{label}] " + _MARKUP_CHAR_PATTERN.sub(r"\\\g<0>", text)
