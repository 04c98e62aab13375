"""`pkn export feed`."""

from __future__ import annotations

import os
from typing import Any

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.exporting import tell_of_earlier
from pkn_cli.feed_choice import choice_of, choice_options
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import harmless
from pkn_cli.output.paths import short_path
from pkn_cli.work import run_work
from pkn_protocol.control.feeds import EXPORT_FEED, ExportedFeed, ExportFeedRequest


@command(
    "feed",
    prints="how many entries the feed has, and how many pictures and recordings lie beside it.",
    examples=[
        "pkn export feed feed.xml",
        "pkn export feed physics.xml --tag physics --base https://example.org/",
    ],
)
@click.argument("file", type=click.Path())
@choice_options
@click.option("--base", default="", metavar="URL", help="Address of the folder where the feed will lie.")
def export_feed(app: App, file: str, base: str, **chosen: Any) -> None:
    """Export items as an Atom feed, for a site of your own.

    Without options it has your newest public items, with their whole texts. Pictures, recordings and films
    lie in a folder beside FILE: put both on your site. Podcast players need --base.

    pkn feed serve gives a program on this machine a feed that is always up to date.
    """
    path = os.path.abspath(file)  # noqa: PTH100 - links are the daemon's to judge
    base = f"{base.rstrip('/')}/" if base else ""
    request = ExportFeedRequest(path, choice_of(**chosen), base)
    reply = run_work(app, EXPORT_FEED, request, "exporting")
    done = app.result(ExportedFeed, reply)
    media = f", and {count(done.media, 'file')} in {harmless(short_path(done.folder))}" if done.folder else ""
    app.say(f"{count(done.entries, 'entry', 'entries')} in {harmless(file)}{media}")
    tell_of_earlier(app, done.earlier)
    for title in done.missing:
        app.note(f"the content of '{title}' is missing: no connected machine has it")
