"""Printing of news, and of items that match a saved search, one line each."""

import click

from pkn_cli.output.amounts import format_age
from pkn_cli.output.command_hints import typed
from pkn_cli.output.items import author_of, ref_of, title_of, writers_of
from pkn_cli.output.references import (
    audience_label,
    key_ref,
    mark_claimed,
    name_of,
    relationship_labels,
    worded,
)
from pkn_cli.output.referrals import passing_lines
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import accent, bold, clip, dim, display_width, terminal_width
from pkn_cli.output.wrapping import print_below, wrap
from pkn_protocol import news_words
from pkn_protocol.control.kinds import Kind, Trust
from pkn_protocol.control.news import NewsLine, NewsReason
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.naming import name_by_id, name_writer
from pkn_protocol.news_words import name_actor

_MIN_TITLE_WIDTH = 16
_TITLE_WIDTH_BESIDE_COMMENT = 40
_COMMENT_WIDTH = 120
_FEED_TITLE_WIDTH = 40


def print_news(line: NewsLine, number: str = "") -> None:
    """Print one line of news.

    The line has the item's reference, who did what, the title, the kind and the age. For a comment it also
    has the comment's first words.

    `number` is the line number to print first, including the spaces that follow it.
    """
    title = title_of(line.item.title)
    quote = news_words.quote_of(line)
    # Beside the title, a terminal has room for a few words only.
    is_quote_below = bool(line.mention_line) and terminal_width() is not None
    if quote and not is_quote_below:
        title = f"{clip(title, _TITLE_WIDTH_BESIDE_COMMENT)}: {clip(title_of(quote), _COMMENT_WIDTH)}"
    _print_line(line.item, title, describe_action(line), _list_news_details(line), number)
    if is_quote_below:
        print_below(sanitized(quote, prose=True), number, style=str)
    for hint in passing_lines(line.passing, ref_of(line.item)):
        print_below(hint, number)
    if line.event and (detail := line.event_words[1]):
        print_below(detail, number)


def print_match(item: ItemSummary, *, confirmed: bool) -> None:
    """Print reference, author, title, kind and age."""
    details = [item.kind, format_age(item.time), *([] if confirmed else ["phrase not confirmed"])]
    verb = news_words.publishing_action(is_change=item.id != item.item)
    _print_line(item, title_of(item.title), f"{author_of(item)} {verb}", details)


def format_people_news(sentence: news_words.PeopleSentence) -> str:
    """Fill in the names of a sentence, and add the command for its next step."""
    facts = {field: sanitized(fact) for field, fact in sentence.facts.items()}
    text = sentence.pattern.format(who=", ".join(map(_subject_name, sentence.subjects)), **facts)
    if sentence.offer is news_words.Offer.TRUST:
        return f"{text}; to trust them back: {typed('trust {}', key_ref(sentence.subjects[0].id))}"
    if sentence.offer is news_words.Offer.UNTRUST:
        return f"{text}; to end that: {typed('untrust {}', key_ref(sentence.subjects[0].id))}"
    if sentence.offer is news_words.Offer.SHOW_TRASH:
        return f"{text}; to see it: {typed('trash')}"
    if sentence.offer is news_words.Offer.LIST_FOLDERS:
        return f"{text}; to answer: {typed('follow')}"
    return text


def _subject_name(subject: news_words.Subject) -> str:
    return worded(name_by_id(subject.id, subject.name, claimed=subject.claimed, own=subject.own))


def describe_action(line: NewsLine) -> str:
    headline = news_words.headline_of(line)
    if line.reason is NewsReason.QUESTION and line.item.speaker and line.count == 1:
        return sanitized(f"{name_writer(line.item).label()} {headline.action}, through {name_of(line.item)}:")
    words = []
    if headline.source:
        source = clip(headline.source, _FEED_TITLE_WIDTH) if line.feed else headline.source
        words.append(f"{sanitized(source)}:")
    if headline.names_person:
        words.append(_actor_name(line))
    if headline.action:
        words.append(sanitized(headline.action))
    text = " ".join(words)
    return f"{text}, {news_words.NEWEST}" if headline.is_bundle else text


def _actor_name(line: NewsLine) -> str:
    """Name the person who acted. All entries of a bundle have the same speaker."""
    if line.item.feed and not (line.by or line.comment or line.shared):
        return sanitized(line.item.feed)
    return sanitized(name_actor(line).subject(mark_claimed))


def _list_news_details(line: NewsLine) -> list[str]:
    remark = line.comment or line.shared
    detail_parts = [
        line.item.kind,
        format_age(line.event_time or (line.item.time if remark is None else remark.time)),
    ]
    if line.state in ("solved", "closed") and line.count == 1:
        detail_parts.insert(1, line.state)
    if further_items := news_words.further_items(line):
        detail_parts.insert(0, further_items)
    if line.shared is not None or (line.reason is NewsReason.MATCH and line.count > 1):
        detail_parts.append(f"by {writers_of(line.item)}")
    if line.since is not None and line.count == 1:
        detail_parts.append(typed("diff {} {}", ref_of(line.item), line.since))
    elif line.watched:
        detail_parts.append("watched")
    if searches := news_words.matched_searches(line):
        detail_parts.append(searches)
    if line.reason is NewsReason.VERSION and line.heads > 1:
        detail_parts.append("has a conflict")
    if remark is None and line.item.trust is Trust.NONE:
        detail_parts += relationship_labels(line.item)
    elif readers := audience_label(line.item):
        detail_parts.append(readers)
    return detail_parts


def _print_line(item: ItemSummary, title: str, action: str, details: list[str], number: str = "") -> None:
    reference = ref_of(item)
    details_text = f"({sanitized(', '.join(details))})"
    width = terminal_width()
    headline = f"{dim(number)}{accent(reference)}  {action}"
    if width is None:
        click.echo(f"{headline} {bold(title)}  {dim(details_text)}")
        return
    room = width - display_width(f"{number}{reference}  {action} ")
    room_beside_details = room - display_width(f"  {details_text}")
    # A question's words are the news, so its labels give way.
    least_width = display_width(title)
    if item.kind != Kind.QUESTION:
        least_width = min(least_width, _MIN_TITLE_WIDTH)
    if room_beside_details >= least_width:
        click.echo(f"{headline} {bold(clip(title, room_beside_details))}  {dim(details_text)}")
        return
    if room >= least_width:
        click.echo(f"{headline} {bold(clip(title, room))}")
    else:
        first_row, *further_rows = wrap(action, width - display_width(f"{number}{reference}  "))
        click.echo(f"{dim(number)}{accent(reference)}  {first_row}")
        print_below(" ".join([*further_rows, clip(title, _COMMENT_WIDTH)]), number, style=str)
    print_below(details_text, number)
