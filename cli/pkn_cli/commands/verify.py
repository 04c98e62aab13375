"""`pkn verify`."""

from __future__ import annotations

import click

from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import AlreadyTold
from pkn_cli.output.amounts import count
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import clip
from pkn_cli.work import run_work
from pkn_protocol.control.work import VERIFY, BadThing, VerifyRequest, VerifySummary

_TITLE_COLUMNS = 30


@command(
    "verify",
    prints="how many records and contents were checked, and a table of problems.",
    examples=["pkn verify", "pkn verify h2kq7xmv3a"],
)
@click.argument("item", required=False)
def verify(app: App, item: str | None) -> None:
    """Check signatures and contents.

    Without ITEM the command checks everything on this machine, including large files outside the home. Exit
    status 1 means that something is damaged or not what it claims to be.

    The earlier content of a large file is gone once the file has changed. The command reports that, but does
    not count it as a problem.
    """
    reply = run_work(app, VERIFY, VerifyRequest(item), "verifying")
    summary = read(VerifySummary, reply)
    if app.json:
        app.print_json(reply)
    else:
        gone = f"; {count(summary.gone, 'earlier content')} no longer here" if summary.gone else ""
        app.say(f"{count(summary.records, 'record')} and {count(summary.payloads, 'content')} checked{gone}")
        if summary.bad:
            print_table(
                ["item", "title", "problem"],
                [
                    [item_ref(one.id), clip(title_of(one.title), _TITLE_COLUMNS), _problem(one)]
                    for one in summary.bad
                ],
                flexible=2,
            )
    if summary.bad:
        number = len(summary.bad)
        raise AlreadyTold(f"{count(number, 'problem')} found")


def _problem(bad: BadThing) -> str:
    return f"{bad.problem}; {bad.hint}" if bad.hint else bad.problem
