"""The command `pkn demo`."""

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
from pkn_cli.demo.people import Person, Step, demo_people
from pkn_cli.demo.prompt import run_prompt
from pkn_cli.output.command_hints import mark_unbreakable, shell_command
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.terminal import can_ask, is_piped


@command(
    "demo",
    prints="the commands of three invented people, each with its output.",
    examples=["pkn demo", "pkn demo --web"],
)
@click.option("--web", is_flag=True, help="Also open Anna's pkn in the browser, and stay until Ctrl-C.")
def demo(app: App, web: bool) -> None:
    """See a small network at work, on this computer alone.

    Three real daemons with sample notes start in a temporary folder. They listen on this computer only,
    announce nothing, and ask no router. Your own home and daemon are not touched.

    On a terminal the demo then stays, and you can type commands as each person. At its end it stops the
    daemons and deletes the folder.
    """
    if web and app.json:
        raise click.UsageError("--web and --json cannot be used together")
    steps: list[Step] = []
    with demo_people(*story.NAMES, on_step=steps.append) as people:
        anna, carla, bea = people
        with StatusLine("starting three daemons with sample notes", enabled=not app.json):
            story.prepare(anna, carla, bea)
        if not app.json:
            app.say(story.INTRODUCTION)
        run_command = Person.pkn if app.json else Person.pkn_on_screen
        story.play(anna, carla, bea, run_command, on_terminal=not (app.json or is_piped()))
        if web:
            open_page(anna.json("web")["url"], help_command=_command_line_for(anna, "--help"))
        if not app.json:
            _keep_running(app, people, web=web)
    if app.json:
        app.print_json({"steps": [step._asdict() for step in steps]})
    else:
        app.say("The daemons have stopped, and their folder is deleted.")


def _keep_running(app: App, people: list[Person], *, web: bool) -> None:
    """Keep the daemons running until Ctrl-C, if the user has a terminal or a browser to use them."""
    has_terminal = can_ask() and not is_piped()
    if not (has_terminal or web):
        return
    if has_terminal:
        app.say("\nType commands as anna, carla or bea, such as: bea query wings")
    app.say("Ctrl-C ends the demo, and deletes it. In another terminal:")
    app.say(_command_line_for(people[0], "news"))
    with suppress(KeyboardInterrupt):
        if has_terminal:
            run_prompt(people)
        else:
            _wait_for_interrupt()


def _wait_for_interrupt() -> None:
    # On Windows, Ctrl-C does not end a wait without a timeout.
    never_set_event = threading.Event()
    while not never_set_event.wait(1):
        pass


def _command_line_for(person: Person, argument: str) -> str:
    return mark_unbreakable(
        f"{shell_command('{} --home {}', _pkn_executable(), str(person.home))} {argument}"
    )


def _pkn_executable() -> str:
    """Return the name or path that starts this pkn in another terminal. It may not be on the PATH."""
    own_path = shutil.which("pkn", path=Path(sys.executable).parent)
    pkn_on_path = shutil.which("pkn")
    if own_path is None or (pkn_on_path is not None and Path(pkn_on_path).samefile(own_path)):
        return "pkn"
    return own_path
