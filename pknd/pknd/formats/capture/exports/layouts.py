"""Detection of exports that consist of several files, in a folder or in a zip.

Only files that match a program's layout belong to its export. Other files in that folder are ordinary files.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator

from pkn_protocol.values import value_class

CONFLUENCE_HTML, CONFLUENCE_XML = "Confluence HTML", "Confluence XML"
KEEP, SIMPLENOTE = "Google Keep", "Simplenote"
KEEP_NOTE = re.compile(r'\s*\{(?=.*?"isTrashed"\s*:).*?"(?:isPinned|userEditedTimestampUsec)"\s*:', re.DOTALL)
MATTERMOST_LINE = (
    r'\s*\{\s*"type"\s*:\s*"(version|team|channel|user|post|emoji|role|scheme|direct_\w+)"\s*,\s*"\1"\s*:'
)
WHATSAPP_LINE = r"\W{0,3}\d{1,4}[./-]\d\d?[./-]\d{1,4},? \d\d?[:.]\d\d"
TELEGRAM_CHAT = r'"type"\s*:\s*"(?:personal_chat|saved_messages|private_(?:group|supergroup|channel))"'
_TRIED = 3
"""Number of files sampled at each end of a folder listing. Google Photos has a JSON file per picture."""
_MEDIA = r".*\.(?:png|jpe?g|gif|webp|heic|3gp|m4a|aac|amr|opus|mp[34])"
_DAY = r"\d{4}-\d\d-\d\d\.json"
_CHATS = "direct messages and private channels"


@value_class
class Layout:
    """Regular expressions for the file names and file contents that identify one program's export."""

    program: str
    marker: str  # The name of a file that identifies the program.
    content: str  # Found in the beginning of that file.
    members: str  # The names of the files and folders beside it that belong to the export.
    inner: str = ""  # A folder also belongs to it if "folder/entry" matches for one of its entries.
    holds: str = "private notes"
    inner_content: str = ""  # If set, one such entry must have it.


def _all(*marks: str) -> str:
    return r"\A" + "".join(f"(?=.*?{mark})" for mark in marks)


