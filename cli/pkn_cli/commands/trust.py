"""`pkn trust`."""

from __future__ import annotations

from contextlib import suppress

import click

from pkn_cli import options
from pkn_cli.asking import confirm
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.leads import note_leads
from pkn_cli.output.advised import typed
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.people import print_person
from pkn_cli.output.published import old_versions_note
from pkn_cli.output.references import claimed_name, key_ref
from pkn_cli.output.terminal import can_ask
from pkn_cli.readable import say_readable
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import PERSON, READABLE, TRUST, Person, Trust, TrustRequest


@command(
    "trust",
    prints="what your daemon now knows about the person.",
    examples=["pkn trust Ada", "pkn trust hgYkdMnrPq ada --yes"],
)
@click.argument("person")
@click.argument("petname", required=False)
@options.yes("Do not ask to compare the fingerprint.")
def trust(app: App, person: str, petname: str | None, yes: bool) -> None:
    """Trust a person, and choose a name for them.

    They can then read everything that you publish to trusted people, earlier items too. Your daemon stores
    their items and ranks them first. Trusting a blocked person unblocks them.

    On a terminal you see the six words of their fingerprint. Compare them with the words that pkn id shows on
    their machine. PERSON may then also be the name that they gave themselves, if only one person uses it.
    Without a terminal, and with --yes, give the beginning of their key: the column person or device
    of pkn peers.

    PETNAME is your name for them (default: the name that they gave themselves). Undo: pkn untrust.
    """
    asking = not yes and can_ask()
    found = _found(app, person, by_claim=asking)
    if asking and found.trust is not Trust.TRUSTED:
        _ask(app, found)
    before = None if petname is None else _called(app, petname)
    note_leads(app, may_ask=not yes)
    # The full id: the user confirmed this person, and no other.
    now = app.answer(TRUST.of(found.id), TrustRequest(petname))
    print_person(now, key=False)
    if found.trust is Trust.BLOCKED:
        app.note("they were blocked, and no longer are")
    if found.trust is not Trust.TRUSTED and not asking:
        app.note("they can read everything that you publish to trusted people, earlier items included")
        app.note(old_versions_note())
    if found.trust is not Trust.TRUSTED and not now.granted:
        app.note("you get what they publish to trusted people once they trust you too")
    if found.trust is not Trust.TRUSTED and not now.vouched:
        app.note(
            "if you vouch for them, your other friends keep their public notes and get their public "
            f"questions; everybody can see a vouch: {typed('vouch {}', key_ref(now.id))}"
        )
    if before is not None and before.id != now.id and now.petname == before.petname:
        app.note(f"{key_ref(before.id)} no longer has that name; you do not trust that person")
    if not now.petname:
        app.note(f"to give them a name: {typed('trust {} NAME', key_ref(now.id))}")
    elif petname is None and found.petname is None:
        app.note(f"to change the name: {typed('trust {} NAME', key_ref(now.id))}")


def _found(app: App, person: str, *, by_claim: bool) -> Person:
    """Find the person. `by_claim` also takes a name that only one person claims, since the user sees the
    fingerprint.
    """
    try:
        return app.client.call(PERSON.of(person))
    except Failure as failure:
        if not by_claim or failure.code != ErrorCode.NO_SUCH_PERSON or len(failure.candidates) != 1:
            raise
        return app.client.call(PERSON.of(failure.candidates[0].ref))


def _ask(app: App, found: Person) -> None:
    """Show what the user needs to decide, also with --json, and ask."""
    click.echo(f"They say:     {claimed_name(found.name or '')}", err=True)
    click.echo(f"Fingerprint:  {sanitized(found.fingerprint)}", err=True)
    if found.trust is Trust.BLOCKED:
        click.echo("This person is blocked; trust unblocks them.", err=True)
    # An older daemon has no such route.
    with suppress(Failure):
        say_readable(app.client.call(READABLE))
    click.echo(f"The {old_versions_note()}", err=True)
    confirm("Are these the six words that they read to you?", otherwise="nothing was changed")


def _called(app: App, petname: str) -> Person | None:
    """Return the person who has this petname."""
    try:
        person = app.client.call(PERSON.of(petname))
    except Failure:
        return None
    return person if person.petname == " ".join(petname.split()) else None
