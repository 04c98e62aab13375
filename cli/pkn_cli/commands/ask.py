"""The command `pkn ask`."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial

import click

from pkn_cli import options
from pkn_cli.client import JsonObject, read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.command_hints import typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.published import print_published, warn_of_no_readers
from pkn_cli.output.references import item_ref, name_of, worded
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_cli.team_offer import TeamOffer
from pkn_cli.text_input import text_from_arguments
from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.discovering import (
    SOLVED_LIKE,
    WHO,
    Experts,
    Related,
    SolvedRequest,
    WhoRequest,
)
from pkn_protocol.control.items import ITEM, PUBLISH, Published, PublishRequest
from pkn_protocol.control.kinds import Kind, Trust
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.naming import name_far_expert

ONWARD_CONSENT = "pass it on to a friend, a colleague or a team, with your name"
"""Wording of what `--onward` allows the readers of a question to do, for prompts and help."""
_MAX_LISTED_EXPERTS = 3


@command(
    "ask",
    prints="the question's reference, title, kind and size, and who may read it. On stderr, similar "
    "solved questions, and readers who may know the answer.",
    examples=[
        "pkn ask 'Why do golf balls have dimples?'",
        "pkn ask How warm should a starter be --tag baking --to public",
    ],
)
@click.argument("text", nargs=-1)
@click.option("--title", metavar="T", help="Title (default: the first line).")
@click.option(
    "--tag", "tags", multiple=True, metavar="T", help="Tag, such as physics or physics/fluids; repeatable."
)
@click.option("--lang", metavar="L", help="Language, such as en, de or pt-BR (default: detected).")
@options.audience("Who may read it (default: the setting default_audience).")
@click.option(
    "--onward/--no-onward",
    default=None,
    help=f"Let its readers {ONWARD_CONSENT} (default: ask on a terminal, else no).",
)
def ask(
    app: App,
    text: tuple[str, ...],
    title: str | None,
    tags: tuple[str, ...],
    lang: str | None,
    audience: str | None,
    onward: bool | None,
) -> None:
    """Ask the people around you a question.

    The question is an item that everybody in its audience can find. Readers who have written about the
    subject see it first in their news. With --onward its readers can pass it on to people who may know, and
    the answer comes back to you. All friends then see it first, and so do the colleagues who know such a
    person. Anybody may pass on a public question to one person.

    TEXT is the question, or - for standard input. Without TEXT your editor opens. Undo: pkn retract.
    """
    if onward is None and audience not in ("public", "private") and not app.json and can_ask():
        onward = click.confirm(f"May its readers {ONWARD_CONSENT}?", default=True, err=True)
    question = text_from_arguments(text, "question")
    request = PublishRequest(
        text=question,
        title=title,
        tags=tags,
        kind=Kind.QUESTION,
        audience=audience,
        lang=lang,
        onward=bool(onward),
        relays=bool(onward),
    )
    reply = TeamOffer(should_ask=can_ask() and not app.json).publish(partial(_send, app), request)
    if app.json:
        warn_of_no_readers(app, read(Published, reply).offered_teams)
    published_question = app.read_result(Published, reply)
    print_published(app, published_question)
    if onward:
        app.tell(f"its readers may {ONWARD_CONSENT}")
    # The question is published, also if these fail.
    with suppress(Failure):
        _print_caveat(app, published_question.item)
    with suppress(Failure):
        _print_solved_questions(app, published_question.title)
    with suppress(Failure):
        _print_experts(app, published_question.title, published_question.audience)


def _send(app: App, request: PublishRequest) -> JsonObject:
    with StatusLine("publishing", enabled=not app.json):
        return app.client.json(PUBLISH, request)


def _print_caveat(app: App, question: str) -> None:
    passing = app.client.call(ITEM.of(question)).passing
    if passing and passing.caveat:
        app.tell(passing.caveat)


def _print_solved_questions(app: App, question: str) -> None:
    for solved in read(Related, app.client.json(SOLVED_LIKE, SolvedRequest(question))).items:
        show_command = typed("show {}", item_ref(solved.item))
        app.note(sanitized(f'a similar question is solved: "{solved.title}"; to read it: {show_command}'))


def _describe_expert(name: str, items: Sequence[ItemSummary]) -> str:
    if not items:
        return name
    verb = "solved" if items[0].kind == Kind.QUESTION else "wrote"
    return f'{name} ({verb} "{sanitized(items[0].title)}")'


def _print_experts(app: App, question: str, audience: str) -> None:
    reply = app.client.json(WHO, WhoRequest(question, audience=audience, question=True))
    experts = read(Experts, reply)
    others = [expert for expert in experts.people if expert.trust is not Trust.SELF]
    names = [_describe_expert(name_of(expert), expert.items) for expert in others]
    names += [_describe_expert(worded(name_far_expert(far)), far.items) for far in experts.friends_friends]
    if names:
        app.note(f"may know the answer: {summarise_names(names, _MAX_LISTED_EXPERTS)}")