_LAYOUTS = (
    Layout(
        CONFLUENCE_XML,
        r".*\.xml|exportDescriptor\.properties",
        r"\A\s*(?:<[?!][^>]*>\s*)*<hibernate-generic|\A(?!\s*<)"
        + _all("exportType=", "(?:spaceKey|buildNumber)="),
        r"entities\.xml|exportDescriptor\.properties|plugin-data",
        r"attachments/(?:\d+|v4)|config/ehcache\.xml",
        "restricted pages, drafts and trash",
    ),
    Layout(
        CONFLUENCE_HTML,
        r"index\.html|(?:.*_)?\d+\.html",
        _all("id=.main-header", "id=.title-text", r"(?:styles/site\.css|aui-theme-default|by Confluence)"),
        r".*\.html",
        r"attachments/(?:\d+|thumbnails)|images/icons|styles/site\.css|download/(?:temp|resources|attachments)",
        "restricted pages",
    ),
    Layout(
        KEEP,
        r".*\.json",
        rf"\A{KEEP_NOTE.pattern}",
        rf".*\.(?:json|html)|Labels\.txt|{_MEDIA}",
        holds="trash",
    ),
    Layout(
        "Slack",
        r"(?:channels|dms|groups|mpims|users|org_users)\.json",
        r"\A\s*\[",
        r".*\.(?:json|csv|html)|__\w+|attachments|files|lists|canvases|FC[:_].*|[CDG][A-Z0-9]{8,}|mpdm-.*",
        rf"[^/]+/{_DAY}",
        _CHATS,
        inner_content=r'"ts"\s*:',
    ),
    Layout(
        "Slack",
        _DAY,
        _all(r'"ts"\s*:', r'"type"\s*:\s*"message"'),
        rf"{_DAY}|attachments|files",
        holds=_CHATS,
    ),
    Layout("Mattermost", r".*\.jsonl", rf"\A{MATTERMOST_LINE}", "data", holds=_CHATS),
    Layout("Zulip", r"realm\.json", '"zerver_', r".*\.json|uploads|avatars|emoji|realm_icons", holds=_CHATS),
    Layout(
        "Discord", r"channel\.json", _all('"id"', '"(?:recipients|guild)"'), r"messages\.\w+", holds=_CHATS
    ),
    Layout(
        "Telegram",
        r"result\.json|messages\d*\.html|export_results\.html",
        rf'{TELEGRAM_CHAT}|"date_unixtime"|"personal_information"|<title>Exported Data</title>',
        r"messages\d*\.html|chats|lists|photos|files|stickers|contacts|profile_pictures|\w*(?:video|voice)_\w+",
        holds=_CHATS,
    ),
    Layout(
        "WhatsApp",
        r"_chat\.txt|.*WhatsApp.*\.txt",
        rf"\A{WHATSAPP_LINE}",
        r"\d{8}-.*|\w{3}-\d{8}-WA.*",
        holds=_CHATS,
    ),
    Layout(
        "ChatGPT",
        r"conversations(?:-\d+)?\.json",
        _all('"mapping"', '"create_time"'),
        r".*\.json|chat\.html|(?:file|user)[-_].*|dalle-generations|[0-9a-f-]{36}",
        holds="private conversations",
    ),
    Layout(
        "Outline JSON", r"metadata\.json", '"exportVersion"', r".*\.json|uploads", holds="private collections"
    ),
    Layout(
        "BookStack", r"data\.json", _all('"exported_at"', '"instance"'), "files", holds="restricted pages"
    ),
    Layout(
        "Day One", r".*\.json", _all('"metadata"', '"entries"', '"creationDate"'), "photos|videos|audios|pdfs"
    ),
    Layout("Standard Notes", r"Standard Notes Backup.*\.txt", '"items"', "Items"),
    Layout(
        "Joplin",
        r"[0-9a-f]{32}\.md",
        r"^id: [0-9a-f]{32}\s.*^type_: \d",
        r"[0-9a-f]{32}\.md|resources",
        holds="trash",
    ),
    Layout(
        "Bear",
        r"info\.json",
        _all("shinyfrog", r'"(?:trashed|locked|encrypted)"\s*:\s*(?:1|true)'),
        r"text\.\w+|assets",
        holds="trash and locked notes",
    ),
    # Drive's files and photos are the user's ordinary ones.
    Layout(
        "Google Takeout",
        r"archive_browser\.html",
        "Google",
        r"(?!Drive$|Google [PF]h?otos$).*",
        holds="mail and chats",
    ),
)
_SIMPLENOTE = Layout(SIMPLENOTE, "", "", r"source|trash|.*\.txt", holds="trash")
_ANY_MARKER = re.compile("|".join(one.marker for one in _LAYOUTS))


def exports_among(
    entries_of: Callable[[str], Collection[str]], head_of: Callable[[str], str]
) -> Iterator[tuple[Layout, frozenset[str]]]:
    """Detect other programs' exports in a folder, which is read through the two given functions.

    `entries_of(name)` lists a subfolder ("" is the folder itself). `head_of(name)` reads a file's start.
    Yield each export's `Layout`, and the names of the files and subfolders that belong to the export.
    """
    names = entries_of("")
    if "source" in names and '"activeNotes"' in head_of("source/notes.json"):
        yield _SIMPLENOTE, frozenset(filter(re.compile(_SIMPLENOTE.members).fullmatch, names))
    candidates = sorted(filter(_ANY_MARKER.fullmatch, names))
    # Beside Confluence's attachments, its dump may have any name.
    is_attached = "attachments" in names and any(map(str.isdigit, entries_of("attachments")))
    if not (candidates or is_attached):
        return
    for one in _LAYOUTS:
        named = list(filter(re.compile(one.marker).fullmatch, candidates))
        if is_attached and one.program == CONFLUENCE_XML:
            named = sorted(names)
        usual = [name for name in named if re.fullmatch(one.members, name)]
        tried = {*named[:_TRIED], *named[-_TRIED:], *usual[:_TRIED]}
        markers = {name for name in tried if re.search(one.content, head_of(name), re.DOTALL | re.MULTILINE)}
        if not markers or (one.program == KEEP and 2 * len(markers) <= len(tried)):
            continue
        paths = (f"{name}/{entry}" for name in (names if one.inner else ()) for entry in entries_of(name))
        entries = list(filter(re.compile(one.inner).fullmatch, paths))
        if one.inner_content and not any(re.search(one.inner_content, head_of(path)) for path in entries):
            continue
        inner = {path.partition("/")[0] for path in entries}
        # A single page that somebody saved from Confluence is an ordinary file.
        if one.program != CONFLUENCE_HTML or inner or "index.html" in markers:
            yield one, frozenset((*markers, *inner, *filter(re.compile(one.members).fullmatch, names)))
