"""`pkn device`: the user's own machines."""

from __future__ import annotations

import click

from pkn_cli import options
from pkn_cli.command import DefaultGroup, command
from pkn_cli.commands.device_remove import remove
from pkn_cli.context import App
from pkn_cli.output.amounts import ago
from pkn_cli.output.foreign import harmless
from pkn_cli.output.invitations import print_invitation
from pkn_cli.output.references import item_ref
from pkn_cli.output.tables import print_table
from pkn_cli.words import with_words
from pkn_cli.work import run_work
from pkn_protocol.control.devices import (
    DEVICES,
    DUPLICATES,
    INVITE_DEVICE,
    RENAME_DEVICE,
    Duplicates,
    DuplicatesRequest,
    InviteDeviceRequest,
    OwnDevice,
    RenameDeviceRequest,
)
from pkn_protocol.control.invitations import Invitation


@click.group("device", cls=DefaultGroup, default="list")
def device() -> None:
    """Use pkn on several machines of your own."""


@command(
    "invite", prints="the invitation, and on a terminal also its QR code.", examples=["pkn device invite"]
)
@click.option(
    "--expires",
    "minutes",
    callback=options.minutes,
    metavar="TIME",
    help="Let it expire after 10min, 12h or 2d (default 1h).",
)
@options.addresses
def invite(app: App, minutes: int | None, addresses: tuple[str, ...]) -> None:
    """Make an invitation for another machine of yours.

    On that machine, type pkn up --join with it while your daemon runs here. It then has your items, private
    ones too, your people, circles, saved questions and settings. Both machines stay in step.

    The invitation works once. The machine that uses it acts as you, so give it to nobody else. If the secret
    of your identity is off this machine, the command asks for your 24 recovery words, or reads them from
    standard input. Undo: pkn invite remove.
    """
    reply = with_words(
        lambda words: app.client.json(INVITE_DEVICE, InviteDeviceRequest(minutes, addresses, words))
    )
    print_invitation(app, app.result(Invitation, reply))


@command("list", prints="a table of your machines: id, name, state and age.", examples=["pkn device list"])
def list_devices(app: App) -> None:
    """List your machines."""
    found = app.answer(DEVICES).devices
    rows = [[one.id[:8], harmless(one.name), _state(one), ago(one.added)] for one in found]
    print_table(["id", "name", "state", "added"], rows, flexible=1, spare=(3,))


def _state(one: OwnDevice) -> str:
    if one.removed is not None:
        return f"removed {ago(one.removed)}"
    if one.this:
        return "this machine"
    if one.connected:
        return "connected"
    return "not met yet" if one.last_seen is None else f"seen {ago(one.last_seen)}"


@command(
    "rename",
    prints="the id and the new name.",
    examples=["pkn device rename this laptop", "pkn device rename 3fa9 office"],
)
@click.argument("ref", metavar="DEVICE")
@click.argument("name")
def rename(app: App, ref: str, name: str) -> None:
    """Rename one of your machines.

    DEVICE is its name, the beginning of its id, or the word this. Only your own machines learn the name.
    """
    one = app.answer(RENAME_DEVICE.of(ref), RenameDeviceRequest(name))
    app.say(f"{one.id[:8]} is now called {harmless(one.name)}")


@command(
    "duplicates",
    prints="a table of the files that are two items, and what becomes of this machine's copy.",
    examples=["pkn device duplicates", "pkn device duplicates --retract"],
)
@click.option("--retract", is_flag=True, help="Retract the spare copies for good.")
def duplicates(app: App, retract: bool) -> None:
    """Find files that two of your machines have both imported.

    Run it on the machine that imported later, after the two have met. With --retract its files continue the
    items of the other machine. A copy with edits, remarks or links to it stays.
    """
    reply = run_work(app, DUPLICATES, DuplicatesRequest(retract), "comparing")
    found, fate = app.result(Duplicates, reply).duplicates, "retracted" if retract else "spare"
    if not found:
        app.note("no file of this machine is two items")
        return
    rows = [
        [item_ref(one.item), harmless(one.path), f"stays: {one.kept}" if one.kept else fate] for one in found
    ]
    print_table(["item", "file", "copy"], rows, flexible=1, spare=(0,))
    if not retract and not all(one.kept for one in found):
        app.note(f"to retract the spare copies: {app.typed('device duplicates --retract')}")


for _subcommand in (invite, list_devices, rename, remove, duplicates):
    device.add_command(_subcommand)
