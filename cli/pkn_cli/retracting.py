"""Deletion for `pkn retract`, `pkn trash add` and `pkn erase`: the question, the request and the report."""

from __future__ import annotations

import os
import re
from dataclasses import replace

import click

from pkn_cli import options
from pkn_cli.asking import confirm
from pkn_cli.commenting import comment_named
from pkn_cli.context import App
from pkn_cli.failures import Exit, Failure, NotRunning
from pkn_cli.numbers import is_number, numbered_item
from pkn_cli.output.advised import shell_command, typed
from pkn_cli.output.amounts import count
from pkn_cli.output.deliveries import note_deletions, with_deliveries
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import can_ask, clip
from pkn_cli.taking_back import (
    attachment_lines,
    described,
    hit_lines,
    name_archived,
    name_former_readers,
    planned_retraction,
    retract_items,
)
from pkn_cli.writing import text_from_stdin
from pkn_protocol.control.items import (
    ITEM,
    RETRACT,
    Retracted,
    RetractOptions,
    ShowOptions,
)
from pkn_protocol.control.references import without_address
from pkn_protocol.control.work import RETRACTED, RetractRequest, RetractSummary

_COMMENT_COLUMNS = 60
_QUESTIONS = {
    "trashed": "Put it into the trash?",
    "taken-back": "Take your versions back?",
    "erased": "Erase for good?",
    "cleaned": "Erase the words for good?",
}
_REFERENCE = re.compile(r"(?:pkn:)?[a-z2-7]{4,}", re.IGNORECASE)

selection_options = options.combined(
    click.argument("what", nargs=-1, metavar="[ITEM|PATH]..."),
    click.option("--import", "last_import", is_flag=True, help="Everything that the last import added."),
    click.option("--dry-run", is_flag=True, help="Show what would go, and change nothing."),
)


def delete_items(app: App, what: tuple[str, ...], request: RetractRequest, *, yes: bool) -> None:
    """Retract, trash or erase the typed items and paths in the way of `request`."""
    erase = not (request.archive or request.trash)
    _check_usage(bool(what), request, erase=erase)
    if not (yes or request.trash or request.dry_run or can_ask()):
        raise _unconfirmed(what, request)
    what = tuple(typed_item(app, word) for word in what)
    paths = [one for one in what if _is_path(app, one)]
    request = replace(
        request,
        items=tuple(word for word in what if word not in paths),
        paths=tuple(map(os.path.abspath, paths)),
        words=_secret_words() if request.words == "-" else request.words,
    )
    if request.dry_run:
        planned = app.result(RetractSummary, retract_items(app, request))
        for line in described(planned) if planned.items else ():
            app.say(line)
        if not planned.items:
            _print_several(app, planned, erase=erase, was_asked=False)
        return
    is_one = len(what) == 1 and not paths and not request.last_import
    if was_asked := not (yes or request.trash):
        request = _confirmed(app, request, is_one=is_one)
    if is_one and not request.anyway:
        how = RetractOptions(request.archive, request.trash, request.others)
        reply = with_deliveries(app, app.client.json(RETRACT.of(request.items[0]), how))
        _print_one(app, app.result(Retracted, reply), erase=erase, was_asked=was_asked)
    else:
        done = app.result(RetractSummary, with_deliveries(app, retract_items(app, request)))
        _print_several(app, done, erase=erase, was_asked=was_asked)
    note_deletions(app)


def _check_usage(has_items: bool, request: RetractRequest, *, erase: bool) -> None:
    has_words = request.words is not None
    if has_words != (request.circle is not None):
        raise click.UsageError("--words and --team go together")
    if has_words and (has_items or request.last_import or request.trash):
        raise click.UsageError("--words searches the whole team, and takes no item")
    if not (has_words or has_items or request.last_import):
        raise click.UsageError("name an item, a file or a folder, or use --import")
    if not has_words and (request.inside_words or request.sections):
        raise click.UsageError("--inside-words and --sections need --words")
    if request.others and not erase:
        raise click.UsageError("--others needs --erase")


def _unconfirmed(what: tuple[str, ...], request: RetractRequest) -> Failure:
    flags = {
        "--import": request.last_import,
        "--others": request.others,
        "--words -": request.words is not None,
        "--inside-words": request.inside_words,
        "--sections": request.sections,
    }
    team = [] if request.circle is None else [request.circle]
    options = ["--team {}"] if team else []
    options += [flag for flag, is_on in flags.items() if is_on]
    pattern = " ".join(["{}", *options])
    given = shell_command(pattern, what, *team)
    verb, doing = ("erase", "erasing") if _is_erasure(request) else ("retract", "retracting")
    words = "" if request.words is None else "--dry-run shows the hits; with the words on standard input, "
    return Failure(
        "usage",
        f"{doing} {given} cannot be undone, and there is no terminal to ask on",
        f"{words}confirm with: {typed(' '.join([verb, pattern, '--yes']), what, *team)}",
        status=Exit.WRONG_USAGE,
    )


def _is_erasure(request: RetractRequest) -> bool:
    return request.words is not None or not request.archive


def _secret_words() -> str:
    return str(click.prompt("Words to erase", hide_input=True, err=True)) if can_ask() else text_from_stdin()


