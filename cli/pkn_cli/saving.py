"""Writing of files that are complete or do not exist."""

from __future__ import annotations

import os
import re
import stat
import unicodedata
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

from pkn_cli.failures import Failure
from pkn_cli.output.foreign import REPLACEMENT, sanitized
from pkn_system import system

# NAME_MAX is 255 bytes; the temporary name adds a dot, a process id and an ending.
_STEM_CHARS = 50
# Room for a number behind the name.
_NAME_BYTES = 200
_ENDING_CHARS = 16
_MAX_NUMBERED_COPIES = 10_000
_UNSAFE = re.compile(r'[<>:"|?*]')
_RESERVED = re.compile(r"con|prn|aux|nul|com[0-9¹²³]|lpt[0-9¹²³]", re.IGNORECASE)


def save(target: str, pieces: Iterable[bytes]) -> None:
    """Write `pieces` to a file beside `target`, which replaces `target` once it is on disk.

    A device or pipe is written to directly.

    Raises:
        Failure: `target` is a folder, or its folder does not exist.
        OSError: the disk refused.
    """
    path = Path(target)
    try:
        mode = path.stat().st_mode
    except FileNotFoundError:
        mode = None
    if mode is not None and stat.S_ISDIR(mode):
        raise Failure("is-a-folder", f"'{target}' is a folder", "name a file in it")
    if mode is not None and not stat.S_ISREG(mode):
        with path.open("wb") as special:
            special.writelines(pieces)
        return
    if not path.parent.is_dir():
        raise Failure("no-such-folder", f"there is no folder '{path.parent}'", "create it first")
    # Through a link to its target, as any editor would.
    replace_file(Path(os.path.realpath(path)), pieces, mode)


def save_new(name: str, pieces: Iterable[bytes]) -> str:
    """Write `pieces` to a new file in the working folder, and return its name, which may have a number."""
    part = Path(f".{name[:_STEM_CHARS]}.{os.getpid()}.new")
    try:
        replace_file(part, pieces, None)
        stem, ending = Path(name).stem, Path(name).suffix
        for number in range(1, _MAX_NUMBERED_COPIES):
            path = Path(name if number == 1 else f"{stem} ({number}){ending}")
            try:
                # This creates the file or fails, so that replacing it loses nothing.
                path.open("xb").close()
            except FileExistsError:
                continue
            system.rename(part, path)
            return str(path)
    finally:
        with suppress(FileNotFoundError):
            part.unlink()
    raise Failure(
        "exists",
        f"there are already {_MAX_NUMBERED_COPIES} files called '{name}'",
        "choose a name with -o FILE",
    )


def mark_download(path: Path, warn: Callable[[str], None]) -> None:
    """Have programs distrust a saved content as they do a download, since it may be a stranger's."""
    try:
        if path.is_file():
            system.mark_as_downloaded(path)
    except OSError as error:
        warn(f"the file is not marked as a download, so programs will trust it: {error.strerror}")


def safe_name(name: str, ending: str = "") -> str:
    """Return a file name that every system accepts, and that leads to no other folder.

    `name` is foreign text: a path, a name that Windows reserves, or one that hides its suffix.
    """
    last = re.split(r"[/\\]", unicodedata.normalize("NFC", name))[-1]
    plain = _UNSAFE.sub("_", sanitized(last).replace(REPLACEMENT, "_")).strip(" .")
    if plain.startswith("-") or _RESERVED.fullmatch(plain.partition(".")[0].strip()):
        plain = f"_{plain}"
    stem, own = Path(plain + ending).stem, Path(plain + ending).suffix
    if len(own) > _ENDING_CHARS:
        stem, own = stem + own, ""
    room = _NAME_BYTES - len(own.encode())
    return (stem.encode()[:room].decode("utf-8", "ignore").rstrip(" .") or "item") + own


def replace_file(path: Path, pieces: Iterable[bytes], mode: int | None, *, sync: bool = True) -> None:
    """Write a file whole or not at all. With `sync` it survives a power cut."""
    part = path.with_name(f".{path.name[:_STEM_CHARS]}.{os.getpid()}.part")
    try:
        with part.open("xb") as file:
            if mode is not None:
                part.chmod(stat.S_IMODE(mode))
            file.writelines(pieces)
            file.flush()
            if sync:
                system.sync_file(file.fileno())
        system.rename(part, path)
    except BaseException:
        with suppress(FileNotFoundError):
            part.unlink()
        raise
    if sync:
        system.sync_path(path.parent)
