"""The command `pkn move`."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import click

from pkn_cli import options
from pkn_cli.client import read
from pkn_cli.command import command, resolve_item
from pkn_cli.completing import ITEMS_AND_FOLDERS
from pkn_cli.confirmation import send_with_confirmation
from pkn_cli.context import App
from pkn_cli.failures import Failure, ReportedFailure
from pkn_cli.folder_advice import advising_folder_move
from pkn_cli.folder_readers import change_folder_readers
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.readers import change_readers
from pkn_cli.selections import (
    change_selection,
    filter_option,
    is_reference,
    piped_items,
    read_piped_items,
)
from pkn_cli.work import run_with_progress
from pkn_protocol.control.audiences import on_one_line
from pkn_protocol.control.collections import MOVE, MoveRequest, MoveSummary
from pkn_protocol.control.items import ITEM, ShowOptions
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.selections import SelectionRequest
from pkn_protocol.control.summaries import ITEMS, ListFilter


@command(
    "move",
    prints="how many items moved, and where. With --to: the new reference, and who may read it.",
    examples=[
        "pkn move Expenses hr/us",
        "pkn move Expenses --after hr/benefits/",
        "pkn move Expenses Leave archive/",
        "pkn move --filter tag:old archive/ --dry-run",
        "pkn move hr/ people --team aero",
        "pkn move hr/ --title 'People and pay' --team aero",
        "pkn move h2kq7xmv3a --to aero",
        "pkn move h2kq7xmv3a Expenses --to private",
        "pkn move finance/ --to private",
        "pkn move ~/notes/ --to trusted",
        "pkn move hr/ --team aero --to managers",
    ],
)
@click.argument(
    "what", metavar="[ITEM...|-|FOLDER/] [PATH]", nargs=-1, type=ITEMS_AND_FOLDERS, callback=read_piped_items
)
@filter_option
@click.option("--title", metavar="T", help="Show FOLDER/ under this title; an empty one removes it.")
@click.option("--folder", metavar="PATH", help="The new folder, also with --to.")
@click.option("--before", metavar="ITEM|FOLDER/", help="Put it before this item or folder in the tree.")
@click.option("--after", metavar="ITEM|FOLDER/", help="Put it after this item or folder in the tree.")
@click.option("--first", is_flag=True, help="Put it first in its folder, after the front page.")
@options.team("The team that has FOLDER/; without it, your own tree.")
@options.audience("New readers of your own item or folder, or another team if you are an admin.")
@click.option("--keep", is_flag=True, help="With --to: share a copy; the item keeps its readers.")
@click.option("--others", is_flag=True, help="With --to, as an admin: erase others' work in the old team.")
@click.option(
    "--signatures", is_flag=True, help="With --to a section: show signatures and comments to new readers too."
)
@options.dry_run
@options.yes("Do it without asking, also for more readers.")
@click.option(
    "--kind",
    type=click.Choice(options.KINDS),
    help="With --to: its new kind. A note that enters a team becomes a page.",
)
def move(
    app: App, what: tuple[str, ...], conditions: tuple[str, ...], folder: str | None, **option_values: Any
) -> None:
    """Move items or a folder, or change who can read them.

    PATH is the item's new folder, or the folder's new path; / is the top. Name a folder with a slash at its
    end. A move within the tree writes no version. Merging two folders asks first. To rename an
    item: pkn edit ITEM --title T.

    Several items move by one plan: name them before a PATH that ends with a slash, give - to read their
    references from standard input, or give --filter. Without a terminal, - and --filter need --yes.

    --to gives your own item other readers, with its attachments. It gets a new reference, and the old one
    leads there. You first read what happens to old versions and comments; neither gets more readers.
    With --to, all arguments are items, and --folder names their new folder. An admin of two teams can move
    any page or folder from one into the other.

    Your own FOLDER/, in the tree or on disk, gets other readers by one plan, and its later files get them
    too. More readers get only what a fresh import would share: drafts, exports, files that pkn cannot show
    and items that you narrowed by hand stay, and are named. The same holds for --filter.
    """
    is_selected = bool(conditions) or piped_items() is not None
    words = [*what[piped_items() is not None :]]
    if option_values["audience"] is None and folder is None and words[0 if is_selected else 1 :]:
        folder = _checked_destination(app, words.pop(), is_for_several=len(words) > 1)
    if is_selected and words:
        raise click.UsageError("- and --filter take no further items; with --to, --folder names the folder")
    if not (is_selected or words):
        raise click.UsageError("name an item or a folder, or use --filter")
    if is_selected or words[1:]:
        _move_selection(app, words, conditions, folder, **option_values)
        return
    item = resolve_item(words[0])
    if option_values["title"] is not None and not item.endswith("/"):
        raise click.UsageError(f"--title needs a folder; {typed('edit ITEM --title TITLE')} renames an item")
    _move_item(app, item, folder=folder, **option_values)


def _checked_destination(app: App, word: str, *, is_for_several: bool) -> str:
    """Refuse a last argument that was probably meant as one more item."""
    if not word.endswith("/") and (is_for_several or is_reference(app, word)):
        raise click.UsageError(
            f"{word!r} could be an item; end a folder with a slash, or give it by --folder"
        )
    return word


def _move_selection(
    app: App,
    words: Sequence[str],
    conditions: tuple[str, ...],
    folder: str | None,
    *,
    audience: str | None,
    kind: str | None,
    yes: bool,
    dry_run: bool,
    **option_values: Any,
) -> None:
    sharing_flags = {name: option_values.pop(name) for name in ("keep", "others", "signatures")}
    if MoveRequest(**option_values) != MoveRequest():
        raise click.UsageError("--title, --team, --before, --after and --first take one item or folder")
    if audience is None:
        _refuse_sharing_flags(sharing_flags | {"kind": kind})
        if folder is None:
            raise click.UsageError("name a new folder, or give --to")
    if any(word.endswith(("/", os.sep)) for word in words[: None if audience is None else 1]):
        raise click.UsageError("move one folder at a time; to move items into one, give it by --folder")
    items = [resolve_item(word) for word in words]
    if audience is not None:
        items[1:] = [_find_unmistakable_item(app, word) for word in items[1:]]
    request = SelectionRequest(
        piped_items() or tuple(items),
        conditions,
        folder=folder,
        audience=audience,
        kind=Kind(kind) if kind else None,
        dry_run=dry_run,
        confirmed=yes,
        **sharing_flags,
    )
    outcome = f"moved to {(folder or '').strip('/') or 'the top'}"
    if audience is not None:
        outcome = f"{'copied for' if request.keep else 'got'} the new readers ({on_one_line(audience)})"
    change_selection(app, request, outcome)


def _refuse_sharing_flags(flags: Mapping[str, object]) -> None:
    if given := [name for name, value in flags.items() if value]:
        raise click.UsageError(f"--{given[0]} needs --to")


def _move_item(
    app: App,
    item: str,
    *,
    folder: str | None,
    audience: str | None,
    kind: str | None,
    yes: bool,
    **option_values: Any,
) -> None:
    """Move an item or folder within its tree, or change its readers.

    The options can also set a folder's title. When an item gets new readers, they can also change its kind.
    """
    sharing_flags = {name: option_values.pop(name) for name in ("keep", "others", "signatures")}
    move_request = MoveRequest(folder, **option_values)
    positions = (move_request.before is not None) + (move_request.after is not None) + move_request.first
    if positions > 1:
        raise click.UsageError("give only one of --before, --after and --first")
    if move_request.circle is not None and not item.endswith("/"):
        raise click.UsageError("--team needs a folder, with a slash at its end: hr/; an item needs no --team")
    if audience is not None:
        if move_request.title or positions:
            raise click.UsageError("--to goes only with --kind and --folder: move it in two steps")
        if item.endswith(("/", os.sep)) and move_request.circle is None:
            if flags := [
                name for name, value in (sharing_flags | {"kind": kind, "folder": folder}).items() if value
            ]:
                raise click.UsageError(f"--{flags[0]} is for an item, or for a folder with --team")
            change_folder_readers(app, item, audience, yes=yes, dry_run=move_request.dry_run)
            return
        request = ReadersRequest(
            audience,
            Kind(kind) if kind else None,
            folder,
            dry_run=move_request.dry_run,
            confirmed=yes,
            **sharing_flags,
        )
        with advising_folder_move(item, audience):
            change_readers(app, item, request, move_request.circle)
        return
    _refuse_sharing_flags(sharing_flags | {"kind": kind})
    if (folder, move_request.title, positions) == (None, None, 0):
        raise click.UsageError("name a new folder, or give --title, --before, --after, --first or --to")
    _move_in_tree(app, item, move_request, yes=yes)


def _find_unmistakable_item(app: App, word: str) -> str:
    """Look up an item's id, unless the word could mean a folder, as it would without --to."""
    refusal = click.UsageError(
        f"{word!r} is no item, or could be a folder: give an item by its reference, "
        "and a folder with --folder"
    )
    if "/" in word or app.client.call(ITEMS, ListFilter(folder=word, limit=1)).items:
        raise refusal
    try:
        item = app.client.call(ITEM.of(word), ShowOptions(fetch=False))
    except Failure as failure:
        if failure.code in ("no-such-item", "bad-reference"):
            raise refusal from None
        raise
    if item.title != word and item.title.casefold() == word.casefold():
        raise refusal
    return item.item


