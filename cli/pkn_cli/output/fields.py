"""Output for other programs: one line for each result, with tab-separated fields that the user chooses."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import wraps
from pathlib import PurePath
from typing import Any

import click

from pkn_cli import options
from pkn_cli.context import App
from pkn_cli.output.amounts import format_date, format_time
from pkn_cli.output.items import age_of, title_of, writers_of
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import accent
from pkn_protocol.control.summaries import ItemSummary

_Command = Callable[..., None]
type Fields[Result] = Mapping[str, Callable[[Result], object]]
"""The fields that a command offers, by their names."""
type Chosen[Result] = Sequence[Callable[[Result], object]]

ITEM_FIELDS: Fields[ItemSummary] = {
    "title": lambda item: title_of(item.title),
    "author": writers_of,
    "kind": lambda item: item.kind,
    "date": lambda item: format_time(item.time) if item.dated is None else format_date(item.dated),
    "age": age_of,
    "size": lambda item: item.size,
    "to": lambda item: item.audience,
    "tags": lambda item: ",".join(item.tags),
    "excerpt": lambda item: item.excerpt,
    "id": lambda item: item.item,
    "path": lambda item: PurePath(item.source_file) if item.source_file else "",
}


def field_options(offered: Fields[Any], default: str) -> Callable[[_Command], _Command]:
    """Add --fields and --oneline, as the one parameter `fields`. Without them it is empty."""

    def decorate(function: _Command) -> _Command:
        @wraps(function)
        def call_with_fields(app: App, *, fields: str | None, oneline: bool, **parameters: Any) -> None:
            names = [name.strip() for name in (fields or default * oneline).split(",") if name.strip()]
            if unknown := [name for name in names if name not in offered]:
                raise click.UsageError(
                    f"there is no field {unknown[0]!r}; the fields are {', '.join(offered)}"
                )
            if names and app.json:
                raise click.UsageError("--json goes with neither --fields nor --oneline")
            function(app, fields=[offered[name] for name in names], **parameters)

        help_text = f"Print one line each: a reference and these fields, between tabs: {', '.join(offered)}."
        return options.combined(
            click.option("--fields", metavar="A,B", help=help_text),
            click.option("--oneline", is_flag=True, help=f"The same as --fields {default}."),
        )(call_with_fields)

    return decorate


def print_field_lines[Result](
    results: Iterable[Result], reference: Callable[[Result], str], fields: Chosen[Result]
) -> None:
    for result in results:
        values = (sanitized(_in_one_cell(field(result))) for field in fields)
        click.echo("\t".join((accent(reference(result)), *values)))


def _in_one_cell(value: object) -> str:
    """No value may bring a tab or a line of its own. A path keeps its spaces, so that it still opens."""
    if isinstance(value, PurePath):
        return " ".join(str(value).replace("\t", " ").splitlines())
    return " ".join(str(value).split())
