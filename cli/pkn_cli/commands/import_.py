"""`pkn import`."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import click

from pkn_cli import options
from pkn_cli.asking import confirm
from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.continuing import ask_to_continue, continue_option, continued_lines
from pkn_cli.descriptors import path_for_daemon
from pkn_cli.failures import AlreadyTold, Exit, Failure, no_file
from pkn_cli.folder_names import ask_about_names, folder_lines, into_option, names_option
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.deliveries import note_deletions, note_undelivered
from pkn_cli.output.failed_files import failed_rows
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.paths import short_path
from pkn_cli.output.references import item_ref
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import can_ask, prose_columns
from pkn_cli.work import run_work
from pkn_protocol.control.folders import FollowRequest
from pkn_protocol.control.work import (
    HIDDEN,
    IMPORT,
    FailedFile,
    FileNote,
    IgnoredFile,
    ImportRequest,
    ImportSummary,
    LeftItem,
    RetractRequest,
    Work,
)

# Most lines about single files; --json has all of them.
_MAX_FILE_LINES = 10
_MAX_CAUTION_LINES = 100
"""The user has to check each of these files."""
_PLAN_COLUMNS = 100


@command(
    "import",
    prints="how many files were imported, for whom, and how many are unchanged, failed or missing; then "
    "a table of failed files. On stderr, the plan, notes about single files, and a report on links, "
    "pictures and what was left out.",
    examples=[
        "pkn import ~/notes --to trusted",
        "pkn import ~/notes --dry-run",
        "pkn import bookmarks.html",
        "pkn import confluence.zip --to garden --kind page",
        "pkn import ~/handbook --to garden --kind page --continue",
    ],
)
@click.argument("paths", nargs=-1, required=True, type=click.Path())
@options.audience("Who may read the files; front matter can narrow it.")
@click.option(
    "--kind", type=click.Choice(["page"]), help="Make the notes pages, which their readers can edit."
)
@into_option
@names_option
@continue_option
@click.option(
    "--former-address",
    "former_addresses",
    metavar="URL",
    multiple=True,
    help="The address that the wiki had. Links to it lead to the imported pages.",
)
@click.option("--dry-run", is_flag=True, help="Show what would happen, and change nothing.")
@click.option(
    "--again",
    is_flag=True,
    help="Include files that you retracted or may have, or that may hold erased text.",
)
@click.option(
    "--all", "everything", is_flag=True, help="Include secrets, caches and ignored files, after asking."
)
@options.keep_metadata
@options.yes("Import without asking, also for more readers than before; with --all, secrets too.")
def import_paths(
    app: App,
    paths: tuple[str, ...],
    audience: str | None,
    kind: str | None,
    into: str | None,
    folder_names: bool | None,
    continues: bool,
    former_addresses: tuple[str, ...],
    dry_run: bool,
    again: bool,
    everything: bool,
    keep_metadata: bool,
    yes: bool,
) -> None:
    """Import files and folders.

    Import the same folder again whenever you like. Unchanged files are left alone, and changed ones become
    new versions. On a terminal you first see which files go to whom, and confirm.

    Without --to a file goes to the same people as last time, else to the setting default_audience. Front
    matter can narrow the audience, never widen it. A file gets more readers than it had only after your yes.

    A file continues the item that a team already has of it, if you may edit that item. Colleagues' edits
    are merged. If the item is from another present member, pkn asks first; a script needs --continue.

    A file can be an export of another program: Confluence (CSV, XML or HTML), MediaWiki, Notion,
    Evernote, Joplin, Google Keep, Simplenote, Bear, browsers' bookmarks, linkding, Pinboard, Pocket, Shaarli,
    Instapaper, Raindrop, Readwise, or a zip of an Obsidian vault or of other notes. Restricted pages and
    drafts stay private, and so do other archives and exports. The feeds of an OPML file are followed. A
    bundle (pkn export bundle) adds the items that its people share with you.

    Keys, passwords, caches, trash, hidden files, and files that .gitignore or .pknignore names are left out.
    --all asks about them. A later import names the files that were left out before, and asks on a terminal.
    A script shares them, but no copy of a private item. Other people get pictures and films without the
    place, owner and device that the camera wrote.

    Exit status 1 means that a file failed; the others are imported. Undo: pkn retract --import.
    """
    absolute = tuple(map(absolute_path, paths))
    request = ImportRequest(
        absolute,
        audience,
        again=again,
        folder=into,
        folder_names=folder_names,
        everything=everything,
        keep_metadata=keep_metadata,
        pages=kind == "page",
        continues=continues,
        former_addresses=former_addresses,
    )
    asking = not yes and can_ask()
    if everything and not yes and not dry_run:
        request = _chosen(app, request, asking=asking)
    if asking and not dry_run:
        request = replace(request, share_kept=False)
    if dry_run or asking:
        reply = run_import(app, replace(request, dry_run=True, widen=True), "counting")
        planned = read(ImportSummary, reply)
        if dry_run:
            show_plan(app, planned, absolute, pages=request.pages)
            finish(app, reply, "to import", named=True, pages=request.pages)
            return
        if planned.unasked:
            request = replace(request, folder_names=ask_about_names(", ".join(planned.unasked)))
            planned = read(
                ImportSummary, run_import(app, replace(request, dry_run=True, widen=True), "counting")
            )
        if planned.kept_back and ask_to_share(planned.kept_back):
            request = replace(request, share_kept=True)
            planned = read(
                ImportSummary, run_import(app, replace(request, dry_run=True, widen=True), "counting")
            )
        if planned.unconfirmed and ask_to_continue(planned):
            request = replace(request, continues=True)
            planned = read(
                ImportSummary, run_import(app, replace(request, dry_run=True, widen=True), "counting")
            )
        is_placed = planned.moved or planned.continued or request.folder_names is not None
        # Only a real import notes that the user was told.
        tells_once = planned.left and any(file.corrected for file in planned.ignored)
        if not (planned.imported or planned.feeds or planned.bundles or is_placed or tells_once):
            finish(app, reply, "imported", asking=True, pages=request.pages)
            return
        if planned.imported or planned.feeds or planned.moved or planned.continued:
            show_plan(app, planned, absolute, pages=request.pages)
            _few(app, [f"{short_path(one.path)}: {one.note}" for one in planned.notes])
            _say_account(app, planned, pages=request.pages)
            ask(planned)
            yes = any(one.widened for one in planned.left)
    finish(
        app,
        run_import(app, replace(request, widen=yes), "importing"),
        "imported",
        named=asking,
        asking=asking,
        pages=request.pages,
    )


def absolute_path(path: str) -> str:
    absolute = path_for_daemon(
        path, otherwise=f"save it as a file, or publish a text with {typed('publish -')}"
    )
    if not os.path.lexists(absolute):
        raise no_file(path, what="file or folder")
    return absolute


def run_import(app: App, request: ImportRequest, what: str) -> dict[str, object]:
    try:
        return run_widening(app, IMPORT, request, what)
    except Failure as failure:
        # An older daemon may still be running.
        if request.as_followed and failure.is_unknown_key("as_followed"):
            request = replace(request, as_followed=False)
        elif request.share_kept is not None and failure.is_unknown_key("share_kept"):
            request = replace(request, share_kept=None)
        else:
            raise
    return run_import(app, request, what)


def ask_to_share(kept_back: Sequence[FileNote]) -> bool:
    """Name the files that were kept back, and ask whether they go out."""
    for file in kept_back[:_MAX_CAUTION_LINES]:
        click.echo(sanitized(f"{short_path(file.path)}: {file.note}"), err=True)
    if len(kept_back) > _MAX_CAUTION_LINES:
        click.echo(f"and {len(kept_back) - _MAX_CAUTION_LINES} more; --json lists them all", err=True)
    return click.confirm("Share what was kept back?", err=True)


def run_widening(
    app: App, route: Work[Any, ImportSummary], request: ImportRequest | FollowRequest, what: str
) -> dict[str, object]:
    """Run an import. An older daemon does not know `widen`, and needs none."""
    try:
        return run_work(app, route, request, what)
    except Failure as failure:
        if request.widen is None or not failure.is_unknown_key("widen"):
            raise
    return run_widening(app, route, replace(request, widen=None), what)


def _chosen(app: App, request: ImportRequest, *, asking: bool) -> ImportRequest:
    """Ask about each secret and each kind of clutter, and return the request with what the user wants."""
    if not asking:
        raise Failure(
            "usage",
            "--all includes keys and passwords, and there is no terminal to ask on",
            "confirm with --yes",
            status=Exit.WRONG_USAGE,
        )
    from pkn_cli.choosing import choose

    some = replace(request, everything=False)

    def ignored(also: tuple[str, ...]) -> Sequence[IgnoredFile]:
        reply = run_import(app, replace(some, also=also, dry_run=True, widen=True), "counting")
        return read(ImportSummary, reply).ignored

    return replace(some, also=choose(ignored, lambda path: sanitized(short_path(path))))


def show_plan(app: App, planned: ImportSummary, roots: Sequence[str], *, pages: bool) -> None:
    """Name the files for each audience, on stderr."""
    if app.json:
        return
    from pkn_cli.output.import_plan import plan_lines

    for line in plan_lines(planned, roots, min(prose_columns(), _PLAN_COLUMNS)):
        click.echo(line, err=True)
    _say_place(app, planned)
    _say_moves(app, planned)
    _few(app, [*folder_lines(planned), *continued_lines(planned)], _MAX_CAUTION_LINES)
    if pages:
        app.note("the texts become pages, which their readers can edit")
    elif any(name not in ("private", "trusted", "public") for name in planned.by_audience):
        app.note("only you and admins can edit new notes; --kind page lets all members edit them")
    _few(
        app,
        [
            f"{short_path(one.path)} gets more readers: {_readers(one.now)}, not {_readers(one.audience)}"
            for one in planned.left
            if one.widened
        ],
    )


def ask(planned: ImportSummary, question: str = "Import?") -> None:
    known = f"; {planned.unchanged} unchanged" if planned.unchanged else ""
    failed = f"; {len(planned.failed)} cannot be read" if planned.failed else ""
    left = f"; {count(len(planned.left), 'earlier item')} with another audience" if planned.left else ""
    if wider := sum(one.widened for one in planned.left):
        left += f"; more readers than before for {count(wider, 'file')}"
    parts = [count(planned.feeds, "new feed")] if planned.feeds else []
    if planned.moved:
        parts.append(f"{count(planned.moved, 'item')} to move")
    if planned.continued:
        parts.append(f"{count(len(planned.continued), 'item')} to continue")
    if planned.imported:
        parts.insert(0, f"{count(planned.imported, 'file')}: {_to_whom(planned)}")
    click.echo(f"{'; '.join(parts)}{known}{failed}{left}", err=True)
    confirm(question, otherwise="nothing was imported")


def _to_whom(summary: ImportSummary) -> str:
    return ", ".join(f"{number} to {sanitized(name)}" for name, number in sorted(summary.by_audience.items()))


def _offer_retraction(app: App, left: Sequence[LeftItem]) -> None:
    """Offer to retract the items that more people have than their files say now."""
    items = tuple(dict.fromkeys(one.id for one in left if _is_too_wide(one)))
    if not items:
        return
    from pkn_cli.taking_back import (
        described,
        name_archived,
        name_former_readers,
        planned_retraction,
        retract_items,
    )

    request = RetractRequest(items, archive=True, moved=left[0].moves is not None)
    click.echo("These items are shared with more people than their files now allow:", err=True)
    planned = planned_retraction(app, request)
    for line in described(planned):
        click.echo(line, err=True)
    if request.moved:
        click.echo(
            "Links lead to the new items. You keep old versions and comments in private notes.", err=True
        )
    if click.confirm("Retract for good?", err=True):
        retract_items(app, request)
        archived = [one.id for one in planned.items if one.archived]
        click.echo(f"{count(len(items) - len(archived), 'item')} retracted", err=True)
        name_archived(app, archived)
        name_former_readers(app, planned.former_readers)
        note_deletions(app)


def _readers(audience: str) -> str:
    return {"private": "you alone", "trusted": "trusted people", "public": "everybody"}.get(
        audience, audience
    )


def _fate(left: LeftItem) -> str:
    return "left out now" if left.now == "nobody" else f"now for {_readers(left.now)}"


def _is_too_wide(left: LeftItem) -> bool:
    if left.too_wide is None:
        # An older daemon does not say.
        return left.audience != "private" and left.now != "public"
    return left.too_wide


def finish(
    app: App,
    reply: dict[str, object],
    done: str,
    *,
    named: bool = False,
    asking: bool = False,
    pages: bool = False,
) -> None:
    """Print the summary. `named`: the plan named what is left out. `asking`: the user can answer."""
    summary = read(ImportSummary, reply)
    if app.json:
        app.print_json(reply)
    elif summary.bundles and _is_empty(summary):
        _say_bundles(app, summary)
    else:
        _say_bundles(app, summary)
        whom = f" ({_to_whom(summary)})" if summary.imported else ""
        skipped = f", {len(summary.skipped)} skipped" if summary.skipped else ""
        skipped += f", {len(summary.kept_back)} kept back" if summary.kept_back else ""
        gone = f", {len(summary.gone)} gone" if summary.gone else ""
        linked = f" ({summary.linked} with links to new items)" if summary.linked else ""
        linked += f" ({summary.moved} in another folder)" if summary.moved else ""
        app.say(
            f"{summary.imported} {done}{whom}, {summary.unchanged} unchanged{linked}{skipped}, "
            f"{len(summary.failed)} failed{gone}"
        )
        if summary.failed:
            show_failed(app, summary.failed)
        if not named:
            from pkn_cli.output.import_plan import export_lines

            for line in export_lines(summary):
                _note(app, line)
            say_left_out(app, summary.ignored)
            _say_place(app, summary)
            _few(app, [*folder_lines(summary), *continued_lines(summary)], _MAX_CAUTION_LINES)
        say_more(app, summary, asking=asking)
        _say_account(app, summary, pages=pages)
        note_undelivered(app, [group for group in summary.undelivered if not group.online])
        if asking:
            _offer_retraction(app, summary.left)
    if damaged := [one for one in summary.bundles if one.damage is not None]:
        raise AlreadyTold(
            f"{short_path(damaged[0].path)} is damaged", "get the file again, and import it again"
        )
    if summary.failed:
        raise AlreadyTold(
            f"{count(len(summary.failed), 'file')} could not be imported", "correct them and import again"
        )


def _is_empty(summary: ImportSummary) -> bool:
    return not (summary.imported or summary.unchanged or summary.failed or summary.ignored)


def _say_bundles(app: App, summary: ImportSummary) -> None:
    """Print a line for each bundle, and on stderr what is not stored of it."""
    for one in summary.bundles:
        name = sanitized(short_path(one.path))
        if summary.dry_run:
            app.say(f"{name}: a bundle of records")
            continue
        new = f"{count(one.records, 'new record')}, {count(one.contents, 'content')}, {one.known} known"
        app.say(f"{name}, packed by {sanitized(one.packer)}: {new}")
        _few(app, [f"{number} refused: {reason}" for reason, number in one.refused.items()])
        if one.left_out:
            _note(app, f"{count(one.left_out, 'content')} left out: max_disk allows no more by other people")
        if one.damage is not None:
            _note(app, f"{name} is damaged; what stands before that is stored: {one.damage}")


def _say_moves(app: App, summary: ImportSummary) -> None:
    if number := sum(bool(one.moves) for one in summary.left):
        _note(
            app,
            f"links to {count(number, 'earlier item')} lead to the new ones; "
            "old versions and comments stay behind, with their readers",
        )


def _say_account(app: App, summary: ImportSummary, *, pages: bool) -> None:
    from pkn_cli.output.import_account import account_lines

    for line in () if app.json else account_lines(summary.account, pages=pages):
        _note(app, line)


def _say_place(app: App, summary: ImportSummary) -> None:
    if number := summary.with_place:
        _note(
            app,
            f"{count(number, 'picture')} may still name the place: pkn cannot clean their format",
        )


def show_failed(app: App, failed: Sequence[FailedFile]) -> None:
    """Print a table of the files that failed. Of many files, name the first few for each problem."""
    shown = failed_rows(failed, short_path)
    print_table(["file", "problem"], shown, flexible=1)
    if len(shown) < len(failed):
        _note(app, "the same command with --json lists every failed file")


def say_left_out(app: App, ignored: Sequence[IgnoredFile]) -> None:
    """Name the secrets that were left out, and count the rest. Hidden files are not mentioned."""
    secrets = [one for one in ignored if one.secret]
    others = [one for one in ignored if not one.secret and one.note != HIDDEN]
    _few(app, [f"{short_path(one.path)} was left out: {one.note}" for one in secrets])
    if others:
        like = f"{short_path(others[0].path)}: {others[0].note}"
        _note(app, f"{count(len(others), 'path')} left out ({like}{', ...' if len(others) > 1 else ''})")
    if secrets or others:
        _note(app, f"to include them: {typed('import PATH --all')}")


def say_more(app: App, summary: ImportSummary, *, asking: bool, verb: str = "import") -> None:
    """Print notes about single files on stderr, and count the rest of many."""
    _few(app, [f"{short_path(one.path)}: {one.note}" for one in summary.notes if not one.lacks_text])
    if lacking := [f"{short_path(one.path)}: {one.note}" for one in summary.notes if one.lacks_text]:
        _note(app, f"{count(len(lacking), 'file')} gave no text, or only a part:")
        _few(app, lacking)
    _few(app, [f"{short_path(one.path)}: {one.note}, so it was left out" for one in summary.skipped])
    _few(app, [f"{short_path(file.path)} waits for your yes: {file.note}" for file in summary.kept_back])
    if summary.kept_back:
        _note(app, f"to share such a file: {typed('import FILE --to AUDIENCE')}")
    for path in summary.unasked:
        way = typed("{} PATH --folder-names", verb)
        _note(app, f"readers do not see the subfolders of {short_path(path)}; to show their names: {way}")
    if summary.skipped:
        _note(app, f"to import and share such a file: {typed('import FILE --again')}")
    if not (asking or summary.dry_run):
        _say_moves(app, summary)
    left = [one for one in summary.left if not (one.moves or (asking and _is_too_wide(one)))]
    # The daemon tells only once of files that are left out now.
    most = len(left) if any(item.now == "nobody" for item in left) else _MAX_FILE_LINES
    _few(
        app,
        [
            f"{short_path(one.path)} is {_fate(one)}, but its earlier item is still for "
            f"{_readers(one.audience)}; to retract that: {typed('retract {}', item_ref(one.id))}"
            for one in left
        ],
        most,
    )
    if 1 < len(left) <= most:
        refs = [item_ref(earlier.id) for earlier in left]
        _note(app, f"to retract them all at once: {typed('retract {}', refs)}")
    elif len(left) > most:
        _note(app, f"to see the earlier items: {typed('list --mine --to {}', left[0].audience)}")
    _few(
        app,
        [
            f"{short_path(one.path)} is gone, but its item stays; "
            + (
                f"to put it into the trash: {typed('trash add {}', item_ref(one.id))}"
                if one.in_circle
                else f"to retract it: {typed('retract {}', item_ref(one.id))}"
            )
            for one in summary.gone
        ],
    )


def _few(app: App, lines: list[str], most: int = _MAX_FILE_LINES) -> None:
    for line in lines[:most]:
        _note(app, f"{line}")
    if len(lines) > most:
        _note(app, f"and {len(lines) - most} more like this")


def _note(app: App, text: str) -> None:
    app.note(f"pkn: {text}")
