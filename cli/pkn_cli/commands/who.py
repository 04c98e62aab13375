"""`pkn who`."""

from __future__ import annotations

import sys

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.numbers import remember_people
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.hits import corrected
from pkn_cli.output.items import ref_of, title_of
from pkn_cli.output.people import standing
from pkn_cli.output.references import author_name, key_ref
from pkn_cli.output.tables import line_number
from pkn_cli.output.terminal import dim, is_terminal
from pkn_protocol.control.discovering import DEFAULT_EXPERTS, MAX_EXPERTS, WHO, Expert, WhoRequest
from pkn_protocol.control.people import Trust


@command(
    "who",
    prints="people, best first: name, reference, distance, how many of their items match, and the best "
    "of these.",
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
    summaries on this machine and asks no peer, so nobody learns your question.
    """
    found = app.answer(WHO, WhoRequest(" ".join(words), limit))
    numbered = remember_people(app.home, [one.author for one in found.people])
    for number, one in enumerate(found.people, 1):
        if number > 1:
            app.say()
        _print(app, one, dim(line_number(number, len(found.people))) if numbered else "")
    for word in found.corrected:
        app.note(corrected(word))
    if not found.people:
        app.note(f"no item on this machine is about {found.query!r}")
    if not found.people or is_terminal(sys.stdout):
        app.note(f"no other computer was asked; {typed('query')} asks them")
    if found.meaning_problem:
        app.note(sanitized(found.meaning_problem))


def _print(app: App, one: Expert, before: str) -> None:
    own = one.trust is Trust.SELF
    name = author_name(one.author, one.author_name, claimed=one.author_claimed, own=own)
    about = "" if own else f"  {key_ref(one.author)}, {standing(one)}"
    app.say(f"{before}{name}{about}, {count(one.matching, 'item')}")
    for item in one.items:
        app.say(f"    {ref_of(item)}  {title_of(item.title)}")
