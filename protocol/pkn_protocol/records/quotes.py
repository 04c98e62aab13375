"""Comments on a passage, and the marks that resolve a thread (SPEC, Records, Quotes)."""

from collections.abc import Sequence

from pkn_protocol.records.model import Comment, Quote, Record

RESOLVED = "resolved"
REOPENED = "reopened"
THREAD_MARK_TEXTS = {RESOLVED: "Resolved.", REOPENED: "Reopened."}
"""The text that begins a reply which resolves or reopens a thread, by the reply's `mark`."""


def quote_prefix(quote: Quote | None) -> str:
    """Format a quoted passage as the start of a comment's `text`.

    The prefix shows the passage wherever only the text is read.
    """
    if quote is None:
        return ""
    # A program that knows no quotes would take these signs for the start of a hidden comment.
    passage = quote.exact.replace("\n", " ").replace("%%", "% % ").replace("<!--", "<! --")
    return f"“{passage}”\n\n"


def text_without_quote(comment: Comment, text: str | None = None) -> str:
    """Return a comment's text, or `text` if given, without the quoted passage at its start."""
    return (comment.text if text is None else text).removeprefix(quote_prefix(comment.quote))


def current_marks(marks: Sequence[Record]) -> list[Record]:
    """Select the replies that resolve or reopen a thread, and that no other such reply supersedes.

    The newest comes first.
    """
    superseded_ids = {cid for mark in marks if isinstance(mark.body, Comment) for cid in mark.body.base}
    unsuperseded_marks = (mark for mark in marks if mark.id not in superseded_ids)
    return sorted(unsuperseded_marks, key=lambda mark: (mark.time, mark.id), reverse=True)


def is_resolved(marks: Sequence[Record]) -> bool:
    return any(
        isinstance(mark.body, Comment) and mark.body.mark == RESOLVED for mark in current_marks(marks)[:1]
    )
