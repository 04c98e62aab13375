"""`pkn export markdown`."""

from __future__ import annotations

from typing import Any

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.exporting import export_folder, selection
from pkn_protocol.control.exporting import EXPORT_MARKDOWN


@command(
    "markdown",
    prints="how many items there are, and how many files were written or are unchanged.",
    examples=["pkn export markdown ~/export", "pkn export markdown ~/export --all --tag physics"],
)
@click.argument("folder", metavar="DIR", type=click.Path())
@selection
def export_markdown(app: App, folder: str, **chosen: Any) -> None:
    """Export items as Markdown files with attachments.

    Each text is a file with its title, tags, date and audience in front matter, and with its comments at the
    end. Links between items lead from file to file. Notes that you imported lie in their folders.
    Items by other people lie in a folder with the person's name.

    Export to the same folder again whenever you like: only files that changed are written. Files that you
    changed, or that no export wrote, are never overwritten.

    pkn import DIR makes the same items in another home, for the same readers.
    """
    export_folder(app, EXPORT_MARKDOWN, folder, **chosen)
