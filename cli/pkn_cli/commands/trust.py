"""`pkn trust`."""

from __future__ import annotations

from contextlib import suppress

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.confirmation import confirm
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.leads import show_leads_notice
from pkn_cli.output.command_hints import typed
from pkn_cli.output.people import print_person
from pkn_cli.output.published import old_versions_note
from pkn_cli.output.references import claimed_name, key_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_cli.trust_preview import print_readable_items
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
    their computer. PERSON may then also be the name that they gave themselves, if only one person uses it.
    Without a terminal, and with --yes, give the beginning of their key: the column id of pkn peers
    (person or device in a pipe).

    PETNAME is your name for them (default: the name that they gave themselves). Undo: pkn untrust.
    """
    should_ask = not yes and can_ask()
    person_to_trust = _find_person(app, person, accept_claimed_name=should_ask)
    if should_ask and person_to_trust.trust is not Trust.TRUSTED:
        _confirm_fingerprint(app, person_to_trust)
    petname_holder = None if petname is None else _find_by_petname(app, petname)
    show_leads_notice(app, may_ask=not yes)
    # The full id: the user confirmed this person, and no other.
    trusted_person = app.call_for_result(TRUST.of(person_to_trust.id), TrustRequest(petname))
    print_person(trusted_person, show_key=False)
    if person_to_trust.trust is Trust.BLOCKED:
        app.note("they were blocked, and no longer are")
    if person_to_trust.trust is not Trust.TRUSTED and not should_ask:
        app.note("they can read everything that you publish to trusted people, earlier items included")
        app.note(old_versions_note())
    if person_to_trust.trust is not Trust.TRUSTED and not trusted_person.granted:
        app.note("you get what they publish to trusted people once they trust you too")
    if person_to_trust.trust is not Trust.TRUSTED and not trusted_person.vouched:
        app.note(
            "if you vouch for them, your other friends keep their public notes and get their public "
            f"questions; everybody can see a vouch: {typed('vouch {}', key_ref(trusted_person.id))}"
        )
    if (
        petname_holder is not None
        and petname_holder.id != trusted_person.id
        and trusted_person.petname == petname_holder.petname
    ):
        app.note(f"{key_ref(petname_holder.id)} no longer has that name; you do not trust that person")
    if not trusted_person.petname:
        app.note(f"to give them a name: {typed('trust {} NAME', key_ref(trusted_person.id))}")
    elif petname is None and person_to_trust.petname is None:
        app.note(f"to change the name: {typed('trust {} NAME', key_ref(trusted_person.id))}")


def _find_person(app: App, reference: str, *, accept_claimed_name: bool) -> Person:
    """Look up a person.

    With `accept_claimed_name`, the reference may be a name that exactly one person has given themselves.
    Anybody can claim any name, so this is safe only because the user then sees the person's fingerprint.
    """
    try:
        return app.client.call(PERSON.of(reference))
    except Failure as failure:
        if (
            not accept_claimed_name
            or failure.code != ErrorCode.NO_SUCH_PERSON
            or len(failure.candidates) != 1
        ):
            raise
        return app.client.call(PERSON.of(failure.candidates[0].ref))


def _confirm_fingerprint(app: App, person: Person) -> None:
    """Show a person's claimed name and fingerprint, also with --json, and ask the user to confirm them."""
    click.echo(f"They say:     {claimed_name(person.name or '')}", err=True)
    click.echo(f"Fingerprint:  {sanitized(person.fingerprint)}", err=True)
    if person.trust is Trust.BLOCKED:
        click.echo("This person is blocked; trust unblocks them.", err=True)
    # An older daemon has no such route.
    with suppress(Failure):
        print_readable_items(app.client.call(READABLE))
    click.echo(f"The {old_versions_note()}", err=True)
    confirm("Are these the six words that they read to you?", otherwise="nothing was changed")


def _find_by_petname(app: App, petname: str) -> Person | None:
    """Return the person who has this petname."""
    try:
        person = app.client.call(PERSON.of(petname))
    except Failure:
        return None
    return person if person.petname == " ".join(petname.split()) else None
