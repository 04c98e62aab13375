"""`pkn web`."""

from __future__ import annotations

import click

from pkn_cli.browser import open_page
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_protocol.control.status import CLOSE_BROWSER, OPEN_BROWSER


@command(
    "web",
    prints="nothing; with --no-browser, an address that works once.",
    examples=["pkn web", "pkn web --no-browser", "pkn web off"],
)
@click.argument("off", required=False, type=click.Choice(["off"]), metavar="[off]")
@click.option("--no-browser", is_flag=True, help="Print the address instead of opening it.")
def web(app: App, off: str | None, no_browser: bool) -> None:
    """Open your page in the browser.

    Only this machine can open the page. Your daemon remembers the browser, so a bookmark keeps working.

    From now on your daemon serves the page whenever it runs. pkn web off closes it and forgets all browsers.
    """
    address = app.answer(CLOSE_BROWSER if off else OPEN_BROWSER).url
    if address is None:
        app.note("the page is closed, and all browsers are forgotten")
    elif no_browser:
        click.echo(address)
    else:
        open_page(address)


COMMAND = web
