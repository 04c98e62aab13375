"""Texts of items in the user's editor, and files named on the command line."""

from __future__ import annotations

import os

from pkn_cli.client import JsonObject, read
from pkn_cli.context import App
from pkn_cli.descriptors import is_descriptor, path_for_daemon
from pkn_cli.failures import Failure, no_file
from pkn_cli.output.advised import typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import short_ref
from pkn_cli.writing import text_from_stream
from pkn_protocol.control.items import ITEM, EditRequest, ItemDetail, TextState


def source_given(source: str | None) -> tuple[str | None, str | None]:
    """Return the absolute path of a named file, or else the text of a named stream.

    Raises:
        Failure: there is no such file, or the stream has no text.
    """
    if source is None:
        return None, None
    if source == "-" or is_descriptor(source):
        return None, text_from_stream(source)
    path = path_for_daemon(source)
    if not os.path.isfile(path):  # noqa: PTH113
        raise no_file(source, "name a file, or - for standard input")
    return path, None


def folder_of_files(change: EditRequest) -> str | None:
    """Return the folder where the paths in a new text begin; None if it shows no file."""
    if change.path is not None:
        return os.path.dirname(change.path)  # noqa: PTH120
    text = change.text or change.append or ""
    return os.getcwd() if any(sign in text for sign in ("![", "<img")) else None  # noqa: PTH109


def with_whole_text(app: App, item: str, act: str) -> ItemDetail:
    """Fetch an item whose text is to open in the editor.

    `act` is the command that also takes a file.

    Raises:
        Failure: the item has no text to edit.
    """
    with StatusLine("fetching", enabled=not app.json):
        reply: JsonObject = app.client.json(ITEM.of(item))
    detail = read(ItemDetail, reply)
    if detail.text is None or detail.text_state is not TextState.WHOLE:
        why = {
            TextState.CUT: "the text is too long for an editor",
            TextState.UNREACHABLE: "the text is not on this machine, and no online peer has it",
        }.get(detail.text_state, "the content is not a text")
        raise Failure(
            "no-text", why, f"give the new content as a file: {typed('{} {} FILE', act, short_ref(item))}"
        )
    return detail
