"""Shapes of verdicts: "still true" and "out of date" on a version, and "solved" on an answer."""

from pkn_protocol.values import dataclass

STILL_TRUE = "still-true"
OUT_OF_DATE = "out-of-date"
SOLVED = "solved"
MARK_TEXTS = {STILL_TRUE: "Still true.", OUT_OF_DATE: "Out of date.", SOLVED: "This solved it."}
"""The fixed opening words of a comment that carries each mark."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """One person's newest review mark on a version: `still-true`, `out-of-date` or `solved`.

    Later releases may add other marks. `id` is the comment that carries the mark. `note` is that comment's
    text without the mark's fixed opening. `answer` is the comment that solved a question.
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
    """Return the text of a comment without the fixed opening words of its mark, such as "Still true." """
    return text.removeprefix(MARK_TEXTS.get(mark or "", "")).strip()
