"""Acts on many items: the ways to select them, one plan, one question and one summary."""

import re
import sys
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import click

from pkn_cli.client import read
from pkn_cli.confirmation import confirm
from pkn_cli.context import App
from pkn_cli.failures import Exit, Failure, NotRunning, ReportedFailure
from pkn_cli.output.amounts import count
from pkn_cli.output.deliveries import add_undelivered_changes, note_deletions
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_terminal
from pkn_cli.work import run_with_progress
from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.items import ITEM, ShowOptions
from pkn_protocol.control.references import without_address
from pkn_protocol.control.selections import (
    CHANGE_SELECTION,
    RESTORE_SELECTION,
    RestoreSelectionRequest,
    SelectionChanged,
    SelectionRequest,
)
from pkn_protocol.text.encodings import decode_text
from pkn_system import system

MAX_NAMED_ITEMS = 10
_MAX_STAYING_LINES = 30
_MAX_PIPED_BYTES = 64 * 1024 * 1024
_PIPED_KEY = "pkn.piped_items"
_REFERENCE_PATTERN = r"(?:pkn:)?[a-z2-7]{8,}"
"""A reference as lists print it. Fewer characters could be a word that begins some id by chance."""

filter_option = click.option(
    "--filter",
    "conditions",
    multiple=True,
    metavar="FILTER",
    help="Select by a filter of pkn query, such as tag:old; folder: takes no title here. Repeatable.",
)


def read_piped_items(context: click.Context, _: click.Parameter, words: tuple[str, ...]) -> tuple[str, ...]:
    """If the first argument is `-`, read references from standard input, as a click callback.

    Standard input then becomes the terminal, so that all questions of the command go there.
    """
    if words[:1] != ("-",) or context.resilient_parsing:
        return words
    data = sys.stdin.buffer.read(_MAX_PIPED_BYTES + 1)
    if len(data) > _MAX_PIPED_BYTES:
        raise Failure("too-large", "standard input is too long for a list of items", "use --filter")
    context.meta[_PIPED_KEY] = _parse_references(decode_text(data))
    if is_terminal(sys.stderr) and not is_terminal(sys.stdin):
        with suppress(OSError):  # The process has no terminal, so it needs --yes.
            sys.stdin = context.with_resource(open(system.keyboard_path, encoding=sys.stderr.encoding))  # noqa: PTH123, SIM115
    return words


def _parse_references(text: str) -> tuple[str, ...]:
    """Take the first word of each line. Such a word never means a title, a file or a line number."""
    references = []
    for number, line in enumerate(text.split("\n"), 1):
        words = click.unstyle(line).split()
        if not words or words[:3] == ["item", "kind", "title"]:
            continue
        if not re.fullmatch(_REFERENCE_PATTERN, reference := without_address(words[0])):
            problem = f"line {number} of standard input does not begin with an item's reference"
            raise Failure("usage", problem, "nothing was changed", status=Exit.WRONG_USAGE)
        references.append(f"pkn:{reference.removeprefix('pkn:')}")
    return tuple(references)


def piped_items() -> tuple[str, ...] | None:
    """Return the references from standard input, or None if the command was given no `-`."""
    references: tuple[str, ...] | None = click.get_current_context().meta.get(_PIPED_KEY)
    return references


def is_reference(app: App, word: str) -> bool:
    """Tell whether a word that stands in the place of a folder or tag is the reference of an item."""
    if not re.fullmatch(_REFERENCE_PATTERN, word):
        return False
    try:
        app.client.json(ITEM.of(f"pkn:{word.removeprefix('pkn:')}"), ShowOptions(fetch=False))
    except NotRunning:
        raise
    except Failure:
        return False
    return True


def missing_yes_failure(item_count: int) -> Failure:
    problem = f"this would change {count(item_count, 'item')}, and there is no terminal to ask on"
    return Failure(
        "usage", problem, "--dry-run shows the plan, and --yes confirms it", status=Exit.WRONG_USAGE
    )


