"""`pkn retract`."""

from __future__ import annotations

from typing import Any

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.commands.erase import erase_options
from pkn_cli.commands.trash import restore_items
from pkn_cli.context import App
from pkn_cli.retracting import delete_items, selection_options
from pkn_protocol.control.work import RetractRequest


@command(
    "retract",
    prints="the item's reference and how many versions were deleted here; for several items, the totals.",
    examples=[
        "pkn retract h2kq7xmv3a",
        "pkn retract h2kq7xmv3a k5wd3nqz7e --yes",
        "pkn retract ~/notes/old",
        "pkn retract --import",
    ],
)
@selection_options
@options.hidden(
    erase_options, *(click.option(flag, is_flag=True) for flag in ("--trash", "--undo", "--erase"))
)
@options.yes()
def retract(
    app: App, what: tuple[str, ...], trash: bool, undo: bool, erase: bool, yes: bool, **request_fields: Any
) -> None:
    """Delete your own items and comments.

    An item that you alone wrote is deleted with all its versions, here and at every honest peer that hears of
    it. There is no undo, so the command asks first; without a terminal it needs --yes.

    A file or folder stands for all items that came from it, even if it no longer exists. The files themselves
    stay, and later imports leave them out.

    Pictures and attachments go with their note, unless another note shows them or you published them on
    their own.

    Your page in a team that others wrote on goes into the trash instead. Of another person's page, only your
    own versions are taken back. See also pkn trash and pkn erase.
    """
    if trash + undo + erase > 1:
        raise click.UsageError("use only one of --trash, --undo and --erase")
    if not undo:
        delete_items(
            app, what, RetractRequest(archive=not (erase or trash), trash=trash, **request_fields), yes=yes
        )
    elif not what or any(value for name, value in request_fields.items() if name != "last_import"):
        raise click.UsageError("--undo takes items, and no other option")
    else:
        restore_items(app, what)
