"""`pkn demo`."""

from __future__ import annotations

import shutil
import sys
import threading
from contextlib import suppress
from pathlib import Path

import click

from pkn_cli.browser import open_page
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.demo import story
from pkn_cli.demo.people import Person, Step, invented
from pkn_cli.demo.prompt import run_prompt
from pkn_cli.output.advised import shell_command, unbroken
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.terminal import can_ask, is_terminal


@command(
    "demo",
    prints="the commands of three invented people, each with its output.",
    examples=["pkn demo", "pkn demo --web"],
)
@click.option("--web", is_flag=True, help="Also open Ada's pkn in the browser, and stay until Ctrl-C.")
def demo(app: App, web: bool) -> None:
    """See a small network at work, on this machine alone.

    Three real daemons with sample notes start in a temporary folder. They listen on this machine only,
    announce nothing, and ask no router. Your own home and daemon are not touched.

    On a terminal the demo then stays, and you can type commands as each person. At its end it stops the
    daemons and deletes the folder.
    """
    if web and app.json:
        raise click.UsageError("--web and --json cannot be used together")
    steps: list[Step] = []
    with invented(*story.NAMES, on_step=steps.append) as people:
        ada, chiara, bruno = people
        with StatusLine("starting three daemons with sample notes", enabled=not app.json):
            story.prepare(ada, chiara, bruno)
        if not app.json:
            app.say(story.OPENING)
        story.play(ada, chiara, Person.pkn if app.json else Person.pkn_on_screen)
        if web:
            open_page(ada.json("web", "--no-browser")["url"], help_command=_command_of(ada, "--help"))
        if not app.json:
            _stay(app, people, web=web)
    if app.json:
        app.print_json({"steps": [step._asdict() for step in steps]})
    else:
        app.say("The daemons have stopped, and their folder is deleted.")


def _stay(app: App, people: list[Person], *, web: bool) -> None:
    """Keep the daemons running for as long as somebody can use them."""
    has_terminal = can_ask() and is_terminal(sys.stdout)
    if not (has_terminal or web):
        return
    if has_terminal:
        app.say("\nType commands as ada, chiara or bruno, such as: bruno query sourdough")
    app.say("Ctrl-C ends the demo, and deletes it. In another terminal:")
    app.say(_command_of(people[0], "news"))
    with suppress(KeyboardInterrupt):
        if has_terminal:
            run_prompt(people)
        else:
            _wait_for_interrupt()


def _wait_for_interrupt() -> None:
    # On Windows, Ctrl-C does not end a wait without a timeout.
    never = threading.Event()
    while not never.wait(1):
        pass


def _command_of(person: Person, word: str) -> str:
    return unbroken(f"{shell_command('{} --home {}', _program(), str(person.home))} {word}")


def _program() -> str:
    """Return how another terminal starts this pkn. It may not be installed for good."""
    own = shutil.which("pkn", path=Path(sys.executable).parent)
    usual = shutil.which("pkn")
    if own is None or (usual is not None and Path(usual).samefile(own)):
        return "pkn"
    return own
