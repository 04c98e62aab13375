"""Files that were deleted from a followed folder while their items stay shared."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert
from pkn_protocol.control.work import GoneFile
from pkn_protocol.records.ids import parse_cid
from pknd.formats.capture.files.reading import format_path
from pknd.storage.environment import Environment
from pknd.storage.store.sources.deleted_files import (
    items_without_files,
    set_items_without_files,
    shared_without_files,
)


async def record_deleted_files(env: Environment, folder: Path, files: Sequence[GoneFile]) -> None:
    """Store which items of a followed folder have lost their files, for the status and the news."""
    items = {parse_cid(file.id) for file in files}
    if items != await env.store.read(partial(items_without_files, folder=folder)):
        await env.store.write(partial(set_items_without_files, folder=folder, items=items, now=env.now()))


async def deleted_file_alerts(env: Environment) -> list[Alert]:
    """Name the deleted files whose items others can still read. It is no fault, as the user may want that."""
    files = await env.store.read(shared_without_files)
    if not files:
        return []
    path = format_path(files[0].path)
    text = f"{path} was deleted from a followed folder, and is still shared"
    if len(files) > 1:
        text = f"{path} and {len(files) - 1} more were deleted from a followed folder, and are still shared"
    return [AlertKind.FOLDER_DELETED_FILE.note(text, since=min(file.noticed for file in files))]
