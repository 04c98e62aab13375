"""`pkn feed get`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.output.amounts import size
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import accent, bold
from pkn_cli.work import run_work
from pkn_protocol.control.feeds import DOWNLOAD, Download, DownloadRequest


@command("get", prints="reference, title and size of the recording.", examples=["pkn feed get h2kq7xmv3a"])
@click.argument("item")
@click.option(
    "--number", type=click.IntRange(1), default=1, metavar="N", help="Which one, if the entry has several."
)
def get(app: App, item: str, number: int) -> None:
    """Download the recording or film of an entry.

    It becomes a private item, which expires when the entry would. pkn open plays it, and pkn get --save makes
    a file of it.
    """
    request = DownloadRequest(item, number)
    reply = run_work(app, DOWNLOAD, request, "downloading", hint="nothing was kept", in_bytes=True)
    done = app.result(Download, reply)
    app.say(f"{accent(item_ref(done.item))}  {bold(title_of(done.title))}  ({size(done.size)}, private)")
    app.note(f"to play it: {app.typed(f'open {item_ref(done.item)}')}")
