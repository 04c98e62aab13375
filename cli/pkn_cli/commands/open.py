"""`pkn open`."""

import shutil
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.safe_text import sanitized
from pkn_cli.own_files import find_own_file
from pkn_cli.saving import mark_download, safe_name, save_file
from pkn_protocol.control.items import ITEM, PAYLOAD, ItemDetail, ShowOptions
from pkn_protocol.mails import name_for_saving
from pkn_system import system

_TEMP_FOLDER_PREFIX = "pkn-open-"
_MAX_COPY_AGE_SECONDS = 24 * 3600
"""Age at which `pkn open` deletes its temporary copy of an item.

A younger copy may still be open in another program.
"""
_SAFE_SUFFIXES_BY_TYPE = {
    "application/pdf": (".pdf",),
    "application/ogg": (".ogg", ".oga", ".ogv"),
    "application/epub+zip": (".epub",),
    "application/rtf": (".rtf",),
    "application/vnd.oasis.opendocument.text": (".odt",),
    "application/vnd.oasis.opendocument.spreadsheet": (".ods",),
    "application/vnd.oasis.opendocument.presentation": (".odp",),
    "application/vnd.openxmlformats-officedocument.wordprocessingml.document": (".docx",),
    "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet": (".xlsx",),
    "application/vnd.openxmlformats-officedocument.presentationml.presentation": (".pptx",),
    "audio/flac": (".flac",),
    "audio/mpeg": (".mp3",),
    "audio/mp4": (".m4a",),
    "audio/ogg": (".ogg", ".oga", ".opus"),
    "audio/wav": (".wav",),
    "audio/wave": (".wav",),
    "audio/x-wav": (".wav",),
    "image/avif": (".avif",),
    "image/bmp": (".bmp",),
    "image/gif": (".gif",),
    "image/heic": (".heic", ".heif"),
    "image/jpeg": (".jpg", ".jpeg"),
    "image/png": (".png",),
    "image/tiff": (".tif", ".tiff", ".dng"),
    "image/webp": (".webp",),
    "text/calendar": (".ics",),
    "text/csv": (".csv",),
    "text/markdown": (".md", ".markdown"),
    "text/plain": (".txt",),
    "video/mp4": (".mp4", ".m4v", ".m4a"),
    "video/quicktime": (".mov",),
    "video/webm": (".webm",),
    "video/x-matroska": (".mkv",),
}
"""File suffixes by media type, for the types that programs display but do not execute.

The usual suffix of each type comes first.
"""
_SAFE_SUFFIXES = frozenset().union(*_SAFE_SUFFIXES_BY_TYPE.values())


@command(
    "open",
    prints="the path of your file, or of the temporary copy with its size.",
    examples=["pkn open h2kq7xmv3a"],
)
@click.argument("item")
def open_item(app: App, item: str) -> None:
    """Open the content of an item in your system's program.

    This works for pictures, recordings, films, PDFs, texts and documents. Scripts, programs, web pages and
    other content that could run are refused. On a terminal, the program gets your own file of a followed
    folder. Otherwise it gets a temporary copy, which a later pkn open deletes.
    """
    detail = app.client.call(ITEM.of(item), ShowOptions(fetch=False))
    name = _choose_file_name(item, detail)
    opener = _find_opener()
    if file := find_own_file(app, item, lambda file: Path(file.path or "").suffix.lower() in _SAFE_SUFFIXES):
        opener(file)
        app.say(sanitized(str(file)))
        return
    _delete_old_copies()
    folder = Path(tempfile.mkdtemp(prefix=_TEMP_FOLDER_PREFIX))
    path = folder / name
    try:
        with (
            StatusLine("fetching", enabled=not app.json) as status_line,
            app.client.open(PAYLOAD.of(item)) as content,
        ):
            save_file(str(path), status_line.track_transfer(content.pieces(), content.size))
        mark_download(path, app.note)
        path.chmod(0o400)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    opener(path)
    if app.json:
        app.print_json({"path": str(path), "size": detail.size, "media_type": detail.media_type})
    else:
        app.say(f"{sanitized(str(path))}  {size(detail.size)}")


def _choose_file_name(item: str, detail: ItemDetail) -> str:
    """Return a safe file name with a suffix that fits the item's media type.

    Raises:
        Failure: the item has no content, or opening its media type could execute code.
    """
    if not detail.size:
        raise Failure(
            "no-payload", f"'{detail.title}' has no content", f"to read it: {typed('show {}', item)}"
        )
    suffixes = _SAFE_SUFFIXES_BY_TYPE.get((detail.media_type or "").partition(";")[0].strip())
    if suffixes is None:
        raise Failure(
            "could-run",
            f"pkn does not open {detail.media_type or 'this type'}, because it could run",
            f"to save it: {typed('get {} --save', item)}",
        )
    name = Path(safe_name(name_for_saving(detail.name or detail.title, detail.title)))
    suffix = name.suffix.lower()
    return (
        name.name if suffix in suffixes else safe_name(name.stem if detail.name else name.name, suffixes[0])
    )


def _find_opener() -> Callable[[Path], None]:
    try:
        return system.file_opener()
    except FileNotFoundError as error:
        raise Failure(
            "no-opener",
            f"this system has no {error.filename}",
            f"to save the content: {typed('get ITEM --save')}",
        ) from None


def _delete_old_copies() -> None:
    """Delete copies that are older than a day."""
    for folder in Path(tempfile.gettempdir()).glob(f"{_TEMP_FOLDER_PREFIX}*"):
        with suppress(OSError):
            is_old = folder.lstat().st_mtime < time.time() - _MAX_COPY_AGE_SECONDS  # noqa: TID251
            if is_old and not folder.is_symlink() and system.is_own(folder):
                for copy in folder.iterdir():
                    copy.chmod(0o700)  # Windows deletes no read-only file
                shutil.rmtree(folder)
