"""Quotation of a saved text in a Markdown note, which its owner may share later."""

from __future__ import annotations

import re

from pknd.formats.capture.syntax.comments import comments_in, without_comments


def in_code_fence(text: str) -> str:
    """Wrap text in a Markdown code fence, so that an unclosed `<!--` in it cannot hide what follows."""
    fence = "`" * max([3, *(len(backtick_run) + 1 for backtick_run in re.findall("`+", text))])
    return f"{fence}\n{text.rstrip()}\n{fence}"


def quote_as_code(text: str, syntax: str | None) -> str:
    """Wrap text in a code fence. Its hidden comments follow the fence, since nothing is hidden in code."""
    comments = map(as_markdown_comment, comments_in(text, syntax))
    return "\n\n".join((in_code_fence(without_comments(text, syntax)), *comments))


def as_markdown_comment(comment: str) -> str:
    """Write a hidden comment of any syntax, closed or not, as a paragraph that Markdown hides."""
    if without_comments(f"{comment}\n\nNext").strip() == "Next":
        return comment
    return f"<!--\n{comment.replace('-->', '-- >')}\n-->"
