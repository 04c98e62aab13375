"""Opening of pkn's web interface in the user's browser."""

from urllib.parse import urlsplit

import click

from pkn_cli.output.command_hints import shell_command
from pkn_protocol.control.status import BrowserRequest


def browser_request(item: str | None = None, *, is_printed: bool = False) -> BrowserRequest:
    """Ask for an address. A printed one is for a tunnel, which may belong to another account."""
    return BrowserRequest(item, any_account=is_printed or not _has_browser())


def _has_browser() -> bool:
    import webbrowser

    try:
        webbrowser.get()
    except webbrowser.Error:
        return False
    return True


def open_page(address: str, *, help_command: str) -> None:
    """Open an address in the browser. Without a browser, print the address and other ways to go on."""
    import webbrowser

    if webbrowser.open(address):
        # That only means that the opener has started. It can still fail, as under WSL.
        click.echo(f"If no browser opens, go to {address}", err=True)
        return
    port = urlsplit(address).port
    click.echo("No browser was found on this computer. This address opens pkn once:", err=True)
    click.echo(address)
    tunnel = shell_command("ssh -L {} HOST", f"{port}:127.0.0.1:{port}")
    click.echo(f"From another computer, first open a tunnel: {tunnel}", err=True)
    click.echo(f"Or stay in the terminal: {help_command} lists the first steps", err=True)
