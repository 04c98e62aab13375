"""The files of a home whose daemon may be running."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

_TRIES = 20


def files_with(folder: Path, words: bytes) -> set[Path]:
    """Find the files below a folder that hold some bytes."""
    # The daemon renames the blocks and backups that it has finished. Skipping them could miss the bytes.
    for _ in range(_TRIES):
        with suppress(FileNotFoundError):
            return {path for path in folder.rglob("*") if _holds(path, words)}
    raise AssertionError(f"files in {folder} keep vanishing")


def bytes_in(folder: Path) -> int:
    """Add up the files below a folder. One that is renamed meanwhile may be left out."""
    total = 0
    for path in filter(Path.is_file, folder.rglob("*")):
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def _holds(path: Path, words: bytes) -> bool:
    # The index of the log has only numbers, and Windows lets nobody read its locked bytes.
    return path.name != "pkn.db-shm" and path.is_file() and words in path.read_bytes()
