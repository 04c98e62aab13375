"""Comments, as the commands `comment`, `answer`, `edit` and `retract` write and find them."""

from __future__ import annotations

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.published import print_remark
from pkn_cli.writing import text_given
from pkn_protocol.control.comments import COMMENT
from pkn_protocol.control.items import Comment
from pkn_protocol.control.remarks import ADD_COMMENT, CommentRequest

_NO_COMMENT = frozenset({"conflict", "moved", "no-such-route"})
"""Codes if the reference names an item, or the daemon is too old for comments."""


def write_comment(
    app: App, item: str, words: tuple[str, ...], *, reply_to: str | None = None, answer: bool = False
) -> None:
    """Send a text that was typed, piped in or written in an editor, and print the result."""
    request = CommentRequest(text_given(words, "text"), reply_to, answer)
    print_remark(app, app.answer(ADD_COMMENT.of(item), request), "answer" if answer else "comment")


def write_mark(app: App, item: str, words: tuple[str, ...], mark: str, *, reply_to: str | None) -> None:
    """Send a verdict, and print the result."""
    request = CommentRequest(text_given(words, "text") if words else "", reply_to, mark=mark)
    print_remark(app, app.answer(ADD_COMMENT.of(item), request), mark.replace("-", " "))


def comment_named(app: App, reference: str) -> Comment | None:
    """Return the comment that a reference names; None if it names an item."""
    try:
        return app.client.call(COMMENT.of(reference))
    except Failure as failure:
        if failure.code in _NO_COMMENT:
            return None
        raise
