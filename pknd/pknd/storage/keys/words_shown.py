"""Note in the home that the user has seen the recovery words, without which a backup is useless."""

from __future__ import annotations

from pathlib import Path

from pknd.base.disk import replace_file
from pknd.storage.keys.secrets import read_author_seed

_NAME = "words-shown"


def note_words_shown(home: Path) -> None:
    replace_file(home / _NAME, b"")


def are_words_unseen(home: Path, keys: Path) -> bool:
    """Tell whether this disk may have the only copy of the words."""
    return not (home / _NAME).exists() and read_author_seed(keys) is not None
