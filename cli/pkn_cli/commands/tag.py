"""`pkn tag`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.commenting import send_remark
from pkn_cli.context import App
from pkn_cli.output.published import print_remark
from pkn_protocol.control.remarks import TAG, TagRequest


@command(
    "tag",
    prints="the item's reference and title, and who may see your tags.",
    examples=[
        "pkn tag h2kq7xmv3a physics sport/golf",
        "pkn tag h2kq7xmv3a physics --remove",
        "pkn tag h2kq7xmv3a --remove",
    ],
)
@click.argument("item")
@click.argument("tags", nargs=-1, metavar="[TAG]...")
@click.option("--remove", is_flag=True, help="Remove these tags of yours; without TAG, all of them.")
def tag(app: App, item: str, tags: tuple[str, ...], remove: bool) -> None:
    """Tag an item, yours or another person's.

    You and the people who trust you can then find the item by your tags, for example with pkn list --tag. The
    author's own tags stay.
    """
    if not tags and not remove:
        raise click.UsageError("name a tag")
    request = TagRequest(remove=tags, clear=not tags) if remove else TagRequest(add=tags)
    print_remark(app, send_remark(app, TAG, item, request), "tags removed" if remove else "tagged")
