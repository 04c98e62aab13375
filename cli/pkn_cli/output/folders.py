"""Followed folders, and what there is to say about their files."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_cli.commands.import_ import say_left_out, say_more, show_failed
from pkn_cli.context import App
from pkn_cli.output.amounts import count, span
from pkn_cli.output.foreign import harmless
from pkn_cli.output.tables import print_fields, print_table
from pkn_protocol.control.codec import to_json
from pkn_protocol.control.folders import FOLDERS, FollowedFolder
from pkn_protocol.control.work import ImportSummary


def show_folders(app: App) -> None:
    """Print all followed folders."""
    found = app.answer(FOLDERS).folders
    if not found:
        app.note(f"no folder is followed; to follow one: {app.typed('follow FOLDER')}")
        return
    print_table(
        ["folder", "to", "rest", "files", "waiting", "state"],
        [[one.path, one.audience, span(one.rest_s), one.files, one.waiting, _state(one)] for one in found],
        flexible=5,
    )
    _say_files(app, found)


def show_folder(app: App, folder: FollowedFolder) -> None:
    """Print one followed folder."""
    if app.json:
        app.print_json(to_json(folder))
        return
    print_fields(
        [
            ("folder", harmless(folder.path)),
            ("state", harmless(_state(folder))),
            ("new files", f"to {readers(folder.audience)}, after {span(folder.rest_s)} of rest"),
            ("kind", "pages, which their readers can edit" if folder.pages else ""),
            ("published", count(folder.files, "file")),
            ("waiting", count(folder.waiting, "file") if folder.waiting else ""),
        ]
    )
    _say_files(app, [folder])
    say_left_out(app, folder.ignored)


def readers(audience: str) -> str:
    """Name the people of an audience."""
    return {"private": "you alone", "trusted": "the people you trust", "public": "everybody"}.get(
        audience, harmless(audience)
    )


def _state(folder: FollowedFolder) -> str:
    return f"{folder.state}: {folder.note}" if folder.note else folder.state


def _say_files(app: App, folders: Sequence[FollowedFolder]) -> None:
    """Name files that failed, items of deleted files, and items that too many people have."""
    failed = tuple(file for one in folders for file in one.failed)
    if failed:
        show_failed(app, failed)
    summary = ImportSummary(
        0,
        0,
        failed,
        {},
        notes=tuple(note for one in folders for note in one.notes),
        left=tuple(left for one in folders for left in one.left),
        gone=tuple(file for one in folders for file in one.gone),
        unasked=tuple(one.path for one in folders if one.unasked),
    )
    say_more(app, summary, asking=False, verb="follow")
