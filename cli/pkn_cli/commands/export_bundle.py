"""`pkn export bundle`."""

from __future__ import annotations

import os

import click

from pkn_cli import options
from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.exporting import finish_export, selection, tell_of_earlier
from pkn_cli.output.amounts import count, size
from pkn_cli.output.foreign import harmless
from pkn_cli.work import run_work
from pkn_protocol.control.exporting import EXPORT_BUNDLE, BundleRequest, BundleWritten
from pkn_protocol.control.kinds import Kind


@command(
    "bundle",
    prints="how many items and records the file has, and its size.",
    examples=["pkn export bundle notes.car", "pkn export bundle news.car --since 7d --tag physics"],
)
@click.argument("path", metavar="FILE", type=click.Path())
@options.to(
    "to", type=click.Choice(["public", "trusted"]), help="With trusted: your items for trusted people too."
)
@selection
def export_bundle(
    app: App,
    path: str,
    to: str | None,
    everybody: bool,
    author: str | None,
    tags: tuple[str, ...],
    kind: str | None,
    since: int | None,
) -> None:
    """Export items to one file for a machine that yours never meets.

    Carry the file on a stick, or send it. pkn import FILE adds its items there as if your machines had met:
    the signatures are checked, and your items stay yours. --since leaves out older versions and comments.

    Without --to the file has public items alone. Items for trusted people stay sealed, and open only on
    machines of theirs that yours knows of. So import a bundle of theirs first, and trust them.
    """
    request = BundleRequest(
        os.path.abspath(path),  # noqa: PTH100 - links are the daemon's to judge
        to=to,
        everybody=everybody,
        author=author,
        tags=tags,
        kind=None if kind is None else Kind(kind),
        since=since,
    )
    reply = run_work(app, EXPORT_BUNDLE, request, "packing")
    summary = read(BundleWritten, reply)
    if app.json:
        app.print_json(reply)
    else:
        app.say(
            f"{harmless(path)}  {size(summary.size)}, {count(summary.items, 'item')}, "
            f"{count(summary.records, 'record')}"
        )
        if to is None:
            app.note("it has public items alone; --to trusted adds those for the people you trust")
    tell_of_earlier(app, summary.earlier)
    finish_export(app, summary.missing)