def _confirmed(app: App, request: RetractRequest, *, is_one: bool) -> RetractRequest:
    """Show exactly what would go, and ask. The yes covers other people's work if the plan names it."""
    asked = (
        replace(request, others=not request.archive)
        if request.words is None
        else replace(request, sections=True)
    )
    try:
        planned = planned_retraction(app, asked)
    except Failure as failure:
        if not (failure.is_unknown_key("others") or failure.is_unknown_key("sections")):
            raise
        planned = planned_retraction(app, asked := request)
    if request.words is not None and not planned.items:
        # What arrives meanwhile must not go without a question.
        return replace(asked, dry_run=True)
    acts = {one.act for one in planned.items} if request.words is None else {"cleaned"}
    if is_one and acts == {RETRACTED}:
        first = planned.items[0]
        lines = [*attachment_lines(planned.attachments), *map(sanitized, (*first.notes, *planned.warnings))]
        comment = comment_named(app, first.id)
        question = (
            f"Retract {item_ref(first.id)} {title_of(first.title)!r} ({count(first.versions, 'version')})"
        )
        if comment is not None:
            question = f"Retract the comment {clip(title_of(comment.text), _COMMENT_COLUMNS)!r}"
        question += " for good?"
    else:
        lines = list(described(planned))
        question = _QUESTIONS.get(acts.pop(), "") if len(acts) == 1 else ""
    if request.words is not None and planned.shown is None:
        lines.append("the running daemon is older, and erases inside longer words too; restart it first")
    for line in lines:
        click.echo(line, err=True)
    verb, done = ("Erase", "erased") if _is_erasure(request) else ("Retract", "retracted")
    confirm(question or f"{verb} for good?", otherwise=f"nothing was {done}")
    anyway = planned.needs_anyway
    if request.words is not None:
        return replace(asked, anyway=anyway, shown=planned.shown)
    # Only the items that were shown: an import may have added more since.
    shown = planned.items[:1] if is_one else planned.items
    return replace(asked, items=tuple(one.id for one in shown), paths=(), last_import=False, anyway=anyway)


def _deleted(act: str, versions: int) -> str:
    verb = act if act in ("erased", "cleaned") else RETRACTED
    return f"{verb}, {count(versions, 'version')} deleted here" if versions or verb == RETRACTED else verb


def _print_one(app: App, done: Retracted, *, erase: bool, was_asked: bool) -> None:
    if done.archived:
        name_archived(app, [done.id], is_erased=erase)
    else:
        app.say(f"{item_ref(done.id)}  {_deleted(done.act, done.versions)}")
    if done.moved_to is not None:
        app.note(f"its new item stays; to retract that too: {typed('retract {}', item_ref(done.moved_to))}")
    name_former_readers(app, done.former_readers)
    notes = () if was_asked else done.warnings if done.archived and not erase else done.notes
    for line in (*map(sanitized, notes), *attachment_lines(done.attachments)):
        app.note(line)


def _print_several(app: App, done: RetractSummary, *, erase: bool, was_asked: bool) -> None:
    gone = [one for one in done.items if not one.archived]
    if gone:
        acts, versions = {one.act for one in gone}, sum(one.versions for one in done.items)
        acts = {"cleaned"} if "cleaned" in acts else acts
        app.say(f"{count(len(gone), 'item')} {_deleted(acts.pop() if len(acts) == 1 else '', versions)}")
    elif not done.items:
        app.say("nothing was erased" if done.warnings else "nothing was found")
    for line in hit_lines(replace(done, items=()) if was_asked else done):
        app.note(line)
    name_archived(app, [one.id for one in done.items if one.archived], is_erased=erase)
    name_former_readers(app, done.former_readers)
    for one in () if was_asked else done.items if erase else gone:
        for note in one.notes:
            app.note(f"{item_ref(one.id)} {title_of(one.title)!r}: {sanitized(note)}".lstrip())
    for line in (*attachment_lines(done.attachments), *map(sanitized, done.warnings)):
        app.note(line)


def typed_item(app: App, what: str) -> str:
    """Return the item in a line of the last list if the user typed a line number.

    Raises:
        Failure: there is no such line, or a file has that name.
    """
    if not is_number(what):
        return without_address(what)
    is_file = os.path.lexists(what)
    try:
        item = numbered_item(app.home, what)
    except Failure:
        if is_file:
            return what
        raise
    if is_file:
        raise Failure(
            "ambiguous",
            f"'{what}' is both a line of the last list and a file here",
            f"type ./{what} for the file, or the item's reference",
        )
    return item


def _is_path(app: App, what: str) -> bool:
    """Tell whether the user means a file or a folder. A name without a slash may also be a reference.

    Raises:
        Failure: it is both.
    """
    if "/" in what or os.sep in what or what in (".", ".."):
        return True
    if not os.path.lexists(what):
        return False
    if not _REFERENCE.fullmatch(what):
        return True
    try:
        # As an id only: a folder often has a note with its name as the title.
        app.client.json(ITEM.of("pkn:" + what.removeprefix("pkn:")), ShowOptions(fetch=False))
    except NotRunning:
        raise
    except Failure:
        return True
    raise Failure(
        "ambiguous",
        f"'{what}' is both an item's reference and a file here",
        f"type ./{what} for the file, or more of the reference",
    )
