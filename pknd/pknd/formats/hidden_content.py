"""Kinds of content that a file holds and pkn does not show, although every reader gets them with the file."""

from __future__ import annotations

from collections.abc import Collection
from enum import StrEnum


class HiddenContent(StrEnum):
    """A kind of content that pkn does not show. Each value completes the words "the file holds"."""

    SHEETS = "hidden sheets"
    ROWS = "hidden rows"
    COLUMNS = "hidden columns"
    CELLS = "hidden cells"
    SLIDES = "hidden slides"
    TEXT = "hidden text"
    UNRENDERED_TEXT = "words that its page does not show"
    COVERED_TEXT = "text under a black box"
    OFF_PAGE_TEXT = "text outside the page"
    DELETIONS = "deleted text hidden in tracked changes"
    CROPS = "the parts that were cropped from pictures"
    COMMENTS = "comments"
    ANNOTATIONS = "annotations"
    EMBEDDED_DATA = "embedded data"
    ATTACHED_FILES = "attached files"
    BLIND_COPIES = "the recipients of blind copies"
    BCC_LINE = 'a "Bcc" line, which names the recipients of blind copies'
    MAIL_SOURCE = "a mail's source, with all its headers, link addresses and versions of its text"
    FURTHER_MAILS = "several mails with all their headers"
    CAMERA_DATA = "the camera data of photos, such as their location"
    SOURCE_COMMENTS = "comments in its source"
    RAW_DATA = "raw data"
    UNKNOWN_FORMAT = "content in a format that pkn cannot read"
    UNREAD_PARTS = "parts that pkn could not read"
    UNCHECKED_PAGES = "pages that pkn had no time to check"


SEARCHED_KINDS = frozenset(
    {
        HiddenContent.UNRENDERED_TEXT,
        HiddenContent.BCC_LINE,
        HiddenContent.COVERED_TEXT,
        HiddenContent.OFF_PAGE_TEXT,
        HiddenContent.UNCHECKED_PAGES,
    }
)
"""The kinds that only the author overlooks: they are part of the text that readers search."""


class Aside(StrEnum):
    """A part of a document that pkn shows, but that its author may not think of as its text."""

    SPEAKER_NOTES = "speaker's notes"
    COMMENTS = "comments"


def in_order(kinds: Collection[HiddenContent]) -> tuple[HiddenContent, ...]:
    """Sort kinds of hidden content as messages list them."""
    return tuple(kind for kind in HiddenContent if kind in kinds)


def hidden_content_warning(kinds: Collection[HiddenContent]) -> str:
    """Word the warning that anybody who has a file can uncover this content."""
    if not SEARCHED_KINDS.isdisjoint(kinds):
        return f"the file still holds {', '.join(in_order(kinds))}; each reader gets that too"
    return (
        f"the file still holds {', '.join(in_order(kinds))}; pkn leaves that out of pages and search,"
        " but each reader can save the file and see it"
    )
