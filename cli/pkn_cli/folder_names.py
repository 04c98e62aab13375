"""The folders of an import: options, lines of the plan, and the question about earlier imports."""

from __future__ import annotations

from collections.abc import Iterator

import click

from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.work import ImportSummary

_NAMED = 4

into_option = click.option(
    "--folder", "into", metavar="PATH", help="Put the files below this folder of the tree (default: the top)."
)
names_option = click.option(
    "--folder-names/--no-folder-names",
    default=None,
    help="Whether readers see the names of subfolders; the choice is remembered.",
)


def ask_about_names(path: str) -> bool:
    click.echo(f"{sanitized(path)} was imported without the names of its subfolders.", err=True)
    return click.confirm("Show these names to its readers, as a tree?", err=True)


def folder_lines(summary: ImportSummary) -> Iterator[str]:
    """Say which names readers get, and which files the circle has already."""
    if summary.folders:
        names = some_names([one[1:] for one in summary.folders])
        yield f"readers will see the names of the folders below the imported one: {names}"
    if doubled := summary.doubled:
        people = some_names(sorted({one.note for one in doubled}))
        yield (
            f"the team already has {count(len(doubled), 'file')} at the same paths, from {people}; "
            + (
                "this import adds a second copy of each, and --folder PATH keeps them apart"
                if summary.dry_run
                else f"each is there twice now; to undo that: {typed('retract --import')}"
            )
        )


def some_names(names: list[str]) -> str:
    return sanitized(summarise_names(names, _NAMED))
