"""Parameters that name an item or a person. A line number of the last list becomes an id."""

from __future__ import annotations

import click

from pkn_cli.context import App
from pkn_cli.failures import Failure, NotRunning
from pkn_cli.numbers import is_number, numbered_item, numbered_person
from pkn_protocol.control.references import without_address


def item(context: click.Context, _: click.Parameter, typed: str | None) -> str | None:
    """Resolve a reference to an item, as a click callback."""
    app = context.find_object(App)
    if app is None or typed is None or not is_number(typed):
        return typed and without_address(typed)
    return numbered_item(app.home, typed)


def items(
    context: click.Context, parameter: click.Parameter, typed: tuple[str, ...]
) -> tuple[str | None, ...]:
    """Resolve several references to items, as a click callback."""
    return tuple(item(context, parameter, one) for one in typed)


def person(context: click.Context, _: click.Parameter, typed: str | None) -> str | None:
    """Resolve a reference to a person, as a click callback. The petname of a person may be a number too.

    Raises:
        Failure: there is no such line, or it may be either.
    """
    app = context.find_object(App)
    if app is None or typed is None or not is_number(typed):
        return typed
    named = _is_petname(app, typed)
    try:
        listed = numbered_person(app.home, typed)
    except Failure:
        if named:
            return typed
        raise
    if named:
        raise Failure(
            "ambiguous",
            f"'{typed}' is both a name that you gave somebody and a line of the last list",
            "type the beginning of their key",
        )
    return listed


def people(
    context: click.Context, parameter: click.Parameter, typed: tuple[str, ...]
) -> tuple[str | None, ...]:
    """Resolve several references to people, as a click callback."""
    return tuple(person(context, parameter, one) for one in typed)


def _is_petname(app: App, name: str) -> bool:
    from pkn_protocol.control.people import PERSON

    try:
        return app.client.json(PERSON.of(name)).get("petname") == name
    except NotRunning:
        raise
    except Failure:
        return False
