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
    DELETIONS = "deleted text hidden in tracked changes"
    CROPS = "the parts that were cropped from pictures"
    COMMENTS = "comments"
    ANNOTATIONS = "annotations"
    EMBEDDED_DATA = "embedded data"
    ATTACHED_FILES = "attached files"
    BLIND_COPIES = "the recipients of blind copies"
    SOURCE_COMMENTS = "comments in its source"
    RAW_DATA = "raw data"
    UNKNOWN_FORMAT = "content in a format that pkn cannot read"
    UNREAD_PARTS = "parts that pkn could not read"


def in_order(kinds: Collection[HiddenContent]) -> tuple[HiddenContent, ...]:
    """Sort kinds of hidden content as messages list them."""
    return tuple(kind for kind in HiddenContent if kind in kinds)


def hidden_content_warning(kinds: Collection[HiddenContent]) -> str:
    """Word the warning that anybody who has a file can uncover this content."""
    return (
        f"the file still holds {', '.join(in_order(kinds))}; pkn leaves that out of pages and search,"
        " but each reader can save the file and see it"
    )
