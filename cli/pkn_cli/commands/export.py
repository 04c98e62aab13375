"""`pkn export`: one module for each subcommand."""

from __future__ import annotations

import click

from pkn_cli.commands.export_bundle import export_bundle
from pkn_cli.commands.export_feed import export_feed
from pkn_cli.commands.export_markdown import export_markdown
from pkn_cli.commands.export_site import export_site


@click.group("export")
def export() -> None:
    """Export items to files that need no pkn."""


for _subcommand in (
    export_markdown,
    export_site,
    export_bundle,
    export_feed,
):
    export.add_command(_subcommand)
