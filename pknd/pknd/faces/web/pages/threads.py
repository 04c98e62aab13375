"""An item's comments in threads: beside their passages, below the text, or folded away."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace

from markupsafe import Markup

from pkn_protocol.control.comments import Comment
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.threads import in_threads, standing, unfolded, without_decisions
from pkn_protocol.values import value_class
from pknd.base.memo import Slot
from pknd.faces.web.common.words import Speaker
from pknd.faces.web.face import Face, Near
from pknd.formats.html.passages import HighlightedHtml, highlight_quotes
from pknd.library.remarks.quotes import to_record_quote, with_quote_state


@value_class
class Said:
    """A comment in its thread, whose first comment is `first`. `to` is the person whom it answers."""

    comment: Comment
    by: Speaker
    to: Speaker | None
    standing: str
    first: str


@value_class
class Threads:
    """`folded` and `resolved` are shown when asked for. `text` has HTML, and keys of `beside`."""

    shown: tuple[Said, ...]
    folded: tuple[Said, ...]
    resolved: tuple[Said, ...]
    beside: Mapping[str, Sequence[Said]]
    text: Sequence[Markup | tuple[str, ...]]


async def threads(face: Face, item: ItemDetail, near: Near, html: Markup | None) -> Threads:
    """Order comments: the threads of near people first, and answers below what they answer."""
    quotes = face.library.remarks.quotes
    if html is None:
        item = await quotes.locate_quotes(item)
    said = _ordered(item, near)
    visible = unfolded([one.comment for one in said]) | {one.answer for one in item.verdicts}
    resolved = {one.first for one in said if one.comment.resolved and one.first in visible}
    wanted = {one.first for one in said if one.comment.quote and one.first in visible} - resolved
    marked = HighlightedHtml(() if html is None else (html,), {})
    if html is not None and wanted:
        marked = await _highlighted(face, html, [one.comment for one in said if one.comment.id in wanted])
    shown, folded, done = list[Said](), list[Said](), list[Said]()
    beside = {name: list[Said]() for name in marked.passage_texts}
    for one in said:
        comment = one.comment
        if html is not None and comment.quote and comment.id in wanted:
            comment = replace(
                comment, quote=with_quote_state(comment.quote, marked.passage_texts.get(comment.id), item)
            )
        place = done if one.first in resolved else beside.get(one.first, shown)
        (place if comment.id in visible else folded).append(replace(one, comment=comment))
    return Threads(tuple(shown), tuple(folded), tuple(done), beside, marked.parts)


def _ordered(item: ItemDetail, near: Near) -> list[Said]:
    speakers = {comment.id: near.commenter(comment) for comment in item.comments}
    said, first = [], ""
    for depth, comment in in_threads(without_decisions(item.comments), item.verdicts):
        first = first if depth else comment.id
        to = speakers.get(comment.reply_to or "")
        said.append(Said(comment, speakers[comment.id], to, standing(comment, item.verdicts), first))
    return said


async def _highlighted(face: Face, html: Markup, comments: Sequence[Comment]) -> HighlightedHtml:
    quotes = {one.id: to_record_quote(one.quote) for one in comments if one.quote}
    slot: Slot[HighlightedHtml] = face.library.items.memo.slot(
        ("highlighted", html), stamp=tuple(quotes.items())
    )
    size = 2 * len(html) + 3 * sum(len(one.exact) for one in quotes.values())
    return slot.value or slot.keep(await asyncio.to_thread(highlight_quotes, html, quotes), size)
