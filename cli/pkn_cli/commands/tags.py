"""`pkn tags`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.output.tables import print_table
from pkn_protocol.control.items import TAGS, TagFilter

_MAX_LIMIT = 10_000


@command("tags", prints="a table of tags, most used first.", examples=["pkn tags", "pkn tags --author ada"])
@click.option("--author", metavar="PERSON", help="Only tags on items by this person.")
@click.option(
    "--limit",
    type=click.IntRange(1, _MAX_LIMIT),
    default=200,
    metavar="N",
    help="Show at most N tags (default 200).",
)
def tags(app: App, author: str | None, limit: int) -> None:
    """List the tags in use."""
    tag_counts = app.call_for_result(TAGS, TagFilter(author, limit)).tags
    if tag_counts:
        print_table(
            ["tag", "items"], [[tag_count.tag, tag_count.items] for tag_count in tag_counts], flexible=0
        )
    else:
        app.note("no tags yet")
