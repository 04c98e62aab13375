"""Opening of the page in the user's browser."""

from __future__ import annotations

import click


def open_page(address: str) -> None:
    """Open the address, and print it in case no browser comes."""
    import webbrowser

    if webbrowser.open(address):
        # That only means that the opener has started. It can still fail, as under WSL.
        click.echo(f"If no browser opens, go to {address}", err=True)
    else:
        click.echo(address)