def change_selection(app: App, request: SelectionRequest, outcome: str) -> None:
    """Show the plan of an act, ask once, carry it out and summarise it. `outcome` is such as "tagged"."""
    if request.conditions and (request.items or piped_items() is not None):
        raise click.UsageError("give either items or --filter")
    should_ask = not (request.confirmed or request.dry_run) and can_ask()
    needs_yes = bool(request.conditions) or request.clear or piped_items() is not None
    # On a terminal the user reads what would be erased, and can say no.
    request = replace(request, others=request.others or should_ask)
    if request.dry_run or should_ask or (needs_yes and not request.confirmed):
        reply = run_with_progress(app, CHANGE_SELECTION, replace(request, dry_run=True), "planning")
        plan = read(SelectionChanged, reply)
        if plan.changed and not (request.dry_run or should_ask):
            raise missing_yes_failure(len(plan.changed))
        if not plan.changed:
            print_summary(app, reply, outcome, was_asked=False)
            return
        print_plan(app, reply, dry_run=request.dry_run)
        if request.dry_run:
            return
        signatures = ask_to_go_on(plan.erases, plan.new_readers, signatures=request.signatures)
        request = replace(request, confirmed=True, shown=plan.shown, signatures=signatures)
    reply = run_with_progress(app, CHANGE_SELECTION, request, "changing")
    if request.audience is not None:
        reply = add_undelivered_changes(app, reply)
    print_summary(app, reply, outcome, was_asked=should_ask)
    if request.audience is not None:
        note_deletions(app)


def restore_selection(app: App, request: RestoreSelectionRequest) -> None:
    """Show what would leave the trash, ask once, restore it and summarise that."""
    should_ask = not (request.confirmed or request.dry_run) and can_ask()
    hint = "; a team's folder needs --team NAME" if request.folder and not request.circle else ""
    if request.dry_run or should_ask:
        reply = run_with_progress(app, RESTORE_SELECTION, replace(request, dry_run=True), "planning")
        plan = read(SelectionChanged, reply)
        if not plan.changed:
            print_summary(app, reply, "restored", was_asked=False, hint=hint)
            return
        print_plan(app, reply, dry_run=request.dry_run)
        if request.dry_run:
            return
        confirm("Go on?", otherwise="nothing was restored")
        request = replace(request, confirmed=True, shown=plan.shown)
    reply = run_with_progress(app, RESTORE_SELECTION, request, "restoring")
    print_summary(app, reply, "restored", was_asked=should_ask, hint=hint)


def ask_to_go_on(
    erases: bool, new_readers: Sequence[str], *, signatures: bool, question: str = "Go on?"
) -> bool:
    """Ask whether to carry out a plan. Return whether new readers may see signatures and comments."""
    if erases:
        question = "Erase this for good, and go on? (--keep makes a copy instead.)"
    confirm(question, otherwise="nothing was changed")
    if signatures or not new_readers:
        return signatures
    names = sanitized(", ".join(new_readers))
    return click.confirm(f"Show the signatures, signed texts and comments to {names} too?", err=True)


def print_plan(app: App, reply: object, *, dry_run: bool) -> None:
    """Print a plan: on stdout as the result of a dry run, or on stderr before the question."""
    if dry_run and app.json:
        app.print_json(reply)
        return
    plan = read(SelectionChanged, reply)
    titles = summarise_names([title_of(item.title) for item in plan.changed], MAX_NAMED_ITEMS)
    sentences = [f"{line[:1].upper()}{line[1:]}." for line in (*plan.plan, *plan.warnings)]
    for line in (*sentences, f"The items: {titles}", *staying_lines((*plan.failed, *plan.staying))):
        click.echo(sanitized(line), err=not dry_run)


def staying_lines(items: Sequence[UnmovedItem]) -> list[str]:
    lines = [
        f"{item_ref(item.id)} {title_of(item.title)} stays: {item.reason}"
        for item in items[:_MAX_STAYING_LINES]
    ]
    if len(items) > _MAX_STAYING_LINES:
        lines.append(f"and {len(items) - _MAX_STAYING_LINES} more; --json names all")
    return lines


def print_summary(app: App, reply: object, outcome: str, *, was_asked: bool, hint: str = "") -> None:
    """Count what has changed. `hint` is for the case that nothing was selected."""
    result = read(SelectionChanged, reply)
    left = (*result.failed, *result.staying)
    if app.json:
        app.print_json(reply)
    elif result.changed or result.unchanged or left:
        parts = [f"{count(len(result.changed), 'item')} {outcome}"]
        parts += [f"{result.unchanged:,} needed no change"] if result.unchanged else []
        parts += [f"{len(left):,} left out"] if left else []
        app.say(sanitized(", ".join(parts)))
    else:
        app.say(f"no item is selected, so nothing was changed{hint}")
    for line in (*staying_lines(result.failed if was_asked else left), *result.warnings):
        app.tell(line)
    if result.failed:
        raise ReportedFailure(f"{count(len(result.failed), 'item')} could not be changed")
