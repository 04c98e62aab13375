"""The command `pkn invite` and its subcommands: new, list, show, remove."""

from pathlib import Path

import click

from pkn_cli import options
from pkn_cli.client import JsonObject, read
from pkn_cli.command import DefaultGroup
from pkn_cli.consents import ask_consents, note_consents
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.guesses import find_misspelt, look_up
from pkn_cli.invitation_file import write_invitation_file
from pkn_cli.output.amounts import ago, format_age, format_time
from pkn_cli.output.command_hints import typed
from pkn_cli.output.invitations import print_invitation
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.published import old_versions_note
from pkn_cli.output.rare_hints import claim_notice
from pkn_cli.output.references import person_argument, person_name
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_table
from pkn_cli.trust_preview import NOW_PRIVATE, offer_to_make_private
from pkn_cli.work import run_with_progress
from pkn_protocol.control.circles import CIRCLES
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import (
    CHECK_INVITE,
    INVITATIONS,
    INVITE,
    REMOVE_INVITATION,
    Invitation,
    InvitationState,
    InviteRequest,
    describe_uses,
    host_explanation,
)
from pkn_protocol.control.people import PERSON, Trust
from pkn_protocol.control.readers import MAKE_PRIVATE
from pkn_protocol.control.status import IDENTITY
from pkn_protocol.invitations.message import write_message

_message_option = click.option(
    "--message", is_flag=True, help="Print a message to mail, which says what to do."
)
_file_option = click.option(
    "--file",
    type=click.Path(path_type=Path),
    metavar="PATH",
    help="Save it in this folder or under this name, as a file that opens by double-click.",
)


