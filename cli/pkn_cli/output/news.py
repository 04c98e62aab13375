"""News and matches, one line each."""

from __future__ import annotations

import click

from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import age
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import author_of, ref_of, signer_of, title_of, writers_of
from pkn_cli.output.references import author_name, chosen_readers, place_of_item
from pkn_cli.output.referrals import passing_lines, through
from pkn_cli.output.terminal import accent, bold, clip, columns, dim, display_width
from pkn_protocol.control.news import REMARK_ACTS, NewsLine, NewsReason
from pkn_protocol.control.people import Trust
from pkn_protocol.control.summaries import ItemSummary

_MIN_TITLE_WIDTH = 16
_COMMENTED_TITLE, _COMMENT = 40, 120
_FEED_TITLE = 40
_ONE = {
    NewsReason.VERSION: "wrote a new version of",
    NewsReason.COMMENT: "commented on",
    NewsReason.CUTTING: "made a cutting:",
    NewsReason.QUESTION: "asks",
    NewsReason.PUBLISHED: "published",
}
_MANY = {
    NewsReason.VERSION: "wrote new versions of {count:,} items,",
    NewsReason.COMMENT: "wrote {count:,} comments,",
    NewsReason.CUTTING: "made {count:,} cuttings,",
    NewsReason.QUESTION: "asks {count:,} questions,",
    NewsReason.PUBLISHED: "published {count:,} items,",
}
_MANY_REMARKS = {"rating": "{count:,} people rated", "share": "shared {count:,} items,"}


def print_news(line: NewsLine, number: str = "") -> None:
    """Print reference, author and act, title, kind and age; of a comment its beginning.

    `number` begins the line, and ends with spaces.
    """
    title = title_of(line.item.title)
    said = line.mention_line or line.plain_quote or line.quote
    # Beside the title, a terminal has room for a few words only.
    is_below = bool(line.mention_line) and columns() is not None
    if said and not is_below and not _is_rated(line):
        title = f"{clip(title, _COMMENTED_TITLE)}: {clip(title_of(said), _COMMENT)}"
    _print(
        line.item,
        title,
        _told(line),
        "" if line.count == 1 or _is_rated(line) or line.event else "newest: ",
        _about(line),
        number,
    )
    if is_below:
        click.echo(f"{' ' * len(number)}  {sanitized(said, prose=True)}")
    for hint in passing_lines(line.passing, ref_of(line.item)):
        click.echo(dim(f"{' ' * len(number)}  {hint}"))
    if line.event and (more := line.event_words[1]):
        click.echo(dim(f"{' ' * len(number)}  {more}"))


def print_match(item: ItemSummary, *, confirmed: bool) -> None:
    """Print reference, author, title, kind and age."""
    about = [item.kind, age(item.time), *([] if confirmed else ["phrase not confirmed"])]
    verb = "published" if item.id == item.item else "changed"
    _print(item, title_of(item.title), f"{author_of(item)} {verb}", "", about)


def _told(line: NewsLine) -> str:
    if line.feed is not None:
        feed = sanitized(clip(line.feed, _FEED_TITLE))
        return f"{feed}:" if line.count == 1 else f"{feed}: {line.count:,} entries,"
    who, count = _who(line), line.count
    if line.reason is NewsReason.QUESTION and line.item.speaker and count == 1:
        return f"{sanitized(line.item.speaker)} asks, through {signer_of(line.item)}:"
    if line.event:
        return f"{who} {line.event_words[0]}"
    for_what = sanitized(", ".join(line.watches))
    if line.reason is NewsReason.MATCH:
        if count > 1:
            return f"{for_what}: {count:,} matches,"
        return f"{for_what}: {who} {'changed' if line.changed else 'published'}"
    if line.mention:
        return f"{who} mentioned you " + ("in" if count == 1 else f"{count:,} times,")
    if line.new_folder and count == 1:
        return f"{who} made the folder"
    if line.watched and count > 1 and not line.remark:
        return f"{who} wrote or changed {count:,} items,"
    if line.reason is NewsReason.PUBLISHED and line.changed:
        return f"{who} changed" + ("" if count == 1 else f" {count:,} items,")
    if count > 1:
        told = _MANY_REMARKS.get(line.remark, _MANY[line.reason]).format(count=count)
        return told if _is_rated(line) else f"{who} {told}"
    return f"{who} {REMARK_ACTS.get(line.remark, _ONE[line.reason])}"


def _is_rated(line: NewsLine) -> bool:
    """Tell whether the line counts several people's ratings of one item."""
    return line.remark == "rating" and line.count > 1


def _who(line: NewsLine) -> str:
    said = line.by or line.comment or line.shared
    if said is None:
        speaker, name = line.item.speaker, signer_of(line.item)
    else:
        speaker = line.comment.speaker if line.comment and not line.by else None
        name = author_name(said.author, said.author_name, claimed=said.author_claimed, own=said.own)
    if speaker and line.count == 1:
        return f"{through(speaker, name)},"
    return sanitized(line.item.feed) if line.item.feed and said is None else name


def _about(line: NewsLine) -> list[str]:
    said = line.comment or line.shared
    facts = [line.item.kind, age(line.event_time or (line.item.time if said is None else said.time))]
    if line.event and line.count > 1:
        facts.insert(0, f"and {line.count - 1:,} more")
    if line.shared is not None or (line.reason is NewsReason.MATCH and line.count > 1):
        facts.append(f"by {writers_of(line.item)}")
    if line.since is not None and line.count == 1:
        facts.append(typed("diff {} {}", ref_of(line.item), line.since))
    elif line.watched:
        facts.append("watched")
    if line.watches and line.reason is not NewsReason.MATCH:
        facts.append(f"matches {', '.join(line.watches)}")
    if line.reason is NewsReason.VERSION and line.heads > 1:
        facts.append(f"{line.heads} current versions")
    if said is None and line.item.trust is Trust.NONE:
        facts += place_of_item(line.item)
    elif readers := chosen_readers(line.item.audience):
        facts.append(readers)
    return facts


def _print(item: ItemSummary, title: str, told: str, before: str, about: list[str], number: str = "") -> None:
    reference = ref_of(item)
    facts = f"({sanitized(', '.join(about))})"
    room = columns()
    if room is not None:
        others = display_width(f"{number}{reference}  {told} {before}  {facts}")
        title = clip(title, max(room - others, _MIN_TITLE_WIDTH))
    click.echo(f"{dim(number)}{accent(reference)}  {told} {before}{bold(title)}  {dim(facts)}")
