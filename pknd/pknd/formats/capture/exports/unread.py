"""Rules that make an archive or another program's export private when it is imported as an ordinary file.

pkn has not looked at the notes inside such a file, and some of them may be private.
"""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.steps import Notice, NoticeCode
from pknd.formats.capture.captured import Captured, CaptureError
from pknd.formats.capture.exports.formats import READABLE, XML_PROLOG, format_of_text, layouts_in, recognise
from pknd.formats.capture.exports.layouts import (
    KEEP_NOTE,
    MATTERMOST_LINE,
    TELEGRAM_CHAT,
    WHATSAPP_LINE,
    Layout,
)
from pknd.formats.capture.exports.unpacked import read_head
from pknd.formats.capture.exports.zips import (
    HEAD_BYTES,
    ZIP_MARK,
    head_text,
    is_document,
    is_encrypted,
    open_zip,
)
from pknd.formats.capture.fields.audience import PRIVATE
from pknd.formats.capture.omissions import OmissionKind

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
    "Slack": ('"type"', '"message"', '"ts"', '"text"'),
    "Zulip": ('"zerver_',),
    "Discord": ('"guild"', '"channel"', '"messages"', '"author"'),
    "Google Chat": ('"messages"', '"creator"', '"created_date"', '"topic_id"'),
    "Messenger": ('"participants"', '"sender_name"', '"timestamp_ms"'),
    "Ghost": ('"db"', '"exported_on"'),
    "Trello": ('"idOrganization"', '"shortLink"'),
    "Claude": ('"chat_messages"', '"uuid"'),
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
"""Programs whose JSON exports pkn cannot read, each with strings that all occur near the file's start."""
_JSON = re.compile(r'\s*(?:\[\s*)?\{\s*"(?!cells"|nbformat|nodes")')
_OTHER_TEXTS = {
    program: re.compile(start, re.DOTALL)
    for program, start in {
        "WordPress": XML_PROLOG + r"<rss\b.*?(?:wordpress\.org/export/|<wp:)",
        "Blogger": XML_PROLOG
        + r"<feed\b.*?(?:blogger\.com,1999:blog-\d+\.archive|schemas\.google\.com/blogger/2018)",
        "XWiki": XML_PROLOG + r"<xwikidoc\b",
        "Jira": XML_PROLOG + r"<entity-engine-xml\b",
        "Mattermost": MATTERMOST_LINE,
        "Telegram": rf'\s*\{{\s*(?:"name"\s*:[^\n]{{0,300}}?,\s*)?{TELEGRAM_CHAT}',
        "WhatsApp": WHATSAPP_LINE
        + r"[^\n]*(?:end-to-end encrypted|Ende-zu-Ende|bout en bout|extremo a extremo)",
        "a mailbox": r"From \S+ +\w{3} \w{3} [^\n]*\n[\w-]+: ",
    }.items()
}
_ORDINARY_NOTE = re.compile(rb"(?:\xef\xbb\xbf)?\s*+(?!From )(?:[^<\[{\s][^,;\t\n]*+(?:\n|\Z)|\Z)")
"""Regex for a first line that rules out an export, so that most notes skip the format detection."""


def with_archive_private(captured: Captured, path: Path) -> Captured:
    """Make a file private if it is an archive or an export, with a warning that says why. Blocking."""
    if captured.audience is not None:
        return captured
    head = read_head(path) if captured.data is None else captured.data[:HEAD_BYTES]
    if captured.media_type == "text/markdown" and _ORDINARY_NOTE.match(head):
        return captured
    found = _described(path, head)
    return captured if found is None else kept_private(captured, *found)


def is_archive_or_export(path: Path) -> bool:
    """Tell whether a file is an archive or an export, which an import keeps private. Blocking."""
    return _described(path, read_head(path)) is not None


