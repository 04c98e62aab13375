"""`pkn retract`."""

from __future__ import annotations

import os
import re

import click

from pkn_cli import options
from pkn_cli.asking import confirm
from pkn_cli.command import command
from pkn_cli.commenting import comment_named
from pkn_cli.context import App
from pkn_cli.failures import Exit, Failure, NotRunning
from pkn_cli.numbers import is_number, numbered_item
from pkn_cli.output.amounts import count
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import can_ask, clip
from pkn_cli.taking_back import (
    attachment_lines,
    described,
    name_archived,
    name_former_readers,
    planned_retraction,
    retract_items,
)
from pkn_protocol.control.items import ITEM, RETRACT, RetractOptions, ShowOptions
from pkn_protocol.control.references import without_address
from pkn_protocol.control.work import RetractRequest, RetractSummary
from pkn_system import system

_COMMENT_COLUMNS = 60
_REFERENCE = re.compile(r"(?:pkn:)?[a-z2-7]{4,}", re.IGNORECASE)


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
@click.argument("what", nargs=-1, metavar="[ITEM|PATH]...")
@click.option("--import", "last_import", is_flag=True, help="Everything that the last import added.")
@click.option("--erase", is_flag=True, help="Also delete a circle's pages that others wrote on.")
@options.yes()
def retract(app: App, what: tuple[str, ...], last_import: bool, erase: bool, yes: bool) -> None:
    """Retract items or comments for good.

    This deletes all versions here, and every honest peer that hears of it deletes them too. There is no undo,
    so the command asks first; without a terminal it needs --yes.

    A file or folder stands for all items that came from it, even if it no longer exists. The files themselves
    stay, and later imports leave them out.

    Pictures and attachments go with their note, unless another note shows them or you published them on
    their own.

    A circle's page that others wrote on is archived instead: a notice replaces its text, and its history
    stays.
    """
    if not what and not last_import:
        raise click.UsageError("name an item, a file or a folder, or use --import")
    if not yes and not can_ask():
        typed = " ".join(
            [
                *map(system.shell_word, what),
                *(["--import"] if last_import else []),
                *(["--erase"] if erase else []),
            ]
        )
        raise Failure(
            "usage",
            f"retracting {typed} cannot be undone, and there is no terminal to ask on",
            f"confirm with: {app.typed(f'retract {typed} --yes')}",
            status=Exit.WRONG_USAGE,
        )
    what = tuple(_numbered(app, without_address(one)) for one in what)
    paths = [one for one in what if _is_path(app, one)]
    if len(what) == 1 and not paths and not last_import:
        _retract_one(app, what[0], yes=yes, archive=not erase)
        return
    items = tuple(one for one in what if one not in paths)
    request = RetractRequest(items, tuple(map(os.path.abspath, paths)), last_import, archive=not erase)
    if not yes:
        planned = planned_retraction(app, request)
        for line in described(planned):
            click.echo(line, err=True)
        confirm("Retract for good?", otherwise="nothing was retracted")
        # Only the items that were shown: an import may have added more since.
        request = RetractRequest(tuple(one.id for one in planned.items), archive=not erase)
    reply = retract_items(app, request)
    done = app.result(RetractSummary, reply)
    deleted = count(sum(one.versions for one in done.items), "version")
    archived = [one.id for one in done.items if one.archived]
    app.say(f"{count(len(done.items) - len(archived), 'item')} retracted, {deleted} deleted here")
    name_archived(app, archived)
    name_former_readers(app, done.former_readers)
    for line in attachment_lines(done.attachments):
        app.note(line)


def _retract_one(app: App, item: str, *, yes: bool, archive: bool) -> None:
    if not yes and (comment := comment_named(app, item)) is not None:
        text = clip(title_of(comment.text), _COMMENT_COLUMNS)
        confirm(f"Retract the comment {text!r} for good?", otherwise="nothing was retracted")
        item = comment.id
    elif not yes:
        detail = app.client.call(ITEM.of(item), ShowOptions(fetch=False))
        if (
            item.removeprefix("pkn:") not in detail.item + detail.id
            and (meant := planned_retraction(app, RetractRequest((item,))).items[0].id) != detail.item
        ):
            # An old reference shows the new item, and retracts the old one.
            earlier = (app.client.call(ITEM.of(one), ShowOptions(fetch=False)) for one in detail.earlier)
            detail = next(one for one in earlier if one.item == meant)
        archives = archive and detail.joint
        if detail.linked and not archives:
            for line in attachment_lines(planned_retraction(app, RetractRequest((detail.item,))).attachments):
                click.echo(line, err=True)
        named = f"{item_ref(detail.item)} {title_of(detail.title)!r}"
        versions = count(detail.versions, "version") + (", those of others too" if detail.joint else "")
        confirm(
            f"Others wrote on {named} too. Archive it?"
            if archives
            else f"Retract {named} ({versions}) for good?",
            otherwise="nothing was retracted",
        )
        item = detail.item
    done = app.answer(RETRACT.of(item), RetractOptions(archive))
    if done.archived:
        name_archived(app, [done.id])
        return
    app.say(f"{item_ref(done.id)}  retracted, {count(done.versions, 'version')} deleted here")
    if done.moved_to is not None:
        app.note(
            f"its new item stays; to retract that too: {app.typed(f'retract {item_ref(done.moved_to)}')}"
        )
    name_former_readers(app, done.former_readers)
    for line in attachment_lines(done.attachments):
        app.note(line)


def _numbered(app: App, what: str) -> str:
    """Return the item in a line of the last list if the user typed a line number.

    Raises:
        Failure: there is no such line, or a file has that name.
    """
    if not is_number(what):
        return what
    is_file = os.path.lexists(what)
    try:
        item = numbered_item(app.home, what)
    except Failure:
        if is_file:
            return what
        raise
    if is_file:
        raise Failure(
            "ambiguous",
            f"'{what}' is both a line of the last list and a file here",
            f"type ./{what} for the file, or the item's reference",
        )
    return item


def _is_path(app: App, what: str) -> bool:
    """Tell whether the user means a file or a folder. A name without a slash may also be a reference.

    Raises:
        Failure: it is both.
    """
    if "/" in what or os.sep in what or what in (".", ".."):
        return True
    if not os.path.lexists(what):
        return False
    if not _REFERENCE.fullmatch(what):
        return True
    try:
        # As an id only: a folder often has a note with its name as the title.
        app.client.json(ITEM.of("pkn:" + what.removeprefix("pkn:")), ShowOptions(fetch=False))
    except NotRunning:
        raise
    except Failure:
        return True
    raise Failure(
        "ambiguous",
        f"'{what}' is both an item's reference and a file here",
        f"type ./{what} for the file, or more of the reference",
    )
