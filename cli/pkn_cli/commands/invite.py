"""`pkn invite`: new, list, show, remove."""

from __future__ import annotations

from pathlib import Path

import click

from pkn_cli import options
from pkn_cli.client import JsonObject, read
from pkn_cli.command import DefaultGroup
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.invitation_file import write_invitation_file
from pkn_cli.leads import note_leads
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import age, ago, moment
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.invitations import print_invitation
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.published import old_versions_note
from pkn_cli.output.references import person_name
from pkn_cli.output.tables import print_table, team_word
from pkn_cli.readable import offer_privacy
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import (
    INVITATIONS,
    INVITE,
    REMOVE_INVITATION,
    Invitation,
    InvitationState,
    InviteRequest,
)
from pkn_protocol.control.status import IDENTITY
from pkn_protocol.invitations.message import write_message

_message = click.option("--message", is_flag=True, help="Print a message to mail, which says what to do.")
_file = click.option(
    "--file",
    type=click.Path(path_type=Path),
    metavar="PATH",
    help="Save it in this folder or under this name, as a file that opens by double-click.",
)


@click.group("invite", cls=DefaultGroup, default="new")
def invite() -> None:
    """Invite a person, so that you both trust each other.

    pkn invite is short for pkn invite new.
    """


@invite.command(
    "new",
    prints="the invitation, and on a terminal also its QR code.",
    examples=[
        "pkn invite new",
        "pkn invite new --name Bruno --expires 12h",
        "pkn invite new --team aero",
        "pkn invite new --team aero --reader",
        "pkn invite new --team aero --message --file .",
    ],
)
@click.option(
    "--expires",
    "minutes",
    callback=options.minutes,
    metavar="TIME",
    help="Let it expire after 30min, 12h, 7d or 2w (default 7d).",
)
@options.petname
@options.addresses
@options.team("Make a link with which many people join your team.")
@click.option("--reader", is_flag=True, help="With --team: the people join as readers, who cannot edit.")
@_message
@_file
def new(
    app: App,
    minutes: int | None,
    name: str | None,
    addresses: tuple[str, ...],
    circle: str | None,
    reader: bool,
    message: bool,
    file: Path | None,
) -> None:
    """Make an invitation for one person, or a link for a team.

    Send it to them, or let them scan the code. They type pkn join with it. Then you both trust each other:
    each can read what the other publishes to trusted people, earlier items too. A terminal first shows yours,
    and offers to make them private.

    An invitation works once, and for the first person who has it. So send it on a way that you trust.

    A link works for all who have it, until it expires, or a member leaves or is removed. They read and write
    in the team, earlier items too. With --reader they only read, comment and suggest. It makes nobody trust
    anybody. A former member needs an admin to add them.

    It has the addresses of this machine, and of up to two friends who can pass the guest on from the
    internet. Undo: pkn invite remove.
    """
    if circle is None:
        offer_privacy(app)
    note_leads(app)
    request = InviteRequest(minutes, name, addresses, circle, reader)
    with StatusLine("asking your router for a port", enabled=not app.json):
        reply = app.client.json(INVITE, request)
    _hand_out(app, reply, message=message, file=file)
    app.note(old_versions_note())


def _hand_out(app: App, reply: JsonObject, *, message: bool, file: Path | None) -> None:
    if not (message or file):
        print_invitation(app, app.result(Invitation, reply))
        return
    made = read(Invitation, reply)
    if made.state is not InvitationState.OPEN or made.kind == "device":
        why = "is for a machine of your own" if made.kind == "device" else "no longer works"
        raise Failure(
            ErrorCode.CONFLICT, f"invitation {made.number} {why}", f"to make one: {typed('invite')}"
        )
    written = write_message(made, inviter=app.client.call(IDENTITY).name, until=moment(made.expires))
    try:
        saved = None if file is None else str(write_invitation_file(file, written))
    except OSError as error:
        hint = f"to save the invitation elsewhere: {typed('invite show {} --file PATH', made.number)}"
        raise Failure("system", f"{file} cannot be written: {error.strerror}", hint) from None
    app.result(Invitation, {**reply, "message": written.text, "file": saved})
    print_invitation(app, made, message=written.text if message else None)
    if saved:
        app.note(f"saved as {sanitized(saved)}, which opens by double-click")


@invite.command(
    "list",
    prints="a table of your invitations: number, name, state, time left and age.",
    examples=["pkn invite list"],
)
def list_invitations(app: App) -> None:
    """List your invitations.

    Used and expired ones are listed for a month.
    """
    found = app.answer(INVITATIONS).invitations
    if not found:
        app.note(f"there are no invitations; to make one: {typed('invite')}")
        return
    rows = [[one.number, _name(one), _state(one), ago(one.made)] for one in found]
    print_table(["number", "name", "state", "made"], rows, flexible=1, spare=(3,))


def _name(one: Invitation) -> str:
    if one.circle is not None:
        return f"{'readers of ' if one.reader else ''}the {team_word()} {sanitized(one.circle)}"
    return "a device of yours" if one.kind == "device" else person_name(one.petname, one.name)


def _state(one: Invitation) -> str:
    if one.suspended:
        return "ended by a removal, departure or restore"
    match one.state:
        case InvitationState.USED:
            return f"used {ago(one.used or one.made)}"
        case InvitationState.EXPIRED:
            return f"expired {ago(one.expires)}"
        case _:
            return f"open, expires {age(one.expires)}"


@invite.command(
    "show",
    prints="the invitation, and on a terminal also its QR code.",
    examples=["pkn invite show 3"],
)
@click.argument("number", type=click.IntRange(1))
@_message
@_file
def show(app: App, number: int, message: bool, file: Path | None) -> None:
    """Show an invitation again."""
    reply = app.client.json(INVITATIONS)
    for document in reply.get("invitations") or ():
        one = read(Invitation, document)
        if one.number == number:
            _hand_out(app, document, message=message, file=file)
            return
    raise Failure(
        ErrorCode.NO_SUCH_INVITATION,
        f"there is no invitation {number}",
        f"{typed('invite list')} shows your invitations",
    )


@invite.command(
    "remove",
    prints="the number of the removed invitation.",
    examples=["pkn invite remove 3"],
)
@click.argument("number", type=click.IntRange(1))
def remove(app: App, number: int) -> None:
    """Remove an invitation, so that nobody can use it any more."""
    gone = app.answer(REMOVE_INVITATION.of(number))
    app.say(f"invitation {gone.number} is removed")
    if gone.circle is not None:
        app.note(f"people who joined by it stay in {sanitized(gone.circle)}")
    if gone.state is InvitationState.USED and gone.person:
        name = sanitized(gone.petname or gone.name or "")
        app.note(f"you still trust {name or 'the person who used it'}; {typed('untrust')} changes that")
