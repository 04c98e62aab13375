"""The command `pkn erase`."""

from typing import Any

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.retracting import delete_items, erasure_options
from pkn_protocol.control.work import RetractRequest


@command(
    "erase",
    prints="the item's reference, or the number of erased items.",
    examples=[
        "pkn erase h2kq7xmv3a",
        "pkn erase h2kq7xmv3a@3 --others --yes",
        "pkn erase --words - --team aero",
    ],
)
@erasure_options
@click.option("--others", is_flag=True, help="With --yes, as an admin: erase other people's work too.")
@click.option("--words", metavar="TEXT|-", help="As an admin, erase these words wherever the team has them.")
@options.team("The team for --words.")
@click.option("--inside-words", is_flag=True, help="With --words: erase letters inside longer words too.")
@click.option("--sections", is_flag=True, help="With --words and --yes: erase in your sections too.")
@options.yes()
def erase(app: App, what: tuple[str, ...], yes: bool, **request_fields: Any) -> None:
    """Erase items, versions or words for good.

    Your own item is deleted with all its versions and comments, here and at every honest peer that hears of
    it. It may be in the trash.

    In a team, an admin erases anybody's item, version (ITEM@3) or comment, for all members. Other members
    erase only their own work.

    There is no undo, so the command asks first; without a terminal it needs --yes.

    --words is for a password or a name that must go. The question shows each hit, also in your sections and
    drafts. --words - reads the words from standard input, which keeps them out of your shell's history.
    """
    delete_items(app, what, RetractRequest(**request_fields), yes=yes)