def kept_private(captured: Captured, what: str, advice: str = "") -> Captured:
    """Return a copy of an imported file's data that is marked private, with a warning for the user.

    The warning says `what` the file is, such as "an archive", and gives the `advice` on how to import it.
    """
    reason = Notice(f"{what} may hold private notes", code=NoticeCode.UNREAD_ARCHIVE)
    ways = ", or ".join(filter(None, (advice, "publish the file by itself to share it whole")))
    warning = f"it stays private, because {reason}; {ways}"
    return replace(captured, audience=PRIVATE, audience_reason=reason, warnings=(*captured.warnings, warning))


def part_of_export(captured: Captured, layout: Layout, *, is_told: bool) -> Captured:
    """Mark an imported file as private, because it is one of the files of another program's export.

    `layout` names the program. A warning is added, unless `is_told` says that the user already got one.
    """
    if captured.audience == PRIVATE and captured.circle is None:
        return captured
    found = kept_private(captured, f"a part of an export of {layout.program}", _cure(layout))
    return replace(found, circle=None, warnings=captured.warnings if is_told else found.warnings)


def unpacked_omission(layout: Layout) -> OmissionKind:
    """Build the message for an import's report that files from another program's export were kept private.

    It reads like "files of an export of Slack: kept private, because…". `layout` names the program.
    """
    what = f"of an export of {layout.program}"
    outcome = f"kept private, because it may hold {layout.holds}"
    return OmissionKind(f"file {what}", f"files {what}", outcome, _cure(layout) or "pkn cannot read it")


def _cure(layout: Layout) -> str:
    if (known := READABLE.get(layout.program)) is not None:
        return f"import the export's own folder to get its {known.entry}s"
    return "import the program's own archive" if layout.program in ("Joplin", "Bear") else ""


def is_kept_private(captured: Captured) -> bool:
    """Tell whether an imported file was made private for being an archive or another program's export."""
    return NoticeCode.UNREAD_ARCHIVE.marks(captured.audience_reason)


def _described(path: Path, head: bytes) -> tuple[str, str] | None:
    """Describe an archive or export for a warning, such as "an archive that pkn does not understand".

    Also return advice on importing it, or "". Return None for other files. `head` is the file's first bytes.
    """
    name, text = path.name.lower(), head_text(head)
    if head.startswith(ZIP_MARK):
        if is_document(path) and _program_in(path) is None:
            return None
    elif name.endswith(_COMPRESSED_PICTURES):
        return None
    is_archive = _ARCHIVE.match(head) is not None or name.endswith(_ARCHIVE_SUFFIXES)
    if (known := recognise(path) if is_archive else format_of_text(text)) is not None:
        return (
            f"an export that was not unpacked ({known.name})",
            f"import it by name to get its {known.entry}s",
        )
    if is_archive:
        program = _program_in(path) if head.startswith(ZIP_MARK) else None
        return f"an {f'export of {program}' if program else 'archive'} that pkn does not understand", ""
    # Keep writes each note twice, and only the JSON says that it is in the trash.
    if KEEP_NOTE.match(head_text(read_head(path.with_suffix(".json"))) if name.endswith(".html") else text):
        return "a part of a Google Keep export", "import a zip of its folder"
    programs = [program for program, start in _OTHER_TEXTS.items() if start.match(text)]
    if _JSON.match(text) and not name.endswith((".ipynb", ".canvas", ".excalidraw")):
        programs += [
            program for program, marks in _OTHER_EXPORTS.items() if all(one in text for one in marks)
        ]
    if programs:
        return f"an export of {programs[0]} that pkn does not understand", ""
    return ("an export that pkn does not understand", "") if name.endswith(_EXPORT_SUFFIXES) else None


def _program_in(path: Path) -> str | None:
    try:
        with open_zip(path, path.name, checked=False) as archive:
            return None if is_encrypted(archive) else next((one.program for one in layouts_in(archive)), None)
    except (CaptureError, OSError):
        return None