def _move_in_tree(app: App, target: str, request: MoveRequest, *, yes: bool) -> None:
    """Move or reorder an item or a folder, or change a title. A folder's `target` ends in a slash."""
    request = replace(request, folder=target) if target.endswith("/") else replace(request, item=target)
    reply = send_with_confirmation(
        lambda merge: run_with_progress(app, MOVE, replace(request, merge=merge), "moving"),
        yes=yes,
        question="Merge the two folders?",
    )
    summary = read(MoveSummary, reply)
    if app.json:
        app.print_json(reply)
    else:
        app.say(_describe_outcome(request, summary))
        if request.item and request.to and "/" not in request.to and not request.title:
            app.advise(
                "folder-or-title",
                f"that is a folder; to rename the item: {typed('edit {} --title TITLE', target)}",
            )
        for note in summary.notes:
            app.tell(sanitized(note))
        for unmoved in summary.left:
            app.tell(f"{item_ref(unmoved.id)} {title_of(unmoved.title)} stays: {sanitized(unmoved.reason)}")
    if summary.left:
        raise ReportedFailure(f"{count(len(summary.left), 'item')} could not be moved")


def _describe_outcome(request: MoveRequest, summary: MoveSummary) -> str:
    destination = sanitized(summary.to[1:]) or "the top"
    if request.dry_run:
        return f"{count(summary.moved, 'item')} would move to {destination}"
    if request.to is not None or summary.moved:
        return f"{count(summary.moved, 'item')} moved to {destination}"
    if request.title is None:
        return "the order is unchanged" if summary.left else "the position is set"
    return (
        f"{destination}/ has the title {title_of(request.title)}"
        if request.title.strip()
        else f"{destination}/ has no title"
    )
