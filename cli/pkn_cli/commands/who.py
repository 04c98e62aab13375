"""`pkn who`."""

import re
from collections.abc import Sequence
from typing import NamedTuple

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.line_numbers import remember_people
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.hits import describe_correction
from pkn_cli.output.items import ref_of, title_of
from pkn_cli.output.people import relationship_label
from pkn_cli.output.references import key_ref, name_of, worded
from pkn_cli.output.tables import line_number
from pkn_cli.output.terminal import clip, dim, is_piped, terminal_width
from pkn_cli.output.wrapping import count_free_rows, count_rows
from pkn_cli.query_words import advice_lines, join_query_words
from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.discovering import (
    DEFAULT_EXPERTS,
    MAX_EXPERTS,
    WHO,
    Expert,
    Experts,
    FarExpert,
    WhoRequest,
)
from pkn_protocol.control.kinds import Trust
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.naming import name_far_expert
from pkn_protocol.search.typed_query import read_query

_MAX_NAMES = 3
_ITEM_REFERENCE = re.compile(r"(?=.*\d)[a-z2-7]{10}|\d{1,2}")
"""A short reference or a line number. A word of ten letters is neither."""


class _Layout(NamedTuple):
    """The people who are shown, and the number of items that each but the first gets."""

    people: Sequence[Expert]
    far_people: Sequence[FarExpert]
    max_items: int = 3


@command(
    "who",
    prints="people, best first: name, reference, distance, how many of their items have all the words, and "
    "the best of these. Friends' friends follow in a group of their own, each with the person who can pass a "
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

    A terminal shows as many people as fit, and leaves out weak matches, unless you give --limit.
    """
    query = join_query_words(words)
    advice = list(advice_lines(read_query(query)))
    for line in advice:
        app.note(line)
    result = app.call_for_result(WHO, WhoRequest(query, limit))
    notes = _list_notes(result)
    people = result.people if is_piped() else result.nearer_people
    layout = _Layout(people, result.friends_friends)
    free_rows = None if options.is_limit_given() else count_free_rows([*advice, *notes])
    if free_rows is not None:
        layout = _fit_layout(layout, free_rows)
    is_numbered = remember_people(app.home, [expert.author for expert in layout.people])
    for line in _people_lines(layout, is_numbered=is_numbered):
        app.say(line)
    # Scripts read every row of standard output as a person or an item.
    say = app.note if is_piped() else app.say
    for line in _far_lines(layout):
        say(line)
    if left_out := len(people) + len(result.friends_friends) - len(layout.people) - len(layout.far_people):
        weak_count = sum(expert.weak for expert in people[1:])
        app.say()
        app.say(dim(f"{_describe_left_out(left_out, weak_count)}; --limit {limit} shows them"))
    for line in notes:
        app.note(line)


def _list_notes(result: Experts) -> list[str]:
    notes = [describe_correction(correction) for correction in result.corrected]
    is_empty = not (result.people or result.friends_friends)
    if is_empty:
        names = summarise_names(result.query_would_ask, _MAX_NAMES)
        hint = f"; {typed('query')} would ask {names}" if names else ""
        notes.append(f"no item on this computer is about {result.query!r}{hint}")
    elif result.unknown_words:
        notes.append(f"nobody has written {' or '.join(result.unknown_words)} in an item on this computer")
    if _names_own_item(result):
        notes.append(f"to see who can read your item, and who has it: {typed('show {}', result.query)}")
    if result.meaning_problem:
        notes.append(result.meaning_problem)
    if audience := _choose_audience(result):
        notes.append(f"to ask: {typed('ask QUESTION --to {} --onward', audience)}")
    return notes


def _choose_audience(result: Experts) -> str | None:
    if person := result.person_to_ask:
        return person.author if person.author_claimed else person.author_name
    if result.friends_friends:
        expert = result.friends_friends[0]
        return expert.through if expert.through_claimed else expert.through_name
    return next(iter(result.askable), None)


def _describe_count(expert: Expert | FarExpert) -> str:
    return count(expert.matching, "item") if expert.matching else "only partial matches"


def _describe_left_out(total: int, weak_count: int) -> str:
    parts = [count(total - weak_count, "more person", "more people")] if total > weak_count else []
    if weak_count:
        parts.append(count(weak_count, "weaker match", "weaker matches"))
    return " and ".join(parts)


def _fit_layout(layout: _Layout, free_rows: int) -> _Layout:
    """Leave out weak matches, then further items, and then the last people, until the rest fits."""
    best, others = layout.people[:1], layout.people[1:]
    layout = layout._replace(people=(*best, *(expert for expert in others if not expert.weak)))
    # The line about the rest takes one row, after a gap.
    while count_rows([*_people_lines(layout, is_numbered=True), *_far_lines(layout), "", ""]) > free_rows:
        if layout.max_items > 1:
            layout = layout._replace(max_items=layout.max_items - 1)
        elif len(layout.far_people) > 1:
            layout = layout._replace(far_people=layout.far_people[:-1])
        elif len(layout.people) > 1:
            layout = layout._replace(people=layout.people[:-1])
        else:
            break
    return layout


def _names_own_item(result: Experts) -> bool:
    """Tell whether the words are an item's reference, or the title of one of the user's items."""
    own_items = (item for expert in result.people if expert.trust is Trust.SELF for item in expert.items)
    is_reference = not result.people and _ITEM_REFERENCE.fullmatch(result.query) is not None
    return is_reference or any(item.title == result.query for item in own_items)


def _people_lines(layout: _Layout, *, is_numbered: bool) -> list[str]:
    lines = []
    for number, expert in enumerate(layout.people, 1):
        prefix = dim(line_number(number, len(layout.people))) if is_numbered else ""
        is_self = expert.trust is Trust.SELF
        details = "" if is_self else f"  {key_ref(expert.author)}, {relationship_label(expert)}"
        lines += ["", f"{prefix}{name_of(expert)}{details}, {_describe_count(expert)}"]
        lines += map(_item_line, expert.items if number == 1 else expert.items[: layout.max_items])
    return lines[1:]


def _far_lines(layout: _Layout) -> list[str]:
    if not layout.far_people:
        return []
    lines = ["", "Friends' friends"] if layout.people else ["Friends' friends"]
    for expert in layout.far_people:
        key = f"{key_ref(expert.author)}, " if expert.author else ""
        lines.append(f"{worded(name_far_expert(expert))}  {key}{_describe_count(expert)}")
        lines += map(_item_line, expert.items[: layout.max_items])
    return lines


def _item_line(item: ItemSummary) -> str:
    line = f"    {ref_of(item)}  {title_of(item.title)}"
    width = terminal_width()
    return line if width is None else clip(line, width)
