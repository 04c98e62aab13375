"""`pkn list`."""

from __future__ import annotations

from dataclasses import replace

import click

from pkn_cli import options
from pkn_cli.client import JsonObject
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.drafts import show_drafts
from pkn_cli.failures import Failure
from pkn_cli.numbers import remember_items
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import moment
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import id_of, print_items, title_of
from pkn_cli.output.references import item_ref, name_of
from pkn_cli.output.tables import print_table, team_word
from pkn_cli.trees import show_tree
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.summaries import ITEMS, ItemList, ListFilter

DEFAULT_LIMIT = 50
MAX_ITEMS = 1_000_000
# Most items in one reply of the control API; a longer list takes several.
_PAGE = 1_000


@command(
    "list",
    prints="a table of items: reference, kind, title, author, age, size, audience and tags.",
    examples=[
        "pkn list --mine",
        "pkn list --tag physics --since 7d",
        "pkn list --tree --team aero",
        "pkn list --drafts",
    ],
)
@options.filters(default_limit=DEFAULT_LIMIT, most=MAX_ITEMS)
@options.dates()
@options.audience("Only items for this audience.")
@options.team()
@click.option("--mine", is_flag=True, help="Only your own items.")
@click.option("--unanswered", is_flag=True, help="Only questions that wait for an answer.")
@click.option(
    "--unconfirmed",
    is_flag=True,
    help="Only texts that are out of date, or a year unchanged and unconfirmed.",
)
@click.option("--trash", is_flag=True, hidden=True)
@click.option("--drafts", is_flag=True, help="Show your unpublished texts, each with its changes.")
@click.option("--tree", is_flag=True, help="Show the folders of a team, of an author, or your own.")
@click.option("--folder", metavar="PATH", help="Show the tree below this folder.")
def list_items(
    app: App,
    tags: tuple[str, ...],
    author: str | None,
    kind: str | None,
    since: int | None,
    dated_from: str | None,
    dated_until: str | None,
    limit: int,
    audience: str | None,
    circle: str | None,
    mine: bool,
    unanswered: bool,
    unconfirmed: bool,
    trash: bool,
    drafts: bool,
    tree: bool,
    folder: str | None,
) -> None:
    """List items, newest first.

    The table leaves out the pictures and files that belong to a note; --kind and --json include them.
    """
    if circle is not None:
        if audience is not None:
            raise click.UsageError("--to and --team cannot be used together")
        audience = circle
    wanted = ListFilter(
        tags,
        author,
        Kind(kind) if kind else None,
        since,
        audience,
        mine,
        dated_from=dated_from,
        dated_until=dated_until,
        unanswered=unanswered,
        unconfirmed=unconfirmed,
    )
    if drafts:
        if trash or tree or folder is not None or wanted != ListFilter():
            raise click.UsageError("--drafts goes with no other filter")
        show_drafts(app)
        return
    if trash:
        if tree or folder is not None or wanted != ListFilter(audience=audience):
            raise click.UsageError("--trash goes only with --team and --limit")
        show_trash(app, audience, limit)
        return
    if tree or folder is not None:
        show_tree(app, _as_tree(wanted, folder or "/", limit))
        return
    try:
        reply = _pages(app, replace(wanted, attachments=app.json or kind is not None), limit)
    except Failure as failure:
        if not failure.is_unknown_key("attachments"):
            raise
        reply = _pages(app, wanted, limit)
    found = app.result(ItemList, reply)
    if not found.items:
        app.note("no items match")
        return
    ids = [id_of(item) for item in found.items]
    print_items(found.items, numbered=remember_items(app.home, ids))
    if found.cursor is not None:
        app.note(f"--limit N shows more than the newest {len(found.items)}")


def show_trash(app: App, team: str | None, limit: int) -> None:
    found = app.result(ItemList, _pages(app, ListFilter(audience=team, trash=True), limit))
    if not found.items:
        app.note("the trash is empty")
        return
    rows = [
        [
            item_ref(one.item),
            title_of(one.title),
            sanitized(one.audience),
            moment(one.trashed or 0),
            "" if one.trashed_by is None else name_of(one.trashed_by, own=one.trashed_by.own),
        ]
        for one in found.items
    ]
    print_table(["item", "title", team_word(), "trashed", "by"], rows, flexible=1)
    more = "" if found.cursor is None else "--limit N shows more; "
    app.note(f"{more}to bring one back: {typed('trash restore ITEM')}")


def _as_tree(wanted: ListFilter, folder: str, limit: int) -> TreeRequest:
    context = click.get_current_context()
    if wanted.unanswered or wanted.unconfirmed:
        flag = "--unanswered" if wanted.unanswered else "--unconfirmed"
        raise click.UsageError(f"--tree and {flag} cannot be used together", context)
    is_whole = context.get_parameter_source("limit") is click.core.ParameterSource.DEFAULT
    author = wanted.author or ("me" if wanted.mine else None)
    return TreeRequest(
        wanted.audience,
        author,
        folder,
        limit=MAX_ITEMS if is_whole else limit,
        tags=wanted.tags,
        kind=wanted.kind,
        since=wanted.since,
        dated_from=wanted.dated_from,
        dated_until=wanted.dated_until,
    )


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
