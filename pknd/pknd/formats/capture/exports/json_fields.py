"""Tolerant reading of JSON in other programs' exports. A value of the wrong type counts as missing."""

from __future__ import annotations

import json
import zipfile
from typing import Any

from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.zips import read_entry

Fields = dict[str, Any]


def read_fields(archive: zipfile.ZipFile, entry: zipfile.ZipInfo, out: ConversionOutput) -> Fields | None:
    """Parse a file in a zip as a JSON object. If it is invalid, tell the user via `out` and return None."""
    try:
        return fields_in(json.loads(read_entry(archive, entry, out.name), strict=False))
    except (ValueError, RecursionError):
        out.failed(entry.filename, "it is not valid JSON; export it again")
        return None


def fields_in(value: object) -> Fields:
    return value if isinstance(value, dict) else {}


def text_in(fields: object, name: str) -> str:
    value = fields_in(fields).get(name)
    return value if isinstance(value, str) else ""


def list_in(fields: object, name: str) -> list[object]:
    value = fields_in(fields).get(name)
    return value if isinstance(value, list) else []
