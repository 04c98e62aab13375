"""The wording of a line of news, for the inbox and for notifications."""

from __future__ import annotations

from pkn_protocol.control.news import REMARK_ACTS, NewsLine, NewsReason
from pkn_protocol.values import value_class


@value_class
class NewsWording:
    """The parts of a sentence about one line of news.

    `action`, such as "commented on", stands between a person's name and the item's title. The title links to
    `address`.
    """

    action: str
    address: str
    quote: str


def describe_news(line: NewsLine) -> NewsWording:
    """Choose the action phrase, the link and the quotation for a line of news."""
    address = f"/items/{line.item.item}"
    comment = line.comment
    if line.since is not None:
        address += f"/changes?since={line.since}"
    quote = "" if line.remark == "rating" else line.mention_line or line.plain_quote
    is_in_thread = comment is not None and not line.shared and (quote or comment.suggestion)
    return NewsWording(
        _action_phrase(line),
        f"{address}?comment={comment.id}#c-{comment.id}" if comment and is_in_thread else address,
        quote,
    )


def _action_phrase(line: NewsLine) -> str:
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
