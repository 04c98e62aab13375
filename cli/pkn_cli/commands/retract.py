"""`pkn retract`."""

from typing import Any

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.retracting import delete_items, selection_options
from pkn_protocol.control.work import RetractRequest


@command(
    "retract",
    prints="each item's reference, and whether it is in the trash or gone for good.",
    examples=[
        "pkn retract h2kq7xmv3a",
        "pkn retract h2kq7xmv3a k5wd3nqz7e --yes",
        "pkn retract ~/notes/old",
        "pkn retract --import",
        "pkn retract --filter tag:old --dry-run",
    ],
)
@selection_options
@options.yes()
def retract(app: App, what: tuple[str, ...], yes: bool, **request_fields: Any) -> None:
    """Delete your own items and comments.

    Outside teams, an item goes into your trash, and its readers lose sight of it at once. pkn trash restore
    brings it back. A comment is deleted for good, and so is a team's item that you alone wrote; pkn trash add
    puts that into the team's trash instead. The command asks first; without a terminal it needs --yes.

    A file or folder stands for all items that came from it, even if it no longer exists. The files themselves
    stay, and later imports leave them out. - reads references from standard input, and --filter selects among
    your own items.

    Pictures and attachments go with their note, unless another note shows them or you published them on
    their own.

    Your page in a team that others wrote on goes into the trash instead. Of another person's page, only your
    own versions are taken back.
    """
    delete_items(app, what, RetractRequest(archive=True, **request_fields), yes=yes)
