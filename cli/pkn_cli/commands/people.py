"""`pkn people`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.output.advised import typed
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.people import print_person, seen, standing
from pkn_cli.output.references import person_name, person_ref
from pkn_cli.output.tables import print_table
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

    A name that people gave themselves is marked as claimed.
    """
    if person is not None:
        print_person(app.answer(PERSON.of(person)))
    else:
        _print_all(app, app.answer(PEOPLE))


def _print_all(app: App, known: People) -> None:
    if not known.people:
        app.note(f"no people yet; {typed('peers')} shows who is near")
        return
    print_table(
        ["person", "name", "trust", "items", "devices", "seen", "vouched"],
        [
            [
                person_ref(one.id, one.petname),
                _called(one),
                "self" if one.trust is Trust.SELF else _standing(one),
                one.items,
                one.devices,
                seen(one).removeprefix("seen "),
                "by you" if one.vouched else "",
            ]
            for one in known.people
        ],
        flexible=1,
        soft=(0, 2),
        spare=(6, 4, 3),
    )


def _called(person: Person) -> str:
    if person.trust is not Trust.SELF:
        return person_name(person.petname, person.name)
    return f"{sanitized(person.name or '')} (you)".strip()


def _standing(one: Person) -> str:
    return standing(one) + (", summaries false" if one.doubted else "")
