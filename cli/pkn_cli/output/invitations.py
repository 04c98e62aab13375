"""An invitation on a terminal: its QR code, its text, and what to do with it."""

from __future__ import annotations

import sys

from pkn_cli.context import App
from pkn_cli.output.advised import shell_command, typed
from pkn_cli.output.amounts import ago, moment
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.qr import qr_code
from pkn_cli.output.terminal import is_terminal
from pkn_protocol.control.invitations import Invitation, InvitationState

_OTHER_LINES = 5
"""The text of the invitation, the notes and the prompt."""


def _command_that_makes(invitation: Invitation) -> str:
    if invitation.circle is None:
        return typed("device invite" if invitation.kind == "device" else "invite")
    return typed("invite --team {} --reader" if invitation.reader else "invite --team {}", invitation.circle)


def print_invitation(app: App, one: Invitation, *, message: str | None = None) -> None:
    """Print an invitation, or a message with it. Its QR code appears on a terminal that has room for it."""
    if one.state is not InvitationState.OPEN:
        app.say(sanitized(one.invitation))
        was = "expired" if one.state is InvitationState.EXPIRED else "was used"
        event = (
            "was ended by a removal, departure or restore"
            if one.suspended
            else f"{was} {ago(one.used or one.expires)}"
        )
        app.note(f"it {event}; to make another one: {_command_that_makes(one)}")
        return
    code = [] if message else qr_code(one.invitation, beside=_OTHER_LINES)
    for line in code:
        app.say(line)
    app.say(sanitized(message or one.invitation, lines=True).rstrip())
    if one.kind == "device":
        joining = shell_command("pkn up --join TEXT")
        app.note(f"on your new machine type: {joining}; it works once, until {moment(one.expires)}")
        app.note("give it to nobody else: the machine that uses it reads all your items and acts as you")
    elif one.circle is not None:
        joining = shell_command("pkn join LINK --mailbox PLACE" if one.mailbox else "pkn join LINK")
        app.note(f"each person types: {joining}; it works many times, until {moment(one.expires)}")
        if one.reader:
            app.note("they join as readers, who comment and suggest but cannot edit")
        ending = typed("invite remove {}", one.number)
        app.note(f"anybody who has it can read all of {sanitized(one.circle)}; to end it: {ending}")
    else:
        joining = shell_command("pkn join TEXT")
        app.note(f"send it to one person, who types: {joining}; it works once, until {moment(one.expires)}")
    if one.open_port:
        app.note(one.open_port)
    if one.local and not one.mailbox:
        app.note("only people on this machine can use it: your daemon listens on no other address")
    if not (code or message) and is_terminal(sys.stdout):
        app.note(
            f"the window is too small for the QR code; enlarge it: {typed('invite show {}', one.number)}"
        )
