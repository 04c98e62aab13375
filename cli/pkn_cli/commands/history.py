"""The command `pkn history`."""

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.confirmation import confirm
from pkn_cli.context import App
from pkn_cli.output.amounts import count, format_time, size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.deliveries import add_undelivered_changes, note_deletions
from pkn_cli.output.items import title_of
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import item_ref, name_of, version_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import can_ask, terminal_width
from pkn_protocol.control.items import (
    HISTORY,
    ITEM,
    MAX_PAGES,
    PAGE_LENGTH,
    HistoryOptions,
    ShowOptions,
    Version,
)
from pkn_protocol.control.pages import DROP_HISTORY, PLAN_DROP
from pkn_protocol.control.references import VERSION_MARK

_LABEL_BY_HIDING_REASON = {
    "stranger": "hidden: by a stranger",
    "not-author": "hidden: by a person who may not edit it",
    "earlier-team": "hidden: written for an earlier team",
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
@click.option("--drop-old", is_flag=True, help="Delete your old versions, here and for all readers.")
@options.yes("Do not ask before dropping.")
def history(app: App, item: str, page: int | None, drop_old: bool, yes: bool) -> None:
    """List the versions of an item.

    ITEM@3 means version 3 in pkn show, get, diff and edit. So does its reference in the first column. The
    item's own reference means its newest version. A terminal shows the newest 50, and a pipe gets all.

    An item has two current versions after two people wrote at the same time; pkn merge combines them.
    Versions of a page by people outside your horizon of trust are hidden: trust the author to see them.

    Old versions stay with your computers and with the readers who had them; in a team, all members get them.
    Dropping them cannot be undone. The current text, links, comments and other people's versions stay.
    """
    if drop_old:
        _drop_old_versions(app, item, ask=not yes and can_ask())
        return
    app.client.allow_far_titles()
    if page is None:
        page = int(terminal_width() is not None and not app.json)
    listing = app.call_for_result(HISTORY.of(item), HistoryOptions(page))
    print_table(
        ["version", "number", "written", "author", "title", "size", ""],
        [
            [
                _name_old_version(version)
                if is_old
                else version_ref(version.id, listing.item, current=version.head),
                f"{VERSION_MARK}{version.number}" if version.number and not is_old else "",
                format_time(version.time),
                name_of(version)
                + "".join(
                    f", {'' if index else 'with '}{name_of(writer)}"
                    for index, writer in enumerate(filter(None, (*version.writers, version.suggested_by)))
                ),
                title_of(version.title),
                size(version.size),
                "earlier" if is_old else _label(version),
            ]
            for is_old, versions in ((False, listing.versions), (True, listing.before_trash))
            for version in versions
        ],
        flexible=4,
        shrinkable=(3,),
        droppable=(5, 3),
    )
    if len(listing.versions) < listing.total:
        older_command = typed("history {} --page {}", item_ref(listing.item), page + 1)
        more = f"; for older ones: {older_command}" if page * PAGE_LENGTH < listing.total else ""
        app.note(f"{len(listing.versions)} of {count(listing.total, 'version')}{more}")
    if (head_count := sum(version.head for version in listing.versions)) > 1:
        app.note(
            f"{head_count} versions are current; to merge them: {typed('merge {}', item_ref(listing.item))}"
        )


def _label(version: Version) -> str:
    return "current" if version.head else _LABEL_BY_HIDING_REASON.get(version.hidden or "", "")


def _name_old_version(version: Version) -> str:
    """Return the reference of a version from before the trash, which has a mark if it is the first."""
    return item_ref(version.id) + version.ref.removeprefix(version.id)


def _drop_old_versions(app: App, item: str, *, ask: bool) -> None:
    if ask:
        title = title_of(app.client.call(HISTORY.of(item), HistoryOptions(1)).versions[0].title)
        detail = app.client.call(ITEM.of(item), ShowOptions(fetch=False, page=1))
        if detail.admin and detail.sign_offs is not None and detail.sign_offs.is_on_record:
            export_command = typed("export signatures ITEM@N FILE")
            app.tell(
                f"signatures on these versions can no longer be proven; to keep the proof: {export_command}"
            )
        for warning in app.client.call(PLAN_DROP.of(item)).warnings:
            app.tell(sanitized(warning))
        confirm(f"Delete your old versions of {title} for everybody?", otherwise="nothing was dropped")
    with StatusLine("dropping", enabled=not app.json):
        drop_result = app.read_result(
            DROP_HISTORY.reply, add_undelivered_changes(app, app.client.json(DROP_HISTORY.of(item)))
        )
    app.say(f"{item_ref(drop_result.item)}  dropped {count(drop_result.versions, 'old version')}")
    note_deletions(app)
    for warning in drop_result.warnings:
        app.tell(f"pkn: {warning}")
