"""`pkn move`."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import click

from pkn_cli import options
from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import AlreadyTold
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.readers import change_readers
from pkn_cli.work import run_work
from pkn_protocol.control.collections import MOVE, MoveRequest, MoveSummary
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.readers import ReadersRequest

move_options = options.combined(
    click.option("--folder", metavar="PATH", help="The same as PATH."),
    click.option("--before", metavar="ITEM|FOLDER/", help="Put it before this item or folder in the tree."),
    click.option("--after", metavar="ITEM|FOLDER/", help="Put it after this item or folder in the tree."),
    click.option("--first", is_flag=True, help="Put it first in its folder, after the front page."),
    options.team("The team that has FOLDER/; without it, your own tree."),
    options.audience("New readers of your own item, or another team if you are an admin."),
    click.option("--keep", is_flag=True, help="With --to: share a copy; the item keeps its readers."),
    click.option(
        "--others", is_flag=True, help="With --to, as an admin: erase others' work in the old team."
    ),
    click.option(
        "--signatures",
        is_flag=True,
        help="With --to a section: show signatures and comments to new readers too.",
    ),
    options.yes("With --to: do it without asking, also for more readers."),
)


@command(
    "move",
    prints="how many items moved, and where. With --to: the new reference, and who may read it.",
    examples=[
        "pkn move Expenses hr/us",
        "pkn move Expenses --after hr/benefits/",
        "pkn move hr/ people --team aero",
        "pkn move hr/ --title 'People and pay' --team aero",
        "pkn move h2kq7xmv3a --to aero",
        "pkn move h2kq7xmv3a --to private",
        "pkn move hr/ --team aero --to managers",
    ],
)
@click.argument("item", metavar="ITEM|FOLDER/")
@click.argument("path", required=False)
@click.option("--title", metavar="T", help="Show FOLDER/ under this title; an empty one removes it.")
@move_options
@click.option("--kind", type=click.Choice(options.KINDS), help="With --to: its new kind, such as page.")
def move(app: App, item: str, path: str | None, folder: str | None, **given: Any) -> None:
    """Move an item or folder, or change who can read it.

    PATH is the item's new folder, or the folder's new path; / is the top. Name a folder with a slash at its
    end. A move within the tree writes no version. To rename an item: pkn edit ITEM --title T.

    --to gives your own item other readers, with its attachments. It gets a new reference, and the old one
    leads there. You first read what happens to old versions and comments; neither gets more readers.
    An admin of two teams can move any page or folder from one into the other.
    """
    if path is not None and folder is not None:
        raise click.UsageError("give only one of PATH and --folder")
    if given["title"] is not None and not item.endswith("/"):
        raise click.UsageError(f"--title needs a folder; {typed('edit ITEM --title TITLE')} renames an item")
    move_item(app, item, folder=folder if path is None else path, **given)


def move_item(
    app: App,
    item: str,
    *,
    folder: str | None,
    audience: str | None,
    kind: str | None,
    yes: bool,
    **given: Any,
) -> None:
    """Do what `move_options` say, with a folder's title or a new kind."""
    sharing = {name: given.pop(name) for name in ("keep", "others", "signatures")}
    place = MoveRequest(folder, **given)
    positions = (place.before is not None) + (place.after is not None) + place.first
    if positions > 1:
        raise click.UsageError("give only one of --before, --after and --first")
    if place.circle is not None and not item.endswith("/"):
        raise click.UsageError("--team needs a folder, with a slash at its end: hr/; an item needs no --team")
    if audience is not None:
        if place.title or positions:
            raise click.UsageError("--to goes only with --kind and --folder: move it in two steps")
        request = ReadersRequest(audience, Kind(kind) if kind else None, folder, confirmed=yes, **sharing)
        change_readers(app, item, request, place.circle)
    elif flags := [name for name, value in (sharing | {"kind": kind}).items() if value]:
        raise click.UsageError(f"--{flags[0]} needs --to")
    elif place == MoveRequest(None, circle=place.circle):
        raise click.UsageError("name a new folder, or give --title, --before, --after, --first or --to")
    else:
        _place(app, item, place)


def _place(app: App, what: str, wanted: MoveRequest) -> None:
    """Move, order or title an item, or a folder if `what` ends in a slash."""
    wanted = replace(wanted, folder=what) if what.endswith("/") else replace(wanted, item=what)
    reply = run_work(app, MOVE, wanted, "moving")
    done = read(MoveSummary, reply)
    if app.json:
        app.print_json(reply)
    else:
        app.say(_outcome(wanted, done))
        for note in done.notes:
            app.note(sanitized(note))
        for one in done.left:
            app.note(f"{item_ref(one.id)} {title_of(one.title)} stays: {sanitized(one.reason)}")
    if done.left:
        raise AlreadyTold(f"{count(len(done.left), 'item')} could not be moved")


def _outcome(wanted: MoveRequest, done: MoveSummary) -> str:
    where = sanitized(done.to[1:]) or "the top"
    if wanted.to is not None or done.moved:
        return f"{count(done.moved, 'item')} moved to {where}"
    if wanted.title is None:
        return "the order is unchanged" if done.left else "the position is set"
    return (
        f"{where}/ has the title {title_of(wanted.title)}"
        if wanted.title.strip()
        else f"{where}/ has no title"
    )