class _InviteGroup(DefaultGroup):
    """Command group of `pkn invite`. A first word that can only be a person's name is taken as one."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        word = "".join(args[:1])
        is_verb = word.lower() in self.commands or look_up("invite", word) or look_up("pkn", word)
        if ctx.resilient_parsing or is_verb or not word[:1].isalpha():
            return super().parse_args(ctx, args)
        if word.upper().startswith("PKN"):
            raise click.UsageError(
                f"that looks like an invitation; to accept it: {typed('join {}', word)}", ctx
            )
        by_name = f"to invite a person of this name: {typed('invite --name {}', word)}"
        if verb := find_misspelt(word, [*self.commands, "create", "delete", "revoke", "help"]):
            meant = f"invite {verb}" if verb in self.commands else look_up("invite", verb)
            raise click.UsageError(f"did you mean {typed(meant)}? Or, {by_name}", ctx)
        if word.casefold() in {team.name.casefold() for team in ctx.obj.client.call(CIRCLES).circles}:
            link = typed("invite --team {}", word)
            raise click.UsageError(f"{word!r} is a team; to make a link into it: {link}; {by_name}", ctx)
        return super().parse_args(ctx, [self.default, "--name", *args])


@click.group("invite", cls=_InviteGroup, default="new")
def invite() -> None:
    """Invite a person, so that you both trust each other.

    pkn invite is short for pkn invite new, and pkn invite Ben for pkn invite new --name Ben.
    """


@invite.command(
    "new",
    prints="the invitation, and on a terminal also its QR code.",
    examples=[
        "pkn invite new",
        "pkn invite new --name Bruno --expires 12h",
        "pkn invite new --team aero",
        "pkn invite new --team aero --uses 15",
        "pkn invite new --team aero --reader",
        "pkn invite new --team aero --message --file .",
    ],
)
@click.option(
    "--expires",
    "minutes",
    callback=options.parse_minutes,
    metavar="TIME",
    help="Let it expire after 30min, 12h, 7d or 2w (default 7d).",
)
@options.petname
@options.addresses
@options.team("Make a link with which a person joins your team.")
@click.option("--uses", type=int, default=1, metavar="N", help="With --team: admit N people (default 1).")
@click.option("--reader", is_flag=True, help="With --team: the people join as readers, who cannot edit.")
@_message_option
@_file_option
def new(
    app: App,
    minutes: int | None,
    name: str | None,
    addresses: tuple[str, ...],
    circle: str | None,
    uses: int,
    reader: bool,
    message: bool,
    file: Path | None,
) -> None:
    """Make an invitation for one person, or a link for a team.

    Send it to them, or let them scan the code. They type pkn join with it. Then you both trust each other:
    each can read what the other publishes to trusted people, earlier items too. A terminal first counts
    yours, and offers to make them private if you say no.

    An invitation works once, and for the first person who has it. So send it on a way that you trust.

    A link admits one person, or as many as --uses says. Further guests wait for pkn team admit. It ends when
    it expires, or a member leaves or is removed. Guests read and write in the team, earlier items too. With
    --reader they only read, comment and suggest. It makes nobody trust anybody. A former member needs an
    admin to add them.

    It has the addresses of this computer, and of up to two friends who can pass the guest on from the
    internet. If a computer of yours is a connected helper, that server admits the guest instead. Undo: pkn
    invite remove.
    """
    makes_private = circle is None and offer_to_make_private(app, name)
    ask_consents(app)
    request = InviteRequest(minutes, name, addresses, circle, reader, uses)
    if makes_private:
        # A refused invitation must change nothing, and none may exist before the notes are private.
        app.client.call(CHECK_INVITE, request)
        run_with_progress(app, MAKE_PRIVATE, None, "making them private")
        app.note(NOW_PRIVATE)
    with StatusLine("asking your router for a port", enabled=not app.json):
        reply = app.client.json(INVITE, request)
    _output_invitation(app, reply, message=message, file=file)
    if circle is not None and claim_notice(app.home, "old-versions-team"):
        app.note(old_versions_note())
    note_consents(app)


def _output_invitation(app: App, reply: JsonObject, *, message: bool, file: Path | None) -> None:
    if not (message or file):
        print_invitation(app, app.read_result(Invitation, reply))
        return
    invitation = read(Invitation, reply)
    if invitation.state is not InvitationState.OPEN or invitation.kind == "device":
        reason = "is for a computer of your own" if invitation.kind == "device" else "no longer works"
        raise Failure(
            ErrorCode.CONFLICT, f"invitation {invitation.number} {reason}", f"to make one: {typed('invite')}"
        )
    invitation_message = write_message(
        invitation, inviter=app.client.call(IDENTITY).name, until=format_time(invitation.expires)
    )
    try:
        saved_path = None if file is None else str(write_invitation_file(file, invitation_message))
    except OSError as error:
        hint = f"to save the invitation elsewhere: {typed('invite show {} --file PATH', invitation.number)}"
        raise Failure("system", f"{file} cannot be written: {error.strerror}", hint) from None
    app.read_result(Invitation, {**reply, "message": invitation_message.text, "file": saved_path})
    print_invitation(app, invitation, message=invitation_message.text if message else None)
    if saved_path:
        app.note(f"saved as {sanitized(saved_path)}, which opens by double-click")


@invite.command(
    "list",
    prints="a table of your invitations: number, name, state, time left and age.",
    examples=["pkn invite list"],
)
def list_invitations(app: App) -> None:
    """List your invitations.

    Used and expired ones are listed for a month.
    """
    invitations = app.call_for_result(INVITATIONS).invitations
    if not invitations:
        app.note(f"there are no invitations; to make one: {typed('invite')}")
        return
    rows = [
        [invitation.number, _describe_invitee(invitation), _describe_state(invitation), ago(invitation.made)]
        for invitation in invitations
    ]
    print_table(["number", "name", "state", "made"], rows, flexible=1, droppable=(3,))


def _describe_invitee(invitation: Invitation) -> str:
    if invitation.circle is not None:
        return f"{'readers of ' if invitation.reader else ''}the team {sanitized(invitation.circle)}"
    return (
        "a device of yours"
        if invitation.kind == "device"
        else person_name(invitation.petname, invitation.name)
    )


def _describe_state(invitation: Invitation) -> str:
    if invitation.suspended:
        return "ended by a removal, departure or restore"
    match invitation.state:
        case InvitationState.USED:
            return f"used {ago(invitation.used or invitation.made)}"
        case InvitationState.EXPIRED:
            return f"expired {ago(invitation.expires)}"
        case _ if invitation.circle is not None:
            return f"{describe_uses(invitation)}, expires {format_age(invitation.expires)}"
        case _:
            return f"open, expires {format_age(invitation.expires)}"


@invite.command(
    "show",
    prints="the invitation, and on a terminal also its QR code.",
    examples=["pkn invite show 3"],
)
@click.argument("number", type=click.IntRange(1))
@_message_option
@_file_option
def show(app: App, number: int, message: bool, file: Path | None) -> None:
    """Show an invitation again."""
    reply = app.client.json(INVITATIONS)
    for document in reply.get("invitations") or ():
        invitation = read(Invitation, document)
        if invitation.number == number:
            _output_invitation(app, document, message=message, file=file)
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
    removed_invitation = app.call_for_result(REMOVE_INVITATION.of(number))
    app.say(f"invitation {removed_invitation.number} is removed")
    if removed_invitation.is_removal_pending:
        app.warn(host_explanation(removed_invitation) or "")
    if removed_invitation.circle is not None:
        app.note(f"people who joined by it stay in {sanitized(removed_invitation.circle)}")
    if removed_invitation.state is InvitationState.USED and removed_invitation.person:
        guest = app.client.call(PERSON.of(removed_invitation.person))
        name = person_name(guest.petname, guest.name or removed_invitation.name) or "somebody"
        app.warn(f"{name} has already used it")
        if removed_invitation.kind == "person" and guest.trust is Trust.TRUSTED:
            untrust = typed("untrust {}", person_argument(guest.id, guest.petname))
            app.note(f"you still trust {name}; to stop that: {untrust}")
