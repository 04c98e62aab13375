"""Models that have been converted to CTranslate2's format, and are kept for the next start."""

import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from pkn_system import system


def load_converted[Model](
    folder: Path, convert: Callable[[Path], None], load: Callable[[Path], Model]
) -> Model:
    """Load the converted model in `folder`, and convert it first if it is missing or damaged.

    The folder's name must change with the original. A conversion deletes the folder's siblings, which are
    earlier models for the same job.
    """
    if folder.is_dir():
        # The libraries raise plain exceptions. If the cause lasts, the second attempt reports it.
        with suppress(Exception):
            return load(folder)
    shutil.rmtree(folder.parent, ignore_errors=True)
    unfinished = folder.with_suffix(".new")
    unfinished.mkdir(parents=True)
    convert(unfinished)
    for path in unfinished.iterdir():
        with path.open("r+b") as file:
            system.sync_file(file.fileno())
    system.rename(unfinished, folder)
    return load(folder)
