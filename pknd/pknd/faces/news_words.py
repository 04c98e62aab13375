"""A line of news in the words of the inbox and of notifications."""

from __future__ import annotations

from pkn_protocol.control.news import REMARK_ACTS, NewsLine, NewsReason
from pkn_protocol.values import value_class


@value_class
class Entry:
    """`act` stands between a person's name and the title, which leads to `address`."""

    act: str
    address: str
    quote: str


def entry(line: NewsLine) -> Entry:
    address, said = f"/items/{line.item.item}", line.comment
    if line.since is not None:
        address += f"/changes?since={line.since}"
    quote = "" if line.remark == "rating" else line.mention_line or line.plain_quote
    is_in_thread = said is not None and not line.shared and (quote or said.suggestion)
    return Entry(
        _act(line), f"{address}?comment={said.id}#c-{said.id}" if said and is_in_thread else address, quote
    )


def _act(line: NewsLine) -> str:
    if line.event:
        return line.event_words[0]
    if line.mention:
        return "mentioned you in"
    if line.remark:
        return REMARK_ACTS.get(line.remark, "commented on")
    if line.reason is NewsReason.VERSION or line.changed:
        return "changed"
    if line.reason is NewsReason.CUTTING and not line.item.speaker:
        return "made a copy:"
    if line.new_folder:
        return "made the folder"
    return "asks" if line.item.kind == "question" else "wrote"
