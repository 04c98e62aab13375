"""`pkn who`."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.line_numbers import remember_people
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.hits import describe_correction
from pkn_cli.output.items import ref_of, title_of
from pkn_cli.output.people import relationship_label
from pkn_cli.output.references import key_ref, name_of, worded
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import line_number
from pkn_cli.output.terminal import dim, is_piped, is_terminal
from pkn_cli.query_words import advice_lines, join_query_words
from pkn_protocol.control.discovering import (
    DEFAULT_EXPERTS,
    MAX_EXPERTS,
    WHO,
    Expert,
    Experts,
    FarExpert,
    WhoRequest,
)
from pkn_protocol.control.people import Trust
from pkn_protocol.naming import name_by_id, name_far_expert
from pkn_protocol.search.typed_query import read_query

_ITEM_REFERENCE = re.compile(r"(?=.*\d)[a-z2-7]{10}|\d{1,2}")
"""A short reference or a line number. A word of ten letters is neither."""


@command(
    "who",
    prints="people, best first: name, reference, distance, how many of their items match, and the best "
    "of these. Friends' friends follow in a group of their own, each with the person who can pass a "
    "question on to them. With a pipe, that group goes to standard error.",
    examples=["pkn who boundary layer", "pkn who '\"ring laser\"' --limit 3"],
)
@click.argument("words", nargs=-1, required=True)
@click.option(
    "--limit",
    type=click.IntRange(1, MAX_EXPERTS),
    default=DEFAULT_EXPERTS,
    metavar="N",
    help=f"Show at most N people (default {DEFAULT_EXPERTS}).",
)
def who(app: App, words: tuple[str, ...], limit: int) -> None:
    """Find people who know about a subject.

    The order depends on how well their items match, and how near they are to you. Your daemon uses the
    summaries on this computer and asks no other, so nobody learns your question.
    """
    query = join_query_words(words)
    for line in advice_lines(read_query(query)):
        app.note(line)
    result = app.call_for_result(WHO, WhoRequest(query, limit))
    people = result.people if is_piped() else result.nearer_people
    numbered = remember_people(app.home, [expert.author for expert in people])
    for number, expert in enumerate(people, 1):
        if number > 1:
            app.say()
        _print_expert(app, expert, dim(line_number(number, len(people))) if numbered else "")
    if result.friends_friends:
        # Scripts read every row of standard output as a person or an item.
        say = app.note if is_piped() else app.say
        if people:
            say("")
        say("Friends' friends")
        for far_expert in result.friends_friends:
            _print_far_expert(say, far_expert)
    for correction in result.corrected:
        app.note(describe_correction(correction))
    is_empty = not (people or result.friends_friends)
    if is_empty:
        app.note(f"no item on this computer is about {result.query!r}")
    if is_empty or is_terminal(sys.stdout):
        app.note(f"no other computer was asked; {typed('query')} asks them")
    if _names_own_item(result):
        app.note(f"to see who can read your item, and who has it: {typed('show {}', result.query)}")
    if result.meaning_problem:
        app.note(sanitized(result.meaning_problem))


def _names_own_item(result: Experts) -> bool:
    """Tell whether the words are an item's reference, or the title of one of the user's items."""
    own_items = (item for expert in result.people if expert.trust is Trust.SELF for item in expert.items)
    is_reference = not result.people and _ITEM_REFERENCE.fullmatch(result.query) is not None
    return is_reference or any(item.title == result.query for item in own_items)


def _print_expert(app: App, expert: Expert, prefix: str) -> None:
    is_self = expert.trust is Trust.SELF
    name = name_of(expert)
    details = "" if is_self else f"  {key_ref(expert.author)}, {relationship_label(expert)}"
    app.say(f"{prefix}{name}{details}, {count(expert.matching, 'item')}")
    for item in expert.items:
        app.say(f"    {ref_of(item)}  {title_of(item.title)}")


def _print_far_expert(say: Callable[[str], None], expert: FarExpert) -> None:
    go_between = worded(name_by_id(expert.through, expert.through_name, claimed=expert.through_claimed))
    name = worded(name_far_expert(expert))
    key = f"{key_ref(expert.author)}, " if expert.author else ""
    say(f"{name}  {key}{count(expert.matching, 'item')}")
    for item in expert.items:
        say(f"    {ref_of(item)}  {title_of(item.title)}")
    audience = expert.through if expert.through_claimed else expert.through_name
    ask_command = typed("ask QUESTION --to {} --onward", audience)
    say(f"    to ask through {go_between}: {ask_command}")
