"""The code that pairs a phone, and the list of paired ones."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_cli.context import App
from pkn_cli.output.amounts import age, moment
from pkn_cli.output.qr import qr_code
from pkn_cli.output.tables import print_table
from pkn_protocol.control.phones import Pairing, Phone


def print_pairing(app: App, pairing: Pairing) -> None:
    """Print the advice first, so that the code stays on a small screen."""
    app.note(f"open this on your phone; it pairs one browser, until {moment(pairing.expires)}")
    app.note("that browser will read all your notes and write as you, so show it to nobody else")
    if pairing.proxy_to:
        app.note(f"a reverse proxy has to pass requests on to {pairing.proxy_to}")
    app.note(f"if the phone warns of this machine's own certificate, its SHA-256 is {pairing.fingerprint}")
    for url in pairing.other_urls:
        app.note(f"in another network of this machine: {url}")
    if pairing.url.startswith("https://127."):
        app.note("no phone can reach it, because the setting listen keeps pknd on this machine")
    code = qr_code(pairing.url, beside=2)
    if not code:
        app.note("a larger terminal shows a QR code, and so does Settings in your page")
    app.say("\n".join((*code, pairing.url)))


def print_phones(app: App, phones: Sequence[Phone]) -> None:
    if not phones:
        app.note(f"no browser is paired; to pair one: {app.typed('web --phone')}")
        return
    print_table(
        ["number", "name", "paired", "last used", "address"],
        [[one.number, one.name, age(one.paired), age(one.last_seen), one.address] for one in phones],
        flexible=1,
    )
    for one in phones:
        if not one.reachable:
            app.note(
                f"the page is not at {one.address} now; pair {one.name} again: {app.typed('web --phone')}"
            )
