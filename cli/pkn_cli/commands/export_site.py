"""`pkn export site`."""

from __future__ import annotations

from functools import partial
from typing import Any

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.exporting import export_folder, selection
from pkn_protocol.control.exporting import EXPORT_SITE, SiteRequest


@command(
    "site",
    prints="how many items there are, and how many files were written or are unchanged.",
    examples=["pkn export site ~/site", "pkn export site ~/site --title Garden --base https://example.org/"],
)
@click.argument("folder", metavar="DIR", type=click.Path())
@selection
@click.option("--title", default="", help="Name of the site. Without it, your name.")
@click.option("--base", default="", metavar="URL", help="Address where the site will lie, for its feed.")
def export_site(app: App, folder: str, title: str, base: str, **chosen: Any) -> None:
    """Export your public items as a static web site.

    It has a page for each item, an index, tags, a feed and a search. Open DIR/index.html, or copy DIR to any
    web server. Items that are not public are never in it.

    Export to the same folder again to bring it up to date. Pages keep their addresses.
    """
    if not export_folder(
        app, EXPORT_SITE, folder, shape=partial(SiteRequest, title=title, base=base), **chosen
    ):
        app.note(f"a site has only public items; publish one with: {app.typed('publish FILE --to public')}")
