"""`pkn share`."""

from __future__ import annotations

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.output.published import print_remark
from pkn_protocol.control.remarks import SHARE, ShareRequest


@command(
    "share",
    prints="the reference of the share, the item's title, and who may read it.",
    examples=["pkn share h2kq7xmv3a --note 'The best text on dimples.'"],
)
@click.argument("item")
@options.to(
    "audience",
    metavar="AUDIENCE",
    default="trusted",
    help="Who sees it: trusted (the default), public, a team or a person.",
)
@click.option("--note", metavar="TEXT", default="", help="Add a note, such as why it is worth reading.")
def share(app: App, item: str, audience: str, note: str) -> None:
    """Share a public item with your readers.

    They find it in their news, even if they do not know its author. A sealed item cannot be shared, because
    its author chose the readers. Undo: pkn retract with the printed reference.

    An entry of a feed is shared as a bookmark: address, title, a short excerpt and your note.
    """
    request = ShareRequest(audience, note)
    print_remark(app, app.answer(SHARE.of(item), request), "shared")
