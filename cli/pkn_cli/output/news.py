"""Printing of news, and of items that match a watched search, one line each."""

from __future__ import annotations

import click

from pkn_cli.output.amounts import format_age
from pkn_cli.output.command_hints import typed
from pkn_cli.output.items import author_of, ref_of, signer_of, title_of, writers_of
from pkn_cli.output.references import audience_label, author_name, relationship_labels
from pkn_cli.output.referrals import credit_owner, name_with_speaker, passing_lines
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import accent, bold, clip, dim, display_width, terminal_width
from pkn_protocol.control.news import REMARK_ACTS, NewsLine, NewsReason
from pkn_protocol.control.people import Trust
from pkn_protocol.control.summaries import ItemSummary

_MIN_TITLE_WIDTH = 16
_TITLE_WIDTH_BESIDE_COMMENT = 40
_COMMENT_WIDTH = 120
_FEED_TITLE_WIDTH = 40
_PHRASES_FOR_ONE_EVENT = {
    NewsReason.VERSION: "wrote a new version of",
    NewsReason.COMMENT: "commented on",
    NewsReason.CUTTING: "made a cutting:",
    NewsReason.QUESTION: "asks",
    NewsReason.PUBLISHED: "published",
}
_PHRASES_FOR_MANY_EVENTS = {
    NewsReason.VERSION: "wrote new versions of {count:,} items,",
    NewsReason.COMMENT: "wrote {count:,} comments,",
    NewsReason.CUTTING: "made {count:,} cuttings,",
    NewsReason.QUESTION: "asks {count:,} questions,",
    NewsReason.PUBLISHED: "published {count:,} items,",
}
_PHRASES_FOR_MANY_REMARKS = {"rating": "{count:,} people rated", "share": "shared {count:,} items,"}


def print_news(line: NewsLine, number: str = "") -> None:
    """Print one line of news.

    The line has the item's reference, who did what, the title, the kind and the age. For a comment it also
    has the comment's first words.

    `number` is the line number to print first, including the spaces that follow it.
    """
    title = title_of(line.item.title)
    quote = line.mention_line or line.plain_quote or line.quote
    # Beside the title, a terminal has room for a few words only.
    is_quote_below = bool(line.mention_line) and terminal_width() is not None
    if quote and not is_quote_below and not _is_rating_summary(line):
        title = f"{clip(title, _TITLE_WIDTH_BESIDE_COMMENT)}: {clip(title_of(quote), _COMMENT_WIDTH)}"
    _print_line(
        line.item,
        title,
        _describe_action(line),
        "" if line.count == 1 or _is_rating_summary(line) or line.event else "newest: ",
        _list_news_details(line),
        number,
    )
    if is_quote_below:
        click.echo(f"{' ' * len(number)}  {sanitized(quote, prose=True)}")
    for hint in passing_lines(line.passing, ref_of(line.item)):
        click.echo(dim(f"{' ' * len(number)}  {hint}"))
    if line.event and (detail := line.event_words[1]):
        click.echo(dim(f"{' ' * len(number)}  {detail}"))


def print_match(item: ItemSummary, *, confirmed: bool) -> None:
    """Print reference, author, title, kind and age."""
    details = [item.kind, format_age(item.time), *([] if confirmed else ["phrase not confirmed"])]
    verb = "published" if item.id == item.item else "changed"
    _print_line(item, title_of(item.title), f"{author_of(item)} {verb}", "", details)


def _describe_action(line: NewsLine) -> str:
    if line.feed is not None:
        feed = sanitized(clip(line.feed, _FEED_TITLE_WIDTH))
        return f"{feed}:" if line.count == 1 else f"{feed}: {line.count:,} entries,"
    actor = _actor_name(line)
    count = line.count
    if line.reason is NewsReason.QUESTION and line.item.speaker and count == 1:
        return f"{sanitized(line.item.speaker)} asks, through {signer_of(line.item)}:"
    if line.event:
        return f"{actor} {line.event_words[0]}"
    watch_names = sanitized(", ".join(line.watches))
    if line.reason is NewsReason.MATCH:
        if count > 1:
            return f"{watch_names}: {count:,} matches,"
        return f"{watch_names}: {actor} {'changed' if line.changed else 'published'}"
    if line.mention:
        return f"{actor} mentioned you " + ("in" if count == 1 else f"{count:,} times,")
    if line.new_folder and count == 1:
        return f"{actor} made the folder"
    if line.watched and count > 1 and not line.remark:
        return f"{actor} wrote or changed {count:,} items,"
    if line.reason is NewsReason.PUBLISHED and line.changed:
        return f"{actor} changed" + ("" if count == 1 else f" {count:,} items,")
    if count > 1:
        action = _PHRASES_FOR_MANY_REMARKS.get(line.remark, _PHRASES_FOR_MANY_EVENTS[line.reason]).format(
            count=count
        )
        return action if _is_rating_summary(line) else f"{actor} {action}"
    return f"{actor} {REMARK_ACTS.get(line.remark, _PHRASES_FOR_ONE_EVENT[line.reason])}"


def _is_rating_summary(line: NewsLine) -> bool:
    """Tell whether the line counts several people's ratings of one item."""
    return line.remark == "rating" and line.count > 1


def _actor_name(line: NewsLine) -> str:
    """Name the person who acted. All entries of a bundle have the same speaker."""
    source = line.by or line.comment or line.shared
    if source is None:
        if line.item.speaker:
            return f"{credit_owner(line.item, signer_of(line.item))},"
        return sanitized(line.item.feed or "") or signer_of(line.item)
    name = author_name(source.author, source.author_name, claimed=source.author_claimed, own=source.own)
    comment = None if line.by else line.comment
    if comment and comment.speaker:
        return f"{name_with_speaker(comment.shown_speaker, name)},"
    return f"{name}, through {sanitized(comment.through)}," if comment and comment.through else name


def _list_news_details(line: NewsLine) -> list[str]:
    remark = line.comment or line.shared
    detail_parts = [
        line.item.kind,
        format_age(line.event_time or (line.item.time if remark is None else remark.time)),
    ]
    if line.state in ("solved", "closed") and line.count == 1:
        detail_parts.insert(1, line.state)
    if line.event and line.count > 1:
        detail_parts.insert(0, f"and {line.count - 1:,} more")
    if line.shared is not None or (line.reason is NewsReason.MATCH and line.count > 1):
        detail_parts.append(f"by {writers_of(line.item)}")
    if line.since is not None and line.count == 1:
        detail_parts.append(typed("diff {} {}", ref_of(line.item), line.since))
    elif line.watched:
        detail_parts.append("watched")
    if line.watches and line.reason is not NewsReason.MATCH:
        detail_parts.append(f"matches {', '.join(line.watches)}")
    if line.reason is NewsReason.VERSION and line.heads > 1:
        detail_parts.append(f"{line.heads} current versions")
    if remark is None and line.item.trust is Trust.NONE:
        detail_parts += relationship_labels(line.item)
    elif readers := audience_label(line.item.audience):
        detail_parts.append(readers)
    return detail_parts


def _print_line(
    item: ItemSummary, title: str, action: str, title_prefix: str, details: list[str], number: str = ""
) -> None:
    reference = ref_of(item)
    details_text = f"({sanitized(', '.join(details))})"
    width = terminal_width()
    if width is not None:
        used_width = display_width(f"{number}{reference}  {action} {title_prefix}  {details_text}")
        title = clip(title, max(width - used_width, _MIN_TITLE_WIDTH))
    click.echo(f"{dim(number)}{accent(reference)}  {action} {title_prefix}{bold(title)}  {dim(details_text)}")
