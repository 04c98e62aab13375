"""The command `pkn connect`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.commands.peers import print_peer
from pkn_cli.context import App
from pkn_cli.output.command_hints import typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import key_ref
from pkn_protocol.control.people import CONNECT, ConnectRequest, Trust


@command(
    "connect",
    prints="the peer that answered.",
    examples=[
        "pkn connect 192.168.1.20",
        "pkn connect ada.example.org:7867 z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK",
    ],
)
@click.argument("address", metavar="HOST[:PORT]")
@click.argument("identifier", metavar="[ID]", required=False)
def connect(app: App, address: str, identifier: str | None) -> None:
    """Connect to a peer by its address.

    ID is the device or the person that you expect there. Your daemon refuses any other. It remembers the
    address.
    """
    request = ConnectRequest(address, identifier)
    with StatusLine(f"connecting to {address}", enabled=not app.json):
        peer = app.call_for_result(CONNECT, request)
    print_peer(peer)
    if peer.trust is Trust.NONE and peer.author:
        app.note(f"to trust them: {typed('trust {}', key_ref(peer.author))}")
