"""`pkn people`."""

import click

from pkn_cli.client import JsonObject
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.people import (
    PersonRow,
    describe_last_seen,
    describe_relation,
    known_name,
    print_people,
    print_person,
    relationship_label,
)
from pkn_cli.output.references import key_ref, person_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import is_piped
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import PEOPLE, PERSON, People, Person, Trust


@command(
    "people",
    prints="a table of people, as pkn peers does. A pipe gets reference, name, trust, items, devices, last "
    "seen, and whether you vouch for them. With PERSON, all details of one person.",
    examples=["pkn people", "pkn people ada"],
)
@click.argument("person", required=False)
def people(app: App, person: str | None) -> None:
    """List the people that your daemon knows.

    A name that people gave themselves is marked as unverified.
    """
    if person is not None:
        print_person(app.read_result(Person, _look_up(app, person)))
    elif is_piped():
        _print_piped_table(app.call_for_result(PEOPLE))
    else:
        print_people([_describe_person(person) for person in app.call_for_result(PEOPLE).people])


def _look_up(app: App, reference: str) -> JsonObject:
    """Look up a person. A friend's new name will do here, since showing them gives nobody a right."""
    try:
        return app.client.json(PERSON.of(reference))
    except Failure as failure:
        if failure.code != ErrorCode.NO_SUCH_PERSON or len(failure.candidates) != 1:
            raise
        claimant = app.client.json(PERSON.of(failure.candidates[0].ref))
        if claimant["trust"] != Trust.TRUSTED:
            raise
        return claimant


def _describe_person(person: Person) -> PersonRow:
    items = f"{person.items:,}" if person.items else ""
    if person.trust is Trust.SELF:
        return PersonRow(person.name or "no name", "you", "", items)
    return PersonRow(
        known_name(person) or "no name",
        describe_relation(person) + ", vouched for" * person.vouched + ", summaries false" * person.doubted,
        describe_last_seen(person),
        items,
        id="" if person.petname else key_ref(person.id),
    )


def _print_piped_table(listing: People) -> None:
    print_table(
        ["person", "name", "trust", "items", "devices", "seen", "vouched"],
        [
            [
                person_ref(person.id, person.petname),
                _display_name(person),
                "self" if person.trust is Trust.SELF else _describe_trust(person),
                person.items,
                person.devices,
                describe_last_seen(person, verb=""),
                "by you" if person.vouched else "",
            ]
            for person in listing.people
        ],
        flexible=1,
    )


def _display_name(person: Person) -> str:
    if person.trust is not Trust.SELF:
        return known_name(person)
    return f"{sanitized(person.name or '')} (you)".strip()


def _describe_trust(person: Person) -> str:
    return relationship_label(person) + (", summaries false" if person.doubted else "")
