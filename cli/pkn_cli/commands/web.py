"""`pkn web`."""

from collections.abc import Sequence

import click

from pkn_cli.browser import browser_request, open_page
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.output.amounts import format_age, format_time
from pkn_cli.output.command_hints import typed
from pkn_cli.output.qr import qr_code
from pkn_cli.output.tables import print_table
from pkn_protocol.control.phones import PAIR_PHONE, PHONES, UNPAIR_PHONE, Pairing, Phone
from pkn_protocol.control.status import CLOSE_BROWSER, OPEN_BROWSER


@command(
    "web",
    prints="nothing; with --no-browser or --phone, an address that works once.",
    examples=["pkn web", "pkn web h2kq7xmv3a", "pkn web --phone", "pkn web off"],
)
@click.argument("item", required=False, metavar="[ITEM|off]")
@click.option("--no-browser", is_flag=True, help="Print the address instead of opening it.")
@click.option("--phone", is_flag=True, help="Show a QR code that pairs the browser of one phone.")
@click.option("--paired", is_flag=True, help="List the paired browsers.")
@click.option("--unpair", type=click.IntRange(1), metavar="N", help="Remove a paired browser.")
def web(app: App, item: str | None, no_browser: bool, phone: bool, paired: bool, unpair: int | None) -> None:
    """Open pkn in the browser.

    With ITEM, that item opens.

    Your daemon remembers the browser, so a bookmark keeps working. Only this computer can open it,
    until you pair a phone in the same network. A phone searches, reads and writes, but cannot reach your
    settings, keys, invitations or files.

    From now on your daemon serves it whenever it runs. pkn web off closes it and forgets all browsers.
    """
    if sum(map(bool, (item, phone, paired, unpair))) > 1:
        raise click.UsageError("give only one of ITEM, off, --phone, --paired and --unpair")
    if phone:
        _print_pairing(app, app.call_for_result(PAIR_PHONE))
    elif paired:
        _print_phones(app, app.call_for_result(PHONES).phones)
    elif unpair is not None:
        app.note(f"{app.call_for_result(UNPAIR_PHONE.of(str(unpair))).name} is no longer paired")
    else:
        _open_or_close(app, item, no_browser=no_browser)


def _open_or_close(app: App, item: str | None, *, no_browser: bool) -> None:
    if item == "off":
        address = app.call_for_result(CLOSE_BROWSER).url
    else:
        address = app.call_for_result(OPEN_BROWSER, browser_request(item, is_printed=no_browser)).url
    if address is None:
        app.note("the page is closed, and all browsers are forgotten")
    elif no_browser:
        click.echo(address)
    else:
        open_page(address, help_command=typed("--help"))


def _print_pairing(app: App, pairing: Pairing) -> None:
    """Print the QR code and the address with which a phone's browser is paired.

    The advice is printed first, so that it does not scroll the QR code off a small screen.
    """
    app.note(f"open this on your phone; it pairs one browser, until {format_time(pairing.expires)}")
    app.note("that browser will read all your notes and write as you, so show it to nobody else")
    if pairing.proxy_to:
        app.note(f"a reverse proxy has to pass requests on to {pairing.proxy_to}")
    app.note(f"if the phone warns of this computer's own certificate, its SHA-256 is {pairing.fingerprint}")
    for url in pairing.other_urls:
        app.note(f"in another network of this computer: {url}")
    if pairing.url.startswith("https://127."):
        app.note("no phone can reach it, because the setting listen keeps pknd on this computer")
    code = qr_code(pairing.url, reserved_lines=2)
    if not code:
        app.note("a larger terminal shows a QR code, and so does Settings in the browser")
    app.say("\n".join((*code, pairing.url)))


def _print_phones(app: App, phones: Sequence[Phone]) -> None:
    if not phones:
        app.note(f"no browser is paired; to pair one: {typed('web --phone')}")
        return
    print_table(
        ["number", "name", "paired", "last used", "address"],
        [
            [phone.number, phone.name, format_age(phone.paired), format_age(phone.last_seen), phone.address]
            for phone in phones
        ],
        flexible=1,
    )
    for phone in phones:
        if not phone.reachable:
            app.note(
                f"the page is not at {phone.address} now; pair {phone.name} again: {typed('web --phone')}"
            )
