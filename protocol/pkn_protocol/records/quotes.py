"""Comments on a passage, and the marks that resolve a thread (SPEC, Records, Quotes)."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_protocol.records.model import Comment, Quote, Record

RESOLVED = "resolved"
REOPENED = "reopened"
THREAD_MARK_TEXTS = {RESOLVED: "Resolved.", REOPENED: "Reopened."}
"""The words that begin a reply with each mark, for programs that do not know it."""


def quote_prefix(quote: Quote | None) -> str:
    """Return the quoted passage as it begins a comment's `text`, for programs that do not know quotes."""
    if quote is None:
        return ""
    # A program that knows no quotes would take these signs for the start of a hidden comment.
    passage = quote.exact.replace("\n", " ").replace("%%", "% % ").replace("<!--", "<! --")
    return f"“{passage}”\n\n"


def text_without_quote(comment: Comment, text: str | None = None) -> str:
    """Return a comment's text, or `text` if given, without the quoted passage at its start."""
    return (comment.text if text is None else text).removeprefix(quote_prefix(comment.quote))


def current_marks(marks: Sequence[Record]) -> list[Record]:
    """Select a thread's resolved and reopened marks that no other mark supersedes, newest first."""
    superseded = {cid for mark in marks if isinstance(mark.body, Comment) for cid in mark.body.base}
    current = (mark for mark in marks if mark.id not in superseded)
    return sorted(current, key=lambda mark: (mark.time, mark.id), reverse=True)


def is_resolved(marks: Sequence[Record]) -> bool:
    return any(
        isinstance(mark.body, Comment) and mark.body.mark == RESOLVED for mark in current_marks(marks)[:1]
    )
