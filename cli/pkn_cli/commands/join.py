"""The command `pkn join`."""

import os
import sys
from pathlib import Path

import click

from pkn_cli import options
from pkn_cli.client import read
from pkn_cli.command import PknCommand, command
from pkn_cli.confirmation import send_with_confirmation
from pkn_cli.consents import ask_consents, note_consents
from pkn_cli.context import App
from pkn_cli.descriptors import is_descriptor
from pkn_cli.failures import ReportedFailure
from pkn_cli.invitation_file import read_invitation_file
from pkn_cli.mailboxes import ask_for_mailbox_place, offer_mailbox, parse_mailbox_place
from pkn_cli.output.amounts import count, format_age, format_time
from pkn_cli.output.command_hints import shell_command, typed
from pkn_cli.output.joins import describe_join, note_team_searches, ways_to_inviter
from pkn_cli.output.people import known_name, print_person
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import person_argument
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_fields, print_table
from pkn_cli.output.terminal import can_ask, is_piped
from pkn_cli.trust_preview import NOW_PRIVATE, offer_to_make_private
from pkn_protocol.control.circles import Circle
from pkn_protocol.control.codec import Json
from pkn_protocol.control.invitations import (
    ADMIN_DECIDES,
    GIVE_UP_JOIN,
    JOIN,
    JOINS,
    PRIVATE_ON_ANSWER,
    Joining,
    JoinRequest,
    JoinState,
    helper_explanation,
    range_explanation,
)
from pkn_protocol.control.mailboxes import GUEST_WAITS, MailboxPlace
from pkn_protocol.control.people import Person
from pkn_protocol.control.status import SET_SETTING, SettingRequest
from pkn_protocol.invitations.message import INVITATION_FILE_SUFFIX, MAX_FILE_BYTES
from pkn_protocol.invitations.text import is_friend_invitation
from pkn_protocol.text.encodings import decode_text


