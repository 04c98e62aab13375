"""`pkn history`."""

from __future__ import annotations

import click

from pkn_cli import options
from pkn_cli.asking import confirm
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count, moment, size
from pkn_cli.output.deliveries import note_deletions, with_deliveries
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import author_name, item_ref, name_of, version_ref
from pkn_cli.output.sign_offs import print_record
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import can_ask, columns
from pkn_protocol.control.items import HISTORY, ITEM, MAX_PAGES, PAGE_LENGTH, HistoryOptions, ShowOptions
from pkn_protocol.control.pages import DROP_HISTORY, PLAN_DROP
from pkn_protocol.control.references import VERSION_MARK
from pkn_protocol.control.sign_offs import RECORD, RequestChoice

_HIDDEN = {
    "stranger": "hidden: by a stranger",
    "not-author": "hidden: by a person who may not edit it",
    "late": "hidden: it missed an erasure",
    "newer": "hidden: written by a newer pkn",
}


@command(
    "history",
    prints="a table of versions, newest first: reference, number, time, author, title, size and state.",
    examples=["pkn history h2kq7xmv3a", "pkn history h2kq7xmv3a --drop-old"],
)
@click.argument("item")
@click.option(
    "--page", type=click.IntRange(0, MAX_PAGES), metavar="N", help="List the Nth 50 versions; 0 lists all."
)
@click.option("--signed", is_flag=True, hidden=True)
@click.option("--request", hidden=True)
@click.option("--drop-old", is_flag=True, help="Delete your old versions, here and for all readers.")
@options.yes("Do not ask before dropping.")
def history(
    app: App, item: str, page: int | None, signed: bool, request: str | None, drop_old: bool, yes: bool
) -> None:
    """List the versions of an item.

    ITEM@3 means version 3 in pkn show, get, diff and edit. So does its reference in the first column. The
    item's own reference means its newest version. A terminal shows the newest 50, and a pipe gets all.

    An item has two current versions after two people wrote at the same time; pkn merge combines them.
    Versions of a page by people outside your horizon of trust are hidden: trust the author to see them.

    All readers of an item can read its old versions, until you drop them. That cannot be undone. The current
    text, links, comments and other people's versions stay.
    """
    if signed or request:
        if drop_old:
            raise click.UsageError("--signed and --drop-old cannot be used together")
        print_record(app, app.answer(RECORD.of(item), RequestChoice(request)))
        return
    if drop_old:
        _drop_old(app, item, ask=not yes and can_ask())
        return
    if page is None:
        page = int(columns() is not None and not app.json)
    found = app.answer(HISTORY.of(item), HistoryOptions(page))
    print_table(
        ["version", "number", "written", "author", "title", "size", ""],
        [
            [
                version_ref(one.id, found.item, current=one.head),
                f"{VERSION_MARK}{one.number}" if one.number else "",
                moment(one.time),
                author_name(one.author, one.author_name, claimed=one.author_claimed, own=one.own)
                + "".join(
                    f", {'' if at else 'with '}{name_of(by, own=by.own)}"
                    for at, by in enumerate(filter(None, (*one.writers, one.suggested_by)))
                ),
                title_of(one.title),
                size(one.size),
                "current" if one.head else _HIDDEN.get(one.hidden or "", ""),
            ]
            for one in found.versions
        ],
        flexible=4,
        soft=(3,),
        spare=(5, 3),
    )
    if len(found.versions) < found.total:
        older = typed("history {} --page {}", item_ref(found.item), page + 1)
        more = f"; for older ones: {older}" if page * PAGE_LENGTH < found.total else ""
        app.note(f"{len(found.versions)} of {count(found.total, 'version')}{more}")
    if (current := sum(one.head for one in found.versions)) > 1:
        app.note(f"{current} versions are current; to merge them: {typed('merge {}', item_ref(found.item))}")


def _drop_old(app: App, item: str, *, ask: bool) -> None:
    if ask:
        title = title_of(app.client.call(HISTORY.of(item), HistoryOptions(1)).versions[0].title)
        shown = app.client.call(ITEM.of(item), ShowOptions(fetch=False, page=1))
        if shown.admin and shown.sign_offs is not None and shown.sign_offs.is_on_record:
            export = typed("export signatures ITEM@N FILE")
            app.note(f"signatures on these versions can no longer be proven; to keep the proof: {export}")
        if shown.conversation is not None:
            for warning in app.client.call(PLAN_DROP.of(item)).warnings:
                app.note(sanitized(warning))
        confirm(f"Delete your old versions of {title} for everybody?", otherwise="nothing was dropped")
    with StatusLine("dropping", enabled=not app.json):
        dropped = app.result(DROP_HISTORY.reply, with_deliveries(app, app.client.json(DROP_HISTORY.of(item))))
    app.say(f"{item_ref(dropped.item)}  dropped {count(dropped.versions, 'old version')}")
    note_deletions(app)
    for warning in dropped.warnings:
        app.note(f"pkn: {warning}")
