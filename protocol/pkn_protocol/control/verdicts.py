"""Shapes of verdicts: "still true" and "out of date" on a version, and "solved" on an answer."""

from __future__ import annotations

from pkn_protocol.values import dataclass

STILL_TRUE = "still-true"
OUT_OF_DATE = "out-of-date"
SOLVED = "solved"
MARK_TEXTS = {STILL_TRUE: "Still true.", OUT_OF_DATE: "Out of date.", SOLVED: "This solved it."}
"""The words that begin a comment with each mark, for programs that know no marks."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """One person's newest mark on a version: still-true, out-of-date or solved; releases may add others.

    `id` is the comment that carries it, and `note` the rest of its text. `answer` is the comment that solved
    a question.
    """

    id: str
    author: str
    author_name: str
    author_claimed: bool
    own: bool
    time: int
    mark: str
    note: str = ""
    answer: str | None = None


def mark_note(text: str, mark: str | None) -> str:
    """Return the writer's own note in a comment: its text without the fixed opening of its mark."""
    return text.removeprefix(MARK_TEXTS.get(mark or "", "")).strip()
