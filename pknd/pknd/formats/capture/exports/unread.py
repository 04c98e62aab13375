"""Privacy for archives and exports that pkn imports without unpacking. They may contain private notes."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

from pknd.formats.capture.captured import Captured
from pknd.formats.capture.exports.formats import format_of_text, head_text, read_head, recognise
from pknd.formats.capture.exports.keep import KEEP_NOTE
from pknd.formats.capture.exports.zips import HEAD_BYTES, ZIP_MARK, is_document
from pknd.formats.capture.fields.audience import PRIVATE

_ARCHIVE = re.compile(
    rb"""PK(?:\x03\x04|\x07\x08) | 7z\xbc\xaf | Rar!\x1a | MSCF\0 | xar!\0 | !<arch>\n | StuffIt\ \( | MSWIM\0
    | \x1f[\x8b\x9d] | BZh[1-9]1AY | \xfd7zXZ | \x28\xb5\x2f\xfd | \x04\x22\x4d\x18 | LZIP\x01  # compressed
    | 07070[127][0-9A-Fa-f]{70} | ..-lh[0-7d]- | .{257}ustar(?:\0|\ \ \0)                    # cpio, LHA, tar
    | \#\ v[23]\ git\ bundle\n""",
    re.VERBOSE | re.DOTALL,
)
_ARCHIVE_SUFFIXES = (".zip", ".tar", ".tgz", ".7z", ".rar", ".iso", ".dmg", ".lzma", ".br", ".cpio", ".arj")
"""Suffixes for recognising archives that are damaged or have no magic number."""
_EXPORT_SUFFIXES = (".enex", ".jex", ".one", ".mbox", ".pst", ".ctb", ".ctd", ".jsonlz4")
_COMPRESSED_PICTURES = (".svgz", ".emz", ".wmz", ".dia", ".xopp", ".blend")
_OTHER_EXPORTS = {
    "WordPress": ("<rss", "wordpress.org/export/"),
    "MediaWiki": ("<mediawiki", "/xml/export-"),
    "Simplenote": ('"activeNotes"',),
    "Standard Notes": ('"items"', '"content_type"', '"uuid"'),
    "Roam": ('"children"', '"string"', '"edit-time"'),
    "Logseq": ('"blocks"', '"page-name"'),
    "Day One": ('"metadata"', '"entries"', '"creationDate"'),
    "TiddlyWiki": ('"title"', '"text"', '"created"', '"modified"'),
    "Reflect": ('"export_version"', '"notes"'),
    "Turtl": ('"boards"', '"space_id"'),
    "Firefox": ('"text/x-moz-place',),
    "Chrome": ('"roots"', '"bookmark_bar"'),
    "wallabag": ('"is_archived"', '"is_starred"'),
    "ChatGPT": ('"mapping"', '"create_time"'),
    "Telegram": ('"messages"', '"date_unixtime"'),
}
"""Export formats that pkn cannot read, with the strings that identify each one's beginning."""
_RISK = "may hold private notes"


def with_archive_private(captured: Captured, path: Path) -> Captured:
    """Make a file private if it is an archive or an export, with a warning that says why. Blocking."""
    if captured.audience is not None or captured.media_type == "text/markdown":
        return captured
    head = read_head(path) if captured.data is None else captured.data[:HEAD_BYTES]
    found = _described(path, head)
    return captured if found is None else kept_private(captured, *found)


def kept_private(captured: Captured, what: str, advice: str = "") -> Captured:
    """Mark an imported file as private. Add a warning that tells the user why."""
    reason = f"{what} {_RISK}"  # `what` is a phrase such as "an archive"
    ways = ", or ".join(filter(None, (advice, "publish the file by itself to share it whole")))
    warning = f"it stays private, because {reason}; {ways}"
    return replace(captured, audience=PRIVATE, audience_reason=reason, warnings=(*captured.warnings, warning))


def is_kept_private(captured: Captured) -> bool:
    """Tell whether a file is private only because it is an unopened archive or export."""
    return captured.audience_reason.endswith(_RISK)


def _described(path: Path, head: bytes) -> tuple[str, str] | None:
    """Describe an archive or export for the user. Return the description and advice on importing it."""
    name, text = path.name.lower(), head_text(head)
    if name.endswith(_COMPRESSED_PICTURES) or (head.startswith(ZIP_MARK) and is_document(path)):
        return None
    is_archive = _ARCHIVE.match(head) is not None or name.endswith(_ARCHIVE_SUFFIXES)
    if (known := recognise(path) if is_archive else format_of_text(text)) is not None:
        return (
            f"an export that was not unpacked ({known.name})",
            f"import it by name to get its {known.entry}s",
        )
    if is_archive:
        return "an archive that pkn does not understand", "unpack it and import the folder"
    # Keep writes each note twice, and only the JSON says that it is in the trash.
    if KEEP_NOTE.match(head_text(read_head(path.with_suffix(".json"))) if name.endswith(".html") else text):
        return "a part of a Google Keep export", "import a zip of its folder"
    if text.lstrip().startswith(("{", "[", "<")) and name.endswith((".json", ".xml", ".txt", "bookmarks")):
        for program, marks in _OTHER_EXPORTS.items():
            if all(mark in text for mark in marks):
                return f"an export of {program} that pkn does not understand", ""
    return ("an export that pkn does not understand", "") if name.endswith(_EXPORT_SUFFIXES) else None
