"""Hints that appear only once."""

import sys
from pathlib import Path

from pkn_cli.output.terminal import is_terminal


def claim_notice(home: Path, name: str) -> bool:
    """Tell whether a hint is due, and note by an empty file in the home that it is being shown.

    If only a script got it, a terminal gets it once more. In a home that is not writable it is always due.
    """
    stamp_file = home / (f".told-{name}" if is_terminal(sys.stderr) else f".told-{name}-piped")
    try:
        stamp_file.touch(mode=0o600, exist_ok=False)
    except OSError as error:
        return not isinstance(error, FileExistsError)
    return True
