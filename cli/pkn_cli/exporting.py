"""Exports of folders, for `pkn export markdown` and `site`."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import Any

import click

from pkn_cli import options
from pkn_cli.client import read
from pkn_cli.context import App
from pkn_cli.failures import AlreadyTold
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import harmless
from pkn_cli.work import run_work
from pkn_protocol.control.exporting import ExportRequest, ExportSummary
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.work import FileNote, Work

_MOST_SAID = 10


def selection(function: Callable[..., None]) -> Callable[..., None]:
    """Add the options that choose items."""
    everybody = click.option("--all", "everybody", is_flag=True, help="Include items by other people.")
    return everybody(options.plain_filters()(function))


def export_folder(
    app: App,
    route: Work[Any, ExportSummary],
    folder: str,
    *,
    everybody: bool,
    author: str | None,
    tags: tuple[str, ...],
    kind: str | None,
    since: int | None,
    shape: Callable[..., ExportRequest] = ExportRequest,
) -> int:
    """Export to a folder, print the summary, and return the number of items.

    Raises:
        AlreadyTold: some files were not written.
    """
    path = os.path.abspath(folder)  # noqa: PTH100 - links are the daemon's to judge
    request = shape(path, everybody, author, tags, None if kind is None else Kind(kind), since)
    reply = run_work(app, route, request, "exporting")
    summary = read(ExportSummary, reply)
    if app.json:
        app.print_json(reply)
    else:
        removed = f", {summary.removed} removed" if summary.removed else ""
        app.say(
            f"{count(summary.items, 'item')} in {harmless(folder)}: {summary.written} written, "
            f"{summary.unchanged} unchanged{removed}"
        )
    _name(app, summary.last_copies)
    finish_export(app, [*summary.kept, *summary.missing])
    return summary.items


def finish_export(app: App, left_out: Sequence[FileNote]) -> None:
    """Name what is not in an export.

    Raises:
        AlreadyTold: there is something.
    """
    _name(app, left_out)
    if left_out:
        raise AlreadyTold(f"{count(len(left_out), 'item')} could not be exported", "export again after that")


def tell_of_earlier(app: App, path: str | None) -> None:
    if path is not None:
        app.note(f"the earlier file may have what this machine lacks, so it is kept as {path}")


def _name(app: App, files: Sequence[FileNote]) -> None:
    for one in files[:_MOST_SAID]:
        app.note(f"pkn: {one.path}: {one.note}")
    if len(files) > _MOST_SAID:
        app.note(f"pkn: and {len(files) - _MOST_SAID} more like this")
