"""Preview of the items that a new friend could read, shown before the user trusts or invites them."""

from __future__ import annotations

import click

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import count, format_time
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, clip, prose_width
from pkn_cli.work import run_with_progress
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import READABLE, Readable
from pkn_protocol.control.readers import MAKE_PRIVATE


def print_readable_items(readable: Readable) -> None:
    if not readable.items or readable.since is None:
        click.echo("They will be able to read what you publish to trusted people: nothing yet.", err=True)
        return
    kinds = ", ".join(count(number, sanitized(kind)) for kind, number in readable.kinds.items())
    since_date = format_time(readable.since).partition(" ")[0]
    click.echo(f"They will be able to read what you publish to trusted people, since {since_date}:", err=True)
    click.echo(f"  {kinds}" + (", the newest:" if readable.items > len(readable.newest) else ":"), err=True)
    for title in readable.newest:
        click.echo(f"  - {clip(sanitized(title), prose_width() - 4)}", err=True)


def offer_to_make_private(app: App) -> None:
    """On a terminal, show the items that an invitation would share, and offer to make them private first."""
    if app.json or not can_ask():
        return
    try:
        readable_summary = app.client.call(READABLE)
    except Failure as failure:
        if failure.code != ErrorCode.NO_SUCH_ROUTE:
            raise
        return
    if readable_summary.items:
        print_readable_items(readable_summary)
    # An older daemon, whose reply has no `friends`, cannot make notes private.
    if readable_summary.items and readable_summary.friends is not None:
        click.echo(f"You can make these private first. {sanitized(readable_summary.losses)}", err=True)
        if click.confirm("Make them private?", err=True):
            run_with_progress(app, MAKE_PRIVATE, None, "making them private")
            app.note("they are private now; your friends will read what you publish to trusted people later")
