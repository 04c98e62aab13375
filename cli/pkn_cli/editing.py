"""Sources of an item's new text: a file named on the command line, or its current text for the editor."""

from __future__ import annotations

import os

from pkn_cli.client import JsonObject, read
from pkn_cli.context import App
from pkn_cli.descriptors import is_descriptor, path_for_daemon
from pkn_cli.failures import Failure, missing_file_failure
from pkn_cli.output.command_hints import typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import short_ref
from pkn_cli.text_input import text_from_stream
from pkn_protocol.control.items import ITEM, EditRequest, ItemDetail, TextState


def resolve_source(source: str | None) -> tuple[str | None, str | None]:
    """Return `(absolute path, None)` for a file, `(None, text)` for a stream, or two Nones for no source.

    Raises:
        Failure: there is no such file, or the stream has no text.
    """
    if source is None:
        return None, None
    if source == "-" or is_descriptor(source):
        return None, text_from_stream(source)
    path = path_for_daemon(source)
    if not os.path.isfile(path):  # noqa: PTH113
        raise missing_file_failure(source, "name a file, or - for standard input")
    return path, None


def attachment_base_folder(change: EditRequest) -> str | None:
    """Return the folder that relative paths in a new text start from, or None if none is needed."""
    if change.path is not None:
        return os.path.dirname(change.path)  # noqa: PTH120
    text = change.text or change.append or ""
    return os.getcwd() if any(marker in text for marker in ("![", "<img")) else None  # noqa: PTH109


def fetch_editable_item(app: App, item: str, command_name: str) -> ItemDetail:
    """Fetch an item with its complete text, to open it in the editor.

    The error's hint suggests running the command `command_name` with a file instead.

    Raises:
        Failure: the item has no text to edit.
    """
    with StatusLine("fetching", enabled=not app.json):
        reply: JsonObject = app.client.json(ITEM.of(item))
    detail = read(ItemDetail, reply)
    if detail.text is None or detail.text_state is not TextState.WHOLE:
        reason = {
            TextState.CUT: "the text is too long for an editor",
            TextState.UNREACHABLE: "the text is not on this machine, and no online peer has it",
        }.get(detail.text_state, "the content is not a text")
        raise Failure(
            "no-text",
            reason,
            f"give the new content as a file: {typed('{} {} FILE', command_name, short_ref(item))}",
        )
    return detail
