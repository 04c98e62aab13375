"""Options that choose items for an Atom feed, for `pkn export feed` and `pkn feed serve`."""

from __future__ import annotations

from collections.abc import Callable

import click

from pkn_cli import options
from pkn_protocol.control.feeds import DEFAULT_ITEMS, MOST_ITEMS, FeedChoice
from pkn_protocol.control.kinds import Kind


def choice_options(function: Callable[..., None]) -> Callable[..., None]:
    """Add the options; `choice_of` takes their values."""
    for option in reversed(
        (
            options.filters(default_limit=DEFAULT_ITEMS, most=MOST_ITEMS),
            click.option("--query", metavar="WORDS", help="Only matches of WORDS, or of a saved question."),
            click.option("--all", "everybody", is_flag=True, help="Include items by other people."),
            options.to(
                "audience",
                metavar="AUDIENCE",
                default="public",
                help=f"Include what these readers may see (default: public items alone). {options.AUDIENCES}",
            ),
        )
    ):
        function = option(function)
    return function


def choice_of(
    tags: tuple[str, ...],
    author: str | None,
    kind: str | None,
    since: int | None,
    limit: int,
    query: str | None,
    everybody: bool,
    audience: str,
) -> FeedChoice:
    return FeedChoice(
        tags, author, None if kind is None else Kind(kind), since, query, audience, everybody, limit
    )
