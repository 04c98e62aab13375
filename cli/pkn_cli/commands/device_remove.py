"""`pkn device remove`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import click

from pkn_cli import options
from pkn_cli.asking import confirm
from pkn_cli.client import JsonObject, read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Exit, Failure
from pkn_cli.output.amounts import ago, count
from pkn_cli.output.foreign import harmless
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import can_ask
from pkn_cli.words import with_words
from pkn_protocol.control.device_removal import (
    REMOVE_DEVICE,
    RemovedDevice,
    RemoveDeviceRequest,
    SignedRecord,
)


@command(
    "remove",
    prints="how many of its records stay valid, how many are deleted, and who gets the new keys.",
    examples=["pkn device remove laptop --since 2d", "pkn device remove 3fa9 --dry-run"],
)
@click.argument("ref", metavar="DEVICE")
@options.since(
    "When you lost it: a date (2026-03-01), or 12h, 7d, 2w ago. What came from it later is deleted."
)
@click.option("--by-date", is_flag=True, help="Keep what is dated before the loss, also if it arrived later.")
@click.option("--dry-run", is_flag=True, help="Show what would stay and what would be deleted.")
@click.option("--force", is_flag=True, help="Remove it although some of its records may be missing here.")
@options.yes()
def remove(
    app: App, ref: str, since: int | None, by_date: bool, dry_run: bool, force: bool, yes: bool
) -> None:
    """Shut out a machine that was stolen or given away.

    Its records that are here stay valid. Everybody refuses all its other records, and its connections. Your
    circles and those of your friends get new keys. This cannot be undone.

    If the secret of your identity is off the disk, the command asks for your 24 recovery words, or reads them
    from standard input.
    """
    request = RemoveDeviceRequest(since=since, by_date=by_date, force=force)
    if dry_run or not yes:
        reply = _ask(app, ref, replace(request, dry_run=True))
        planned = read(RemovedDevice, reply)
        if not app.json:
            _print_plan(app, planned)
        elif dry_run:
            app.print_json(reply)
        if dry_run:
            return
        _confirm(planned)
        ref, request = planned.id, replace(request, as_of=planned.as_of)
    reply = with_words(lambda words: _ask(app, ref, replace(request, words=words)))
    done = app.result(RemovedDevice, reply)
    app.say(f"{harmless(done.name)} is removed: {_numbers(done)}")
    app.say(f"The people you trust get new keys: {harmless(', '.join(done.trusted)) or 'nobody'}")
    app.note("leave your daemon running until a friend has been connected; friends pass the removal on")
    app.note(f"check who is in your circles: {app.typed('circle list')}")


def _ask(app: App, ref: str, request: RemoveDeviceRequest) -> JsonObject:
    with StatusLine("going through its records", enabled=not app.json):
        return app.client.json(REMOVE_DEVICE.of(ref), request)


def _confirm(planned: RemovedDevice) -> None:
    if not can_ask():
        raise Failure(
            "usage",
            f"removing {planned.name} cannot be undone, and there is no terminal to ask on",
            "confirm with --yes",
            status=Exit.WRONG_USAGE,
        )
    confirm(
        f"Remove {harmless(planned.name)} for good ({_numbers(planned)})?", otherwise="nothing was removed"
    )


def _numbers(removed: RemovedDevice) -> str:
    return f"{count(removed.kept, 'record')} kept, {removed.deleted} deleted"


def _print_plan(app: App, planned: RemovedDevice) -> None:
    _print_records(app, "To stay valid", planned.kept, planned.last_kept)
    _print_records(app, "To be deleted", planned.deleted, planned.last_deleted)
    for warning in planned.warnings:
        app.note(f"pkn: {warning}")


def _print_records(app: App, fate: str, number: int, last: Sequence[SignedRecord]) -> None:
    app.say(f"{fate}: {count(number, 'record')}" + ("; these arrived last" if number > len(last) else ""))
    if last:
        rows = [
            [one.kind, harmless(" ".join(one.title.split())), ago(one.time), ago(one.received)]
            for one in last
        ]
        print_table(["kind", "title", "dated", "arrived"], rows, flexible=1)
