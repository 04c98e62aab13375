"""The kinds of items and of trust, by name."""

# On its own, since commands that only filter by them start quicker without the shapes of replies.

from __future__ import annotations

from enum import StrEnum


class Trust(StrEnum):
    SELF = "self"
    TRUSTED = "trusted"
    NONE = "none"
    BLOCKED = "blocked"


class Kind(StrEnum):
    NOTE = "note"
    PAGE = "page"
    BOOKMARK = "bookmark"
    QUESTION = "question"
    FILE = "file"


TEXT_KINDS = (Kind.PAGE, Kind.NOTE)
"""A reader sees no difference between a team's pages and its notes, so one filter has both."""