class _CommandAcceptingPastedMail(PknCommand):
    """Command that accepts a pasted email as an argument, even one that begins with dashes."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        # A forwarded mail begins with dashes, and is no option.
        return super().parse_args(ctx, [f" {word}" if "\n" in word else word for word in args])


@command(
    "join",
    cls=_CommandAcceptingPastedMail,
    prints="what your daemon now knows about the inviter or the team, or why it could not connect.",
    examples=[
        "pkn join PKN20PT0F2SEYZ6SEKGHKP3CBJYVMT7BR51V9B42ZQ8BRN9XAMFKEGQ7AR1QA0M0160N00GAWY9",
        'pkn join "Join aero.pkninvite"',
        "pkn join",
    ],
)
@click.argument("words", metavar="[INVITATION]", nargs=-1)
@options.petname
@click.option(
    "--give-up", "number", type=click.IntRange(1), metavar="N", help="Give up a waiting invitation."
)
@click.option("--mailbox", metavar="PLACE", help="Join through the team's mailbox: see pkn team mailbox.")
@options.yes("Ask nothing: keep your notes shared, and follow a link to other admins.")
def join(
    app: App, words: tuple[str, ...], name: str | None, number: int | None, mailbox: str | None, yes: bool
) -> None:
    """Accept an invitation, or list those that are waiting.

    INVITATION may be the whole message in quotes, its file, or - for standard input.

    Then you and the inviter trust each other: each can read what the other publishes to trusted people,
    earlier items too. You need not compare fingerprints. Undo: pkn untrust.

    A team's invitation makes you a member instead, and changes no trust. Undo: pkn team leave. If it is
    from a person who has continued your team, you are asked first. A former member waits for an admin,
    and so does a guest whose link is used up.

    If the inviter cannot be reached, the command says why. Your daemon goes on trying until the invitation
    expires, also after a restart. With --mailbox, or with a helper that serves you both, you need no
    connection, and waiting for the answer is no failure.
    """
    if mailbox is not None and not words:
        raise click.UsageError("--mailbox needs an invitation")
    if number is not None:
        if words:
            raise click.UsageError("give an invitation or --give-up, not both")
        _give_up(app, number)
    elif words:
        _join(
            app,
            _read_invitation_text(" ".join(words)),
            name,
            None if mailbox is None else parse_mailbox_place(mailbox),
            yes=yes,
        )
    else:
        _list_waiting_invitations(app)


def _read_invitation_text(source: str) -> str:
    if source == "-":
        return decode_text(sys.stdin.buffer.read(MAX_FILE_BYTES))
    # A pasted mail may end in the name of its attachment.
    is_file_name = source.lower().endswith(INVITATION_FILE_SUFFIX) and "\n" not in source
    if is_file_name or is_descriptor(source) or os.path.isfile(source):  # noqa: PTH113 - a long message is no error
        return read_invitation_file(Path(source))
    return source


def _join(app: App, invitation: str, name: str | None, place: MailboxPlace | None, *, yes: bool) -> None:
    makes_private = not yes and is_friend_invitation(invitation) and offer_to_make_private(app, name)

    def send(confirmed: bool) -> Json:
        with StatusLine("connecting to the inviter; Ctrl-C leaves it to your daemon", enabled=not app.json):
            return app.client.json(JOIN, JoinRequest(invitation, name, confirmed, place, makes_private))

    reply = send_with_confirmation(send, yes=yes, question="Come along?")
    join_status = read(Joining, reply)
    is_unanswered = join_status.state is JoinState.TRYING and not join_status.awaits_admin
    if is_unanswered and join_status.through_tor and place is None:
        # Tor may need longer than the daemon holds back one reply.
        reply = send_with_confirmation(send, yes=yes, question="Come along?")
        join_status = read(Joining, reply)
    if makes_private:
        app.note(NOW_PRIVATE if join_status.person else PRIVATE_ON_ANSWER)
    if app.json:
        app.print_json(reply)
    elif join_status.circle is not None:
        _print_team_welcome(app, join_status.circle, may_ask=not yes)
        if join_status.circle.mailbox and place is None:
            offer_mailbox(app, join_status.circle.name, join_status.circle.mailbox, may_ask=not yes)
        note_team_searches(app, join_status.circle, may_ask=not yes)
    elif join_status.awaits_admin:
        app.say(ADMIN_DECIDES)
        app.note(f"your daemon finishes by itself; if an admin asks for your six words: {typed('id')}")
    elif join_status.knocking:
        app.say(GUEST_WAITS)
        app.note(f"your request waits in the mailbox; {typed('join')} shows it")
    elif join_status.left_with:
        app.say_wrapped(sanitized(helper_explanation(join_status)))
        app.note(f"your daemon finishes by itself, and trusts nobody until then; {typed('join')} shows it")
    elif join_status.person is not None:
        _print_new_friend(app, join_status.person, may_ask=not yes)
    else:
        _print_problems(join_status)
        _note_range(app, join_status)
        if join_status.mailbox:
            app.note(
                f"this team has a mailbox, which needs no connection: {typed('join CODE --mailbox PLACE')}"
            )
            if not yes and (place := ask_for_mailbox_place(app)):
                _join(app, invitation, name, place, yes=yes)
                return
    is_waiting = join_status.awaits_admin or join_status.knocking or bool(join_status.left_with)
    if join_status.state is not JoinState.JOINED and not is_waiting:
        raise ReportedFailure(
            "not connected yet",
            f"your daemon goes on trying until {format_time(join_status.expires)}; {typed('join')} "
            "shows the state"
            "; if the inviter has left, ask for a new invitation",
        )


def _print_new_friend(app: App, friend: Person, *, may_ask: bool) -> None:
    if is_piped():
        print_person(friend, show_key=False)
    else:
        words = sanitized(friend.fingerprint)
        app.say_wrapped(f"You and {known_name(friend)} ({words}) trust each other now.")
    app.note(
        "Each of you can read what the other publishes to trusted people. "
        f"To undo it: {typed('untrust {}', person_argument(friend.id, friend.petname))}"
    )
    ask_consents(app, may_ask=may_ask)
    note_consents(app)


def _print_team_welcome(app: App, circle: Circle, *, may_ask: bool) -> None:
    name = sanitized(circle.name)
    other_members_text = count(len(circle.members) - circle.owner_left, "other person", "other people")
    app.say(f"You are in {name} now, with {other_members_text}")
    if circle.reader:
        app.tell("you are a reader there: you can comment and suggest changes, but not publish or edit")
        return
    option = shell_command("--to {}", circle.name)
    app.tell(f"its people read what you publish with {option}; joining does not make them your friends")
    question = f"Publish to {name} whenever you name no other readers?"
    if may_ask and can_ask() and click.confirm(question, err=True):
        app.client.call(SET_SETTING.of("default_audience"), SettingRequest(circle.name))


def _print_problems(joining: Joining) -> None:
    print_fields(
        [
            (sanitized(problem.address) or "problem", sanitized(problem.problem))
            for problem in joining.problems
        ]
    )


def _note_range(app: App, joining: Joining, prefix: str = "") -> None:
    if explanation := range_explanation(joining):
        app.note(prefix + explanation)
        app.note(ways_to_inviter())
    if joining.needs_tor:
        command_line = typed("config set tor true")
        app.note(f"{prefix}from another network, the inviter is reached through Tor: {command_line}")


def _list_waiting_invitations(app: App) -> None:
    joins = app.call_for_result(JOINS).joins
    if not joins:
        app.note("no invitation is waiting")
        return
    print_table(
        ["number", "name", "expires", "state"],
        [
            [joining.number, joining.petname, format_age(joining.expires), describe_join(joining)]
            for joining in joins
        ],
        flexible=3,
    )
    for joining in joins:
        _note_range(app, joining, f"number {joining.number}: ")
    app.note(f"to give one up: {typed('join --give-up N')}")


def _give_up(app: App, number: int) -> None:
    app.say(f"invitation {app.call_for_result(GIVE_UP_JOIN.of(number)).number} is given up")
