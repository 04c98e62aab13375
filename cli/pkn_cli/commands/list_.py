"""`pkn list`."""

from __future__ import annotations

import click

from pkn_cli import options
from pkn_cli.client import JsonObject, path_of
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.numbers import remember_items
from pkn_cli.output.items import id_of, print_items
from pkn_cli.reading import read
from pkn_protocol.control.summaries import ItemList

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
    parameters = [("tag", tag) for tag in tags]
    for name, value in (("author", author), ("kind", kind), ("since", since), ("audience", audience)):
        if value is not None:
            parameters.append((name, str(value)))
    if mine:
        parameters.append(("mine", "1"))
    if unanswered:
        parameters.append(("unanswered", "1"))
    reply = _pages(app, parameters, limit)
    if app.json:
        app.print_json(reply)
        return
    found = read(ItemList, reply)
    if not found.items:
        app.note("no items match")
        return
    ids = [id_of(item) for item in found.items]
    print_items(found.items, numbered=remember_items(app.home, ids))
    if found.cursor is not None:
        app.note(f"--limit N shows more than the newest {len(found.items)}")


def _pages(app: App, parameters: list[tuple[str, str]], limit: int) -> JsonObject:
    """Fetch as many pages as `limit` asks for, and join them."""
    items: list[JsonObject] = []
    cursor: str | None = None
    while True:
        page = [*parameters, ("limit", str(min(limit - len(items), _PAGE)))]
        if cursor is not None:
            page.append(("cursor", cursor))
        reply = app.client.get(path_of("items"), page)
        items += reply.get("items", [])
        cursor = reply.get("cursor")
        if cursor is None or len(items) >= limit or not reply.get("items"):
            return {**reply, "items": items}


COMMAND = list_items
