"""Opening of the page in the user's browser."""

from __future__ import annotations

import click


def open_page(address: str) -> None:
    """Open the address, or print it where no browser is found."""
    import webbrowser

    if not webbrowser.open(address):
        click.echo(address)
