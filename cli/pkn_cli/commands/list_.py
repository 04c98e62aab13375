"""`pkn list`."""

from __future__ import annotations

from dataclasses import replace

import click

from pkn_cli import options
from pkn_cli.client import JsonObject
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.numbers import remember_items
from pkn_cli.output.items import id_of, print_items
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.summaries import ITEMS, ItemList, ListFilter

_DEFAULT_LIMIT = 50
_MOST = 1_000_000
# Most items in one reply of the control API; a longer list takes several.
_PAGE = 1_000


@command(
    "list",
    prints="a table of items: reference, kind, title, author, age, size, audience and tags.",
    examples=["pkn list --mine", "pkn list --tag physics --since 7d"],
)
@options.filters(default_limit=_DEFAULT_LIMIT, most=_MOST)
@options.audience("Only items for this audience.")
@options.circle
@click.option("--mine", is_flag=True, help="Only your own items.")
@click.option("--unanswered", is_flag=True, help="Only questions that wait for an answer.")
def list_items(
    app: App,
    tags: tuple[str, ...],
    author: str | None,
    kind: str | None,
    since: int | None,
    limit: int,
    audience: str | None,
    circle: str | None,
    mine: bool,
    unanswered: bool,
) -> None:
    """List items, newest first."""
    if circle is not None:
        if audience is not None:
            raise click.UsageError("--to and --circle cannot be used together", click.get_current_context())
        audience = circle
    wanted = ListFilter(
        tags, author, Kind(kind) if kind else None, since, audience, mine, unanswered=unanswered
    )
    found = app.result(ItemList, _pages(app, wanted, limit))
    if not found.items:
        app.note("no items match")
        return
    ids = [id_of(item) for item in found.items]
    print_items(found.items, numbered=remember_items(app.home, ids))
    if found.cursor is not None:
        app.note(f"--limit N shows more than the newest {len(found.items)}")


def _pages(app: App, wanted: ListFilter, limit: int) -> JsonObject:
    """Fetch as many pages as `limit` asks for, and join them."""
    items: list[JsonObject] = []
    cursor: str | None = None
    while True:
        reply = app.client.json(ITEMS, replace(wanted, limit=min(limit - len(items), _PAGE), cursor=cursor))
        items += reply.get("items", [])
        cursor = reply.get("cursor")
        if cursor is None or len(items) >= limit or not reply.get("items"):
            return {**reply, "items": items}


COMMAND = list_items
