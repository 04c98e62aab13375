"""Threads of comments and answers, the nearest people first. Comments by strangers are folded away."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pkn_cli.output.amounts import ago, count
from pkn_cli.output.changes import suggestion_lines
from pkn_cli.output.references import distance_name, item_ref, name_of
from pkn_cli.output.terminal import bold, clip, columns, dim
from pkn_cli.output.texts import text_lines
from pkn_protocol.control.items import Comment
from pkn_protocol.control.threads import in_threads, is_by_stranger, unfolded, without_decisions

_INDENT = 2
_MOST_DEPTH = 5


def thread_lines(
    comments: Sequence[Comment], one: str, *, every: bool, decides: bool = False
) -> Iterator[str]:
    """Lay out comments with author, age and reference, and replies below them; `one` is the word for them."""
    if not (comments := without_decisions(comments)):
        return
    yield ""
    yield dim(f"── {count(len(comments), one)}")
    ordered = list(in_threads(comments))
    shown = {one.id for one in comments} if every else unfolded([comment for _, comment in ordered])
    for depth, comment in ordered:
        if comment.id in shown:
            yield ""
            yield from _comment_lines(comment, min(depth, _MOST_DEPTH) * _INDENT)
            if decides and comment.suggestion is not None and comment.suggestion.state == "open":
                yield dim(f"to accept it: pkn merge {item_ref(comment.id)}; or add --decline")
    if folded := [comment for comment in comments if comment.id not in shown]:
        strangers = sum(map(is_by_stranger, folded))
        some = f", {strangers}" if strangers < len(folded) else ""
        by = f"{some} by strangers" if strangers else ""
        yield ""
        yield dim(f"{count(len(folded), f'more {one}' if shown else one)}{by}: --all")


def _comment_lines(comment: Comment, indent: int) -> Iterator[str]:
    name = name_of(comment, own=comment.own)
    near = comment.own or comment.distance == 1 or comment.in_circle
    facts = [
        "",
        *([] if near else [distance_name(comment.distance)]),
        ago(comment.time),
        *([] if comment.edited is None else ["edited"]),
        item_ref(comment.id),
    ]
    about = " · ".join(facts)
    room = columns()
    if room is not None:
        name = clip(name, max(room - indent - len(about), _INDENT))
    yield f"{'':{indent}}{bold(name)}{dim(about)}"
    change = comment.suggestion
    for line in (
        text_lines(comment.text, markdown=True, indent=indent)
        if change is None
        else suggestion_lines(change, whole=change.state == "open")
    ):
        yield f"{'':{indent}}{line}".rstrip(" ")
