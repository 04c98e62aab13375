"""An invitation on a terminal: its QR code, its text, and what to do with it."""

from pkn_cli.context import App
from pkn_cli.output.amounts import ago, format_time
from pkn_cli.output.command_hints import shell_command, typed
from pkn_cli.output.qr import qr_code
from pkn_cli.output.safe_text import sanitized
from pkn_protocol.control.invitations import (
    Invitation,
    InvitationState,
    describe_uses,
    host_explanation,
    range_warning,
)

_LINES_RESERVED_BESIDE_QR = 5
"""Terminal lines to keep free beside the QR code, for the invitation's text, the notes and the prompt."""


def _invite_command(invitation: Invitation) -> str:
    if invitation.circle is None:
        return typed("device invite" if invitation.kind == "device" else "invite")
    pattern = "invite --team {} --reader" if invitation.reader else "invite --team {}"
    if invitation.uses <= 1:
        return typed(pattern, invitation.circle)
    pattern += " --uses {}"
    return typed(pattern, invitation.circle, invitation.uses)


def ways_to_guest(invitation: Invitation) -> list[str]:
    """List the ways by which the inviter reaches a guest in another network."""
    if invitation.kind == "device":
        return [
            "bring both computers into one network for this step",
            f"for a server, let this computer dial it: {typed('device invite --server HOST')}",
        ]
    between_homes = f"between homes: you both type {typed('config set tor true')}, then invite again"
    if invitation.circle is not None:
        mailbox_command = typed("team mailbox {} FOLDER", invitation.circle)
        return [f"with a shared cloud folder: {mailbox_command}, then make a new link", between_homes]
    team_commands = f"{typed('team new NAME')}; {typed('team mailbox NAME FOLDER')}"
    return [
        f"between firms, share a cloud folder: {team_commands}; {typed('invite --team NAME')}",
        between_homes,
    ]


def print_invitation(app: App, invitation: Invitation, *, message: str | None = None) -> None:
    """Print an invitation, or instead the `message` that contains the invitation.

    Without a message, the invitation's QR code is printed too, if the terminal has room for the code.
    """
    if invitation.state is not InvitationState.OPEN:
        app.say(sanitized(invitation.invitation))
        verb = "expired" if invitation.state is InvitationState.EXPIRED else "was used"
        how_it_ended = (
            "was ended by a removal, departure or restore"
            if invitation.suspended
            else f"{verb} {ago(invitation.used or invitation.expires)}"
        )
        app.note(f"it {how_it_ended}; to make another one: {_invite_command(invitation)}")
        return
    for line in [] if message else qr_code(invitation.invitation, reserved_lines=_LINES_RESERVED_BESIDE_QR):
        app.say(line)
    app.say(sanitized(message or invitation.invitation, lines=True).rstrip())
    if invitation.kind == "device":
        join_command = shell_command("pkn up --join CODE")
        app.note(
            f"on your new computer type: {join_command}; it works once, until "
            f"{format_time(invitation.expires)}"
        )
        app.note("give it to nobody else: the computer that uses it reads all your items and acts as you")
        if invitation.for_server:
            app.note("keep pkn running here: this computer dials the server until it has joined")
    elif invitation.circle is not None:
        join_command = shell_command(
            "pkn join CODE --mailbox PLACE" if invitation.mailbox else "pkn join CODE"
        )
        guests = "one person" if invitation.uses == 1 else "each person"
        app.note(
            f"send this code to {guests}, who types: {join_command}; "
            f"it {describe_uses(invitation)}, until {format_time(invitation.expires)}"
        )
        if invitation.reader:
            app.note("they join as readers, who comment and suggest but cannot edit")
        remove_command = typed("invite remove {}", invitation.number)
        app.note(
            f"whoever it admits can read all of {sanitized(invitation.circle)}; to end it: {remove_command}"
        )
    else:
        join_command = shell_command("pkn join CODE")
        app.note(
            f"send this code to one person, who types: {join_command}; it works once, until "
            f"{format_time(invitation.expires)}"
        )
    if explanation := host_explanation(invitation):
        app.note(explanation)
    if invitation.open_port:
        app.note(invitation.open_port)
    if invitation.local and not invitation.mailbox:
        app.note("only people on this computer can use it: your daemon listens on no other address")
    elif warning := range_warning(invitation):
        app.tell(warning)
        for way in ways_to_guest(invitation):
            app.note(way)
    if invitation.onion:
        app.note("it also works through Tor, if your guest has turned that on")
