"""Reading of the files that can exclude other files from an import, such as `.gitignore`."""

from __future__ import annotations

import codecs
from pathlib import Path

from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.files.unreadable import read_error, suppress_missing

_MAX_RULE_FILE_BYTES = 1024 * 1024
"""Limit on a file of rules or settings, far more than people write."""


def read_rule_file(path: Path) -> str | None:
    """Return the text of a file, or None if it is missing. Bytes that are not UTF-8 become surrogates.

    Raises:
        OSError: the file cannot be read, so its rules are unknown.
    """
    with suppress_missing(path), open_regular(path) as file:
        data = file.read(_MAX_RULE_FILE_BYTES + 1)
        if len(data) > _MAX_RULE_FILE_BYTES:
            raise read_error(path, "it is too large")
        # PowerShell's `>` writes UTF-16.
        if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
            return data.decode("utf-16", "replace")
        return data.decode("utf-8-sig", "surrogateescape")
    return None
