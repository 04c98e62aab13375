"""`pkn verify`."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import click

from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.descriptors import is_descriptor, readable_by_daemon
from pkn_cli.failures import AlreadyTold, Failure, NotRunning, as_failures, no_file
from pkn_cli.output.advised import shell_command
from pkn_cli.output.amounts import count, moment
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import item_ref
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import clip
from pkn_cli.work import run_work
from pkn_protocol.control.codec import to_json
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.sign_offs import APPROVED, CHECK_PROVES, CLAIMED_TIMES, READ, CheckedMark, tally
from pkn_protocol.control.work import VERIFY, BadThing, VerifyRequest, VerifySummary
from pkn_protocol.sign_offs.file_kinds import HEADER_BYTES, is_proof_file, is_readers_table

_TITLE_COLUMNS = 30
_NO_ITEM = (ErrorCode.NO_SUCH_ITEM, ErrorCode.BAD_REFERENCE)
_ACTS = {READ: "read it", APPROVED: "approved"}


@command(
    "verify",
    prints="how many records and contents were checked, and a table of problems.",
    examples=["pkn verify", "pkn verify h2kq7xmv3a", "pkn verify signatures.jsonl"],
)
@click.argument("item", metavar="[ITEM|FILE]", required=False)
@click.option("--text", is_flag=True, help="Print the signed content of FILE instead of its signatures.")
def verify(app: App, item: str | None, text: bool) -> None:
    """Check signatures and contents.

    Without ITEM the command checks everything on this machine, including large files outside the home. Exit
    status 1 means that something is damaged or not what it claims to be.

    The earlier content of a large file is gone once the file has changed. The command reports that, but does
    not count it as a problem.

    FILE is from pkn export signatures. Its check needs no daemon, no home and no key, and names the line
    that was changed.
    """
    if item is not None and is_descriptor(item):
        item = readable_by_daemon(item)
    start = None if item is None else _start_of(item)
    is_export = start is not None and is_proof_file(start)
    if item is not None and (is_export or (text and start is None)):
        _verify_file(app, item, text=text)
        return
    if text:
        raise (
            _no_export(item, start) if item and start is not None else click.UsageError("--text needs a FILE")
        )
    try:
        reply = run_work(app, VERIFY, VerifyRequest(item), "verifying")
    except Failure as failure:
        # An item's title may be the name of a file in the folder, so the item comes first.
        if item is None or not (isinstance(failure, NotRunning) or failure.code in _NO_ITEM):
            raise
        if start is not None:
            raise _no_export(item, start, failure) from None
        if not item.endswith(".jsonl"):
            raise
        _verify_file(app, item, text=False)
        return
    summary = read(VerifySummary, reply)
    if app.json:
        app.print_json(reply)
    else:
        gone = f"; {count(summary.gone, 'earlier content')} no longer here" if summary.gone else ""
        app.say(f"{count(summary.records, 'record')} and {count(summary.payloads, 'content')} checked{gone}")
        if summary.bad:
            print_table(
                ["item", "title", "problem"],
                [
                    [item_ref(one.id), clip(title_of(one.title), _TITLE_COLUMNS), _problem(one)]
                    for one in summary.bad
                ],
                flexible=2,
            )
    if summary.bad:
        number = len(summary.bad)
        raise AlreadyTold(f"{count(number, 'problem')} found")


def _start_of(typed: str) -> bytes | None:
    """Read the beginning of a file. None if there is no such file, or it cannot be read."""
    if not os.path.isfile(typed):  # noqa: PTH113 - a long title is no error
        return None
    try:
        with Path(typed).open("rb") as file:
            return file.read(HEADER_BYTES)
    except OSError:
        return None


def _no_export(path: str, start: bytes, as_item: Failure | None = None) -> Failure:
    """Refuse a file without signatures. Scripts still get the code and status of the failure `as_item`."""
    hint = f"ask for the .jsonl file from: {shell_command('pkn export signatures ITEM FILE.jsonl')}"
    if is_readers_table(start):
        message = f"{path} is the table of who has read it, and has no signatures to check"
        return Failure("bad-signatures", message, hint)
    message = f"{path} is no file of signatures"
    if as_item is None:
        return Failure("bad-signatures", message, hint)
    if isinstance(as_item, NotRunning):
        message, hint = f"{message}, and {as_item.message}", f"{hint}; to check an item, {as_item.hint}"
    else:
        message += ", and names no item"
    return Failure(as_item.code, message, hint, status=as_item.status)


def _verify_file(app: App, path: str, *, text: bool) -> None:
    # Only this use of the command pays for loading the cryptography.
    from pkn_client.signatures import check_signatures

    if not Path(path).is_file():
        raise no_file(path)
    with as_failures(), StatusLine("verifying", enabled=not app.json):
        found, contents = check_signatures(path)
    if app.json:
        app.print_json(to_json(found))
        return
    for version, content in zip(found.versions, contents, strict=True):
        said = f"{title_of(version.title)}, version {item_ref(version.id)} of {moment(version.time)}"
        if not text:
            app.say(f"{said}, in {sanitized(found.circle)}; its content has the SHA-256 {version.sha256}")
            continue
        app.note(said)
        if sys.stdout.isatty():
            click.echo(sanitized(content.decode(errors="replace"), lines=True, prose=True), nl=False)
        else:
            click.echo(content, nl=False)
    if len(found.versions) > 1:
        app.note("These versions were written at the same time. The signers saw them merged into one text.")
    if text:
        return
    rows = [[_ACTS.get(one.mark, "asked"), moment(one.time), one.key, _signer(one)] for one in found.marks]
    # The name comes last, so that it cannot pose as the other columns.
    print_table(["act", "when, as claimed", "key", "name"], rows, flexible=3)
    signatures = tally(*(sum(one.mark == mark for one in found.marks) for mark in (READ, APPROVED)))
    exporter = f"{sanitized(found.exporter_name)} ({found.exporter})"
    app.advise(f"The file is intact, with {signatures}. {exporter} exported it, {moment(found.exported)}.")
    app.advise(f"{CLAIMED_TIMES} {CHECK_PROVES}")


def _signer(one: CheckedMark) -> str:
    """Show the name in a signature, which is proven, and the exporter's name for its key if that differs."""
    signer, name = (" ".join(sanitized(said).split()) for said in (one.signer, one.name))
    return signer if name in ("", signer) else f"{signer or 'no name'} (the exporter says: {name})"


def _problem(bad: BadThing) -> str:
    return f"{bad.problem}; {bad.hint}" if bad.hint else bad.problem
