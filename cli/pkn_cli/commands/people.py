"""`pkn people`."""

import click

from pkn_cli.client import JsonObject
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.command_hints import typed
from pkn_cli.output.people import describe_last_seen, known_name, print_person, relationship_label
from pkn_cli.output.references import person_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_table
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import PEOPLE, PERSON, People, Person, Trust


@command(
    "people",
    prints="a table of people: reference, name, trust, items, devices, last seen, and whether you vouch "
    "for them. With PERSON, all details of one person.",
    examples=["pkn people", "pkn people ada"],
)
@click.argument("person", required=False)
def people(app: App, person: str | None) -> None:
    """List the people that your daemon knows.

    A name that people gave themselves is marked as unverified.
    """
    if person is not None:
        print_person(app.read_result(Person, _look_up(app, person)))
    else:
        _print_people(app, app.call_for_result(PEOPLE))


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


def _print_people(app: App, listing: People) -> None:
    if not listing.people:
        app.note(f"no people yet; {typed('peers')} shows who is near")
        return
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
        shrinkable=(0, 2),
        droppable=(6, 4, 3),
    )


def _display_name(person: Person) -> str:
    if person.trust is not Trust.SELF:
        return known_name(person)
    return f"{sanitized(person.name or '')} (you)".strip()


def _describe_trust(person: Person) -> str:
    return relationship_label(person) + (", summaries false" if person.doubted else "")
