"""Threads of comments and answers, the nearest people first. Comments by strangers are folded away."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pkn_cli.output.amounts import ago, count
from pkn_cli.output.changes import suggestion_lines
from pkn_cli.output.references import distance_name, item_ref, name_of
from pkn_cli.output.terminal import bold, clip, columns, dim
from pkn_cli.output.texts import text_lines
from pkn_protocol.control.items import Comment
from pkn_protocol.control.threads import in_threads, is_by_stranger, standing, unfolded, without_decisions
from pkn_protocol.control.verdicts import Verdict

_INDENT = 2
_MOST_DEPTH = 5


def thread_lines(
    comments: Sequence[Comment],
    one: str,
    *,
    every: bool,
    verdicts: Sequence[Verdict] = (),
    decides: bool = False,
) -> Iterator[str]:
    """Lay out comments with author, age and reference, and replies below them; `one` is the word for them."""
    ordered = list(in_threads(without_decisions(comments), verdicts))
    if not (comments := [comment for _, comment in ordered]):
        return
    yield ""
    yield dim(f"── {count(len(comments), one)}")
    shown = {one.id for one in comments} if every else unfolded(comments)
    shown.update(verdict.answer for verdict in verdicts if verdict.answer)
    for depth, comment in ordered:
        if comment.id in shown:
            yield ""
            yield from _comment_lines(comment, min(depth, _MOST_DEPTH) * _INDENT, standing(comment, verdicts))
            if decides and comment.suggestion is not None and comment.suggestion.state == "open":
                yield dim(f"to accept it: pkn merge {item_ref(comment.id)}; or add --decline")
    if folded := [comment for comment in comments if comment.id not in shown]:
        strangers = sum(map(is_by_stranger, folded))
        some = f", {strangers}" if strangers < len(folded) else ""
        by = f"{some} by strangers" if strangers else ""
        yield ""
        yield dim(f"{count(len(folded), f'more {one}' if shown else one)}{by}: --all")


def _comment_lines(comment: Comment, indent: int, label: str) -> Iterator[str]:
    name = name_of(comment, own=comment.own)
    near = comment.own or comment.distance == 1 or comment.in_circle
    facts = [
        "",
        *([] if near else [distance_name(comment.distance)]),
        ago(comment.time),
        *([] if comment.edited is None else ["edited"]),
        *filter(None, [label]),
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
