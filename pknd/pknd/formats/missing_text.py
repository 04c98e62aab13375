"""Reasons why a document's text could not be extracted, and the message for the user."""

from enum import StrEnum

from pkn_protocol.control.steps import Notice, NoticeCode


class ExtractionProblem(StrEnum):
    """Reason why all or part of a document's text is missing. The database stores the member's name."""

    SCAN = "it has only pictures, as a scan does"
    SCANNED_PAGES = "some pages are only pictures, as in a scan"
    EMPTY = "it has no text"
    ENCRYPTED = "it is encrypted or protected"
    DAMAGED = "it is damaged"
    TOO_LARGE = "it exceeds the limits of size or time for reading"
    BUSY = "the computer was too busy to read it in time"
    FORMAT = "pkn has no reader for its format"
    READER = "the reader failed on it"
    LIBRARY = "a library for its format does not load"


SCAN_PROBLEMS = frozenset({ExtractionProblem.SCAN, ExtractionProblem.SCANNED_PAGES})
"""The problems that text recognition (OCR) can solve."""
PASSING_PROBLEMS = frozenset({ExtractionProblem.BUSY, ExtractionProblem.READER, ExtractionProblem.LIBRARY})
"""The problems that may lie with this computer, so that another try may succeed."""
ILLEGIBLE_PART = "a part of it is illegible or damaged"


def describe_missing_text(problem: ExtractionProblem | None, *, in_part: bool) -> str | None:
    """Return a message that says why all or part of a document's text is missing, or None."""
    extent = "only part of its text is searched" if in_part else "its words are not searched"
    return None if problem is None else Notice(f"{extent}: {problem}", code=NoticeCode.MISSING_TEXT)
