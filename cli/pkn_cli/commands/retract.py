"""`pkn retract`."""

from __future__ import annotations

from typing import Any

from pkn_cli import options
from pkn_cli.command import command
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
@options.yes()
def retract(app: App, what: tuple[str, ...], yes: bool, **request_fields: Any) -> None:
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
    delete_items(app, what, RetractRequest(archive=True, **request_fields), yes=yes)
