"""Printing of searches that keep looking: their state, their news and their table."""

import sys
from collections.abc import Sequence

import click

from pkn_cli.output.amounts import format_date
from pkn_cli.output.command_hints import typed
from pkn_cli.output.items import author_of, ref_of, title_of
from pkn_cli.output.references import worded
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import accent, bold, dim
from pkn_cli.output.wrapping import print_below, wrap_for_stream
from pkn_protocol.control.looking import OngoingSearch, SearchNews
from pkn_protocol.control.query import QueryResult
from pkn_protocol.naming import name_go_between


def describe_state(search: OngoingSearch) -> str:
    """Say how long a search looks, who has been asked, and who is still awaited."""
    period = "the search has ended" if search.ended else f"pkn keeps looking until {format_date(search.ends)}"
    return sanitized("; ".join([period, *search.progress()]))


def describe_beginning(search: OngoingSearch) -> list[str]:
    return [
        describe_state(search),
        f"{typed('news')} shows what it finds; to stop it: {typed('watch remove {}', search.name)}",
    ]


def offer_looking(result: QueryResult) -> list[str]:
    offer = result.looking_offer()
    return [f"to {sanitized(offer)}, run the same search with --keep-looking"] if offer else []


def print_search_news(line: SearchNews, number: str = "") -> None:
    """Print a search's line of news, and the next step below it. `number` is as in `print_news`."""
    search = line.search
    headline = f'your search "{sanitized(search.name)}" {line.outcome}'
    step = f"all results: {typed('watch list {}', search.name)}"
    if item := line.item:
        go_between = name_go_between(item)
        through = f", through {worded(go_between)}" if go_between else ""
        credit = f"(by {author_of(item)}{through})"
        styled = (
            f"{dim(number)}{accent(ref_of(item))}  {headline} {bold(title_of(item.title))}  {dim(credit)}"
        )
        wrapped = wrap_for_stream(sys.stdout, click.unstyle(styled))
        click.echo(wrapped if "\n" in wrapped else styled)
    else:
        click.echo(wrap_for_stream(sys.stdout, headline))
    if search.never_asked():
        print_below(sanitized(search.never_asked()), number)
    if not (item or search.found):
        audience = search.filters.circle
        # `proposed_question` judges her words by the hits, and this line has none.
        ask = typed("ask QUESTION --to {}", audience) if audience else typed("ask QUESTION")
        step = f"to ask people instead: {ask}"
    print_below(step, number)


def print_searches(searches: Sequence[OngoingSearch]) -> None:
    print_table(
        ["keeps looking for", "until", "found", "new", "waiting for"],
        [
            [
                search.name,
                "ended" if search.ended else format_date(search.ends),
                search.found,
                search.new,
                "" if search.ended else ", ".join(search.awaited),
            ]
            for search in searches
        ],
        flexible=4,
        shrinkable=(0,),
        repeats_header=True,
    )
