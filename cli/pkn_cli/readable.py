"""What a new friend will read, shown before the user trusts or invites them."""

from __future__ import annotations

import click

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import count, moment
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.terminal import can_ask, clip, prose_columns
from pkn_cli.work import run_work
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import READABLE, Readable
from pkn_protocol.control.readers import MAKE_PRIVATE


def say_readable(items: Readable) -> None:
    if not items.items or items.since is None:
        click.echo("They will be able to read what you publish to trusted people: nothing yet.", err=True)
        return
    kinds = ", ".join(count(number, sanitized(kind)) for kind, number in items.kinds.items())
    since = moment(items.since).partition(" ")[0]
    click.echo(f"They will be able to read what you publish to trusted people, since {since}:", err=True)
    click.echo(f"  {kinds}" + (", the newest:" if items.items > len(items.newest) else ":"), err=True)
    for title in items.newest:
        click.echo(f"  - {clip(sanitized(title), prose_columns() - 4)}", err=True)


def offer_privacy(app: App) -> None:
    """On a terminal, show what an invitation hands over, and offer to make that private first."""
    if app.json or not can_ask():
        return
    try:
        items = app.client.call(READABLE)
    except Failure as failure:
        if failure.code != ErrorCode.NO_SUCH_ROUTE:
            raise
        return
    if items.items:
        say_readable(items)
    # A daemon that names no friends cannot make notes private.
    if items.items and items.friends is not None:
        click.echo(f"You can make these private first. {sanitized(items.losses)}", err=True)
        if click.confirm("Make them private?", err=True):
            run_work(app, MAKE_PRIVATE, None, "making them private")
            app.note("they are private now; your friends will read what you publish to trusted people later")
