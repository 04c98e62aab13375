"""Comments on a passage, and the marks that resolve a thread (SPEC, Records, Quotes)."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_protocol.records.model import Comment, Quote, Record

RESOLVED, REOPENED = "resolved", "reopened"
THREAD_MARKS = {RESOLVED: "Resolved.", REOPENED: "Reopened."}
"""The words that begin a reply with each mark, for programs that do not know it."""


def repetition(quote: Quote | None) -> str:
    """Return the words that begin the `text` of a comment with a quote."""
    if quote is None:
        return ""
    # A program that knows no quotes would take these signs for the start of a hidden comment.
    words = quote.exact.replace("\n", " ").replace("%%", "% % ").replace("<!--", "<! --")
    return f"“{words}”\n\n"


def own_words(comment: Comment, text: str | None = None) -> str:
    """Return a comment's text, or another form of it, without the repeated quote."""
    return (comment.text if text is None else text).removeprefix(repetition(comment.quote))


def last_marks(marks: Sequence[Record]) -> list[Record]:
    """Select the marks of one thread that no other follows, newest first."""
    followed = {cid for one in marks if isinstance(one.body, Comment) for cid in one.body.base}
    last = (one for one in marks if one.id not in followed)
    return sorted(last, key=lambda one: (one.time, one.id), reverse=True)


def is_resolved(marks: Sequence[Record]) -> bool:
    return any(isinstance(one.body, Comment) and one.body.mark == RESOLVED for one in last_marks(marks)[:1])
