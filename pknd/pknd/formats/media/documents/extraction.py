"""Extraction of a document's text, title and date within limits, with the reason for missing text."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Callable, Sequence
from importlib import import_module
from typing import BinaryIO

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, PAGE_BREAK, UNREAD_SUFFIXES, FileFormat, suffix_of
from pknd.formats.media.documents.blocks import Element, element, paragraphs
from pknd.formats.media.facts import Facts, Hidden
from pknd.formats.missing_text import Problem

TEXT_CHARS = 4 * 1024 * 1024
"""Some 1,500 printed pages."""
WHOLE_BYTES = 64 * 1024 * 1024
"""Largest file that is parsed in memory."""
_SECONDS = 16.0
"""Leaves time to answer before the alarm ends the process."""
_TITLE_CHARS = 300
_DATES_MS = range(315_619_200_000, 2**42)
"""Programs write the first day of 1601, 1970 or 1980 for an unknown date."""
_PLACEHOLDER = re.compile(
    r"(?i)[\W\d_]*|microsoft \w+ - .*|(?:[a-z]:\\|\\\\|file:/|about:blank).*|[(\[<]?(?:"
    r"(?:untitled|unnamed|new|blank|word|pdf|powerpoint|scanned)[ -]"
    r"(?:document|presentation|präsentation|spreadsheet|image)|présentation powerpoint"
    r"|presentación de powerpoint|untitled|unknown|unspecified|anonymous|none|null|default|no title"
    r"|(?:document )?title|do[ck]ument|presentation|slide|folie|(?:work)?book|sheet|page|layout|print|scan"
    r"|unbenannt|ohne titel|sans titre|sin título|senza titolo|без названия|无标题|無題"
    r")[ _-]?\d{0,3}[)\]>]?"
)
_SOURCES = {
    *DOCUMENT_BY_SUFFIX,
    *UNREAD_SUFFIXES,
    ".tex",
    ".dvi",
    ".indd",
    ".qxd",
    ".ps",
    ".tmp",
    ".jpg",
    ".png",
}
_UNSEEN = re.compile("[\0-\x08\x0e-\x1f\x7f\xad\ud800-\udfff\ufeff\ufffe\uffff]")


class Unreadable(Exception):
    """A reader cannot go on."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem)
        self.problem = problem


class Extraction:
    """The findings of a reader so far. They count even if the reader then fails."""

    def __init__(self, *, has_layout: bool = False) -> None:
        self.title = ""
        self.dated: int | None = None
        self.pages: int | None = None
        self.problem: Problem | None = None
        self.lines: list[str] = []
        self.hidden: set[Hidden] = set()
        self.covered: list[int] = []
        self.layout = element("div") if has_layout else None
        """The blocks as HTML, if they are wanted. A picture's `src` names its part of the file."""
        self.expected = ""
        """Text that the layout must have, from a second and simpler reading of the file."""
        self._chars = self._breaks = 0
        self._is_on_page = False
        self._until = time.perf_counter() + _SECONDS
        self._worked = time.process_time()

    def offer_title(self, title: str) -> None:
        """Take the first title that is neither a program's placeholder nor a file name."""
        title = " ".join(_UNSEEN.sub("", title).split())
        if self.title or len(title) > _TITLE_CHARS:
            return
        if not _PLACEHOLDER.fullmatch(title) and suffix_of(title) not in _SOURCES:
            self.title = title

    def offer_date(self, moment: int | None) -> None:
        """Take the first plausible date, in ms since 1970."""
        if self.dated is None and moment is not None and moment in _DATES_MS:
            self.dated = moment

    def begin_page(self) -> None:
        """Begin a page or slide. Empty and hidden ones have numbers too."""
        self._breaks += self._is_on_page
        self._is_on_page = True

    def add(self, text: str, *, is_timed: bool = True) -> None:
        """Add a paragraph. Raises Unreadable at a limit."""
        if text := _UNSEEN.sub("", text[: TEXT_CHARS + 1]).strip():
            self.lines.append(PAGE_BREAK * self._breaks + "\n".join(text.splitlines()))
            self._chars += len(text) + 2 + self._breaks
            self._breaks = 0
        if self._chars > TEXT_CHARS:
            raise Unreadable(Problem.TOO_LARGE)
        if is_timed:
            self.check_time()

    def show(self, block: Element, pages: Sequence[int] = ()) -> None:
        """Add a block that was read to the text and to the layout. Raises Unreadable if it is too long.

        `pages` are the positions of the children at which a page begins.
        """
        if self.layout is not None:
            self.layout.append(block)
        begun = Counter(pages)
        for at, part in enumerate(block if pages else [block]):
            for _ in range(begun[at]):
                self.begin_page()
            for text in paragraphs(part):
                self.add(text, is_timed=False)

    @property
    def is_late(self) -> bool:
        return time.perf_counter() > self._until

    @property
    def lateness(self) -> Problem:
        """Tell whether the file used the time up, or other programs did."""
        return Problem.BUSY if time.process_time() - self._worked < _SECONDS * 0.75 else Problem.TOO_LARGE

    def check_time(self) -> None:
        if self.is_late:
            raise Unreadable(self.lateness)

    def read(self, kind: FileFormat, file: BinaryIO) -> None:
        """Add a document, and note why its reader stopped early."""
        try:
            reader_of(kind)(file, self)
        except Unreadable as error:
            self.problem = error.problem
        except MemoryError:
            self.problem = Problem.TOO_LARGE
        except ImportError:
            self.problem = Problem.READER
        except Exception:  # the libraries raise whatever a damaged file makes them raise
            self.problem = Problem.DAMAGED


def reader_of(kind: FileFormat) -> Callable[[BinaryIO, Extraction], None]:
    """Load the reader that the table names."""
    module, _, name = kind.reader.partition(":")
    reader: Callable[[BinaryIO, Extraction], None] = getattr(import_module(f"{__package__}.{module}"), name)
    return reader


def document_facts(kind: FileFormat, file: BinaryIO) -> Facts:
    found = Extraction()
    found.read(kind, file)
    text = "\n\n".join(found.lines)[:TEXT_CHARS]
    problem = found.problem or (None if text else Problem.EMPTY)
    hidden = tuple(one for one in Hidden if one in found.hidden)
    return Facts(
        found.title,
        pages=found.pages,
        text=text,
        dated=found.dated,
        problem=problem,
        hidden=hidden,
        covered=tuple(map(str, found.covered)),
    )


def whole(file: BinaryIO) -> bytes:
    """Read all of a file. Raises Unreadable for a large one."""
    data = file.read(WHOLE_BYTES + 1)
    if len(data) > WHOLE_BYTES:
        raise Unreadable(Problem.TOO_LARGE)
    return data
