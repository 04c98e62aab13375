"""The programs whose exports pkn recognises, one row each. The first sign that fits decides.

To add a program, add its row. To read its export too, give the sign a `Format`.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TypeVar

from pknd.formats.capture.exports.bookmark_tables import convert_csv_bookmarks
from pknd.formats.capture.exports.confluence.dump_export import convert_confluence_csv, convert_confluence_xml
from pknd.formats.capture.exports.confluence.html_export import convert_confluence_html
from pknd.formats.capture.exports.evernote import convert_evernote
from pknd.formats.capture.exports.joplin import convert_joplin, is_joplin
from pknd.formats.capture.exports.keep import KEEP_NOTE, convert_keep, convert_keep_tgz, keep_folder_in_tgz
from pknd.formats.capture.exports.mediawiki import convert_mediawiki
from pknd.formats.capture.exports.netscape import convert_html_bookmarks
from pknd.formats.capture.exports.notion import convert_notion
from pknd.formats.capture.exports.pinboard import convert_pinboard
from pknd.formats.capture.exports.signs import (
    Archive,
    Cut,
    ExportLayout,
    Format,
    Program,
    Text,
    ZipEntryPattern,
)
from pknd.formats.capture.exports.simplenote import convert_simplenote
from pknd.formats.capture.exports.team import convert_team
from pknd.formats.capture.exports.textbundles import convert_textbundles
from pknd.formats.capture.exports.vault import convert_vault
from pknd.formats.capture.exports.zips import GZIP_MARK

_Sign = TypeVar("_Sign")

XML_PROLOG = r"\s*+(?>(?><\?[^>]*+>|<!--.*?-->|<!DOCTYPE[^>\[]*+(?:\[.*?\]\s*)?>)\s*+)*+"
"""Regex for the text before an XML root element: declarations, comments and a DOCTYPE."""
_NETSCAPE = (
    r"(?>\s*+<(?:\?[^>]*+|!--.*?--)>)*+\s*+<!DOCTYPE\s+NETSCAPE-Bookmark-file"
    # Without that line, by the attributes or the unclosed tags that only such files have.
    r"|\s*+<(?:[!?]|(?:html|head|meta|title|h1|dl|dt)\b)(?:(?!<(?:pre|code|textarea)\b).)*?"
    r"(?:<DT>\s*<(?:A|H3)\s[^<>]*\b(?:ADD_DATE|PRIVATE|TOREAD)=|<DL>\s*<p>\s*<DT>\s*<(?:A|H3)\b)"
)


def _all(*marks: str) -> str:
    return r"\A" + "".join(f"(?=.*?{mark})" for mark in marks)


def _json(*strings: str) -> str:
    """Build a regex for JSON that has all these strings, and is no notebook or canvas."""
    return r'\A(?=\s*(?:\[\s*)?\{\s*"(?!cells"|nbformat|nodes"))' + _all(*(f'"{one}"' for one in strings))


def _columns(*names: str) -> str:
    """Build a regex for a CSV text whose first row has these names."""
    return r"(?i)\A" + "".join(rf'(?=(?:[^\r\n]*[,;\t])?[ "]*{name}[ "]*(?![^,;\t\r\n]))' for name in names)


def _table(program: str, *columns: str) -> Text:
    known = Format(f"{program} export", program.lower(), "bookmark", convert_csv_bookmarks)
    return Text(_columns("title", "url", *columns), known)


def _bookmarks(program: str, mark: str, what: str = "export", start: str = _NETSCAPE) -> Text:
    known = Format(f"{program} {what}", program.lower(), "bookmark", convert_html_bookmarks)
    return Text(f"(?i)(?={start}).*?(?:{mark})", known)


def _files(name: str, content: str, *members: str, descriptor: str = "") -> ExportLayout:
    return ExportLayout(((name, content),), members, descriptor=descriptor)


def _dump(known: Format, *marks: tuple[str, str]) -> ExportLayout:
    members = (_DESCRIPTOR, r"entities\.xml|\w+\.csv(?:\.gz)?|plugin-data")
    folders = (f"{_ATTACHED}|v4", r"config/ehcache\.xml", "whiteboards/data")
    return ExportLayout(marks, members + folders, known, rf"{_DESCRIPTOR}|attachments|bodycontent\.csv.*")


def _space(page: str, *beside: str) -> ExportLayout:
    frame = _all("id=.main-header", "id=.title-text", r"(?:styles/site\.css|aui-theme-default|by Confluence)")
    return ExportLayout(
        ((page, frame), *((path, "") for path in beside)), (r".*\.html", *_ASSETS), CONFLUENCE_HTML, ".*"
    )


def _notion(*paths: str) -> ExportLayout:
    members = (r"index\.html|.* [0-9a-f]{32}",)
    return ExportLayout(
        tuple((path, "") for path in paths), members, _NOTION, pages=r".*(?:\.md|[0-9a-f]{32}\.html)"
    )


NOTES = Format("Archive of notes", "notes", "note", convert_vault, is_folder=True)
_OBSIDIAN = Format(
    "Obsidian vault", "obsidian", "note", partial(convert_vault, is_known=True), is_folder=True
)
CONFLUENCE_HTML = Format(
    "Confluence HTML export", "confluence", "page", convert_confluence_html, is_wiki=True
)
_XML = Format("Confluence XML export", "confluence", "page", convert_confluence_xml, is_wiki=True)
_CSV = Format("Confluence CSV export", "confluence", "page", convert_confluence_csv, is_wiki=True)
_TEAM = Format("Team export", "team", "page", convert_team, is_wiki=True)
_MEDIAWIKI = Format("MediaWiki dump", "mediawiki", "page", convert_mediawiki, is_wiki=True)
_EVERNOTE = Format("Evernote export", "evernote", "note", convert_evernote, has_ids=False)
_JOPLIN = Format("Joplin export", "joplin", "note", convert_joplin)
_NOTION = Format("Notion export", "notion", "page", convert_notion)
_PINBOARD = Format("Pinboard export", "pinboard", "bookmark", convert_pinboard)
_KEEP = Format("Google Keep export", "keep", "note", convert_keep, has_ids=False)
_SIMPLENOTE = Format("Simplenote export", "simplenote", "note", convert_simplenote)
_BUNDLES = Format("Archive of TextBundles", "textbundle", "note", convert_textbundles)

_CHATS = "direct messages and private channels"
_DESCRIPTOR = r"exportDescriptor\.properties(?:\.gz)?"
_ATTACHED = r"attachments/(?!(?:19|20)\d\d$)\d+"
"""Confluence files attachments by page id, and people file them by year."""
_ASSETS = (
    f"{_ATTACHED}|thumbnails",
    "images/icons",
    r"styles/site\.css",
    "download/temp|resources|attachments",
)
_MEDIA = r".*\.(?:png|jpe?g|gif|webp|heic|3gp|m4a|aac|amr|opus|mp[34])"
_DAY = r"\d{4}-\d\d-\d\d\.json"
_MATTERMOST_TYPES = r"version|team|channel|user|post|emoji|role|scheme|direct_\w+"
_TELEGRAM_CHAT = r'"type"\s*:\s*"(?:personal_chat|saved_messages|private_(?:group|supergroup|channel))"'

_PROGRAMS = (
    Program(
        "pkn",
        ExportLayout(((r"pkn-team\.json", ""),), (".*",), _TEAM),
        Cut("pkn-team"),
        holds="a team's pages",
    ),
    Program(
        "Confluence",
        _dump(_XML, (r"entities\.xml", _entities := rf"\A{XML_PROLOG}<hibernate-generic[\s>]")),
        _dump(_CSV, (_DESCRIPTOR, "(?i)^exportFormat=csv")),
        _dump(
            _CSV,
            (r"(?:body)?content\.csv(?:\.gz)?", _rows := _columns("contentid", "(?:bodytypeid|prevver)")),
        ),
        _dump(_CSV, (_DESCRIPTOR, ""), (r"(?:body)?content\.csv(?:\.gz)?", "")),
        _dump(_XML, (_DESCRIPTOR, "^(?:exportType|spaceKey)=")),
        _dump(_XML, (_ATTACHED, ""), (".*", _entities)),
        _space(r"index\.html"),
        # A single page that was saved from Confluence is an ordinary file.
        *(_space(r"(?:.*_)?\d+\.html", path) for path in _ASSETS),
        ExportLayout(((r".*\.xml", _entities),), (), _XML),
        # While an export is being unpacked in a followed folder, any part may be the first.
        _files(rf"{_ATTACHED}/\d+/\d+", "."),
        _files(r"(?:AO_[0-9A-F]{6}_\w+|bodycontent|content_perm(?:_set)?)\.csv(?:\.gz)?", ""),
        Text(_entities, _XML),
        Text(_rows),
        Text(_columns("task_status", "assignee_user_key")),
        Text(_columns("user_key", "lower_username")),
        Text(_columns("spaceid", "spacekey", "homepage")),
        Cut(rf"{_DESCRIPTOR}|entities\.xml|AO_[0-9A-F]{{6}}_|content_perm|(?:content|spaces)\.csv"),
        Cut(r"attachments/\d+/|_\d+\.html|styles/site\.css|images/icons/"),
        holds="restricted pages, drafts and trash",
    ),
    Program("MediaWiki", Text(XML_PROLOG + r"<mediawiki[\s>]", _MEDIAWIKI)),
    Program("Evernote", Text(rf"(?i){XML_PROLOG}<en-export[\s>]", _EVERNOTE)),
    Program("Shaarli", _bookmarks("Shaarli", "<H1>Shaarli export|<TITLE>[^<]*Shaarli")),
    Program(
        "Pinboard",
        _bookmarks("Pinboard", "<TITLE>Pinboard Bookmarks"),
        Text(XML_PROLOG + r"<posts\b[^>]*>\s*<post\s[^>]*\bhref=", _PINBOARD),
        Text(r'\s*\[\s*\{(?=.*?"href"\s*:)(?=.*?"description"\s*:).*?"extended"\s*:', _PINBOARD),
    ),
    Program("linkding", _bookmarks("linkding", 'PRIVATE="[01]" TOREAD="[01]" TAGS=')),
    Program("a browser", _bookmarks("Browser", "", "bookmarks")),
    Program(
        "Pocket",
        _bookmarks("Pocket", "", start=".{0,500}?<title>Pocket Export</title>"),
        _table("Pocket", "time_added", "status"),
    ),
    Program("Instapaper", _table("Instapaper", "selection", "folder")),
    Program("Raindrop", _table("Raindrop", "excerpt", "cover", "created")),
    Program("Readwise", _table("Readwise", "document tags", "saved date")),
    Program(
        "Simplenote",
        Text(_notes := _json("activeNotes")),
        ExportLayout(((r"source/notes\.json", _notes),), (r"trash|.*\.txt",), _SIMPLENOTE, "source"),
        Cut(r"source/notes\.json"),
        holds="trash",
    ),
    Program(
        "Google Keep",
        Text(_note := rf"\A{KEEP_NOTE.pattern}"),
        ExportLayout(
            ((r".*\.json", _note),),
            (rf".*\.(?:json|html)|Labels\.txt|{_MEDIA}",),
            _KEEP,
            r"Labels\.txt",
            is_uniform=True,
        ),
        Archive(GZIP_MARK, keep_folder_in_tgz, replace(_KEEP, convert=convert_keep_tgz)),
        holds="trash",
    ),
    Program(
        "Joplin",
        Archive(rb"(?=.{257}ustar)(?:(?:\./)?[0-9a-f]{32}\.md\0|resources/)", is_joplin, _JOPLIN),
        _files(_id := r"[0-9a-f]{32}\.md", r"^id: [0-9a-f]{32}\s.*^type_: \d", _id, "resources"),
        holds="trash",
    ),
    Program(
        "Slack",
        Text(_json("type", "message", "ts", "text")),
        ExportLayout(
            (
                (r"(?:channels|dms|groups|mpims|users|org_users)\.json", r"\A\s*\["),
                (f".*/{_DAY}", r'"ts"\s*:'),
            ),
            (
                r".*\.(?:json|csv|html)|__\w+|attachments|files|lists|canvases",
                "FC[:_].*|[CDG][A-Z0-9]{8,}|mpdm-.*",
                f".*/{_DAY}",
            ),
            descriptor=".*",
        ),
        _files(_DAY, _all(r'"ts"\s*:', r'"type"\s*:\s*"message"'), _DAY, "attachments|files"),
        holds=_CHATS,
    ),
    Program(
        "Mattermost",
        Text(_line := rf'\A\s*\{{\s*"type"\s*:\s*"({_MATTERMOST_TYPES})"\s*,\s*"\1"\s*:'),
        _files(r".*\.jsonl", _line, "data", descriptor=r"import\.jsonl"),
        holds=_CHATS,
    ),
    Program(
        "Zulip",
        Text(_realm := _json(r"zerver_\w+")),
        _files(r"realm\.json", _realm, r".*\.json|uploads|avatars|emoji|realm_icons", descriptor=".*"),
        holds=_CHATS,
    ),
    Program(
        "Discord",
        Text(_json("guild", "channel", "messages", "author")),
        _files(
            r"channel\.json", _json("id", "(?:recipients|guild)"), r"messages\.\w+", descriptor="messages.*"
        ),
        holds=_CHATS,
    ),
    Program(
        "Telegram",
        Text(rf'\s*\{{\s*(?:"name"\s*:[^\n]{{0,300}}?,\s*)?{_TELEGRAM_CHAT}'),
        Text(_json("messages", "date_unixtime")),
        _files(
            r"result\.json|messages\d*\.html|export_results\.html",
            rf'{_TELEGRAM_CHAT}|"date_unixtime"|"personal_information"|<title>Exported Data</title>',
            r"messages\d*\.html|chats|lists|photos|files|stickers|contacts|profile_pictures|\w*(?:video|voice)_\w+",
            descriptor=r"(?!result\.json).*",
        ),
        holds=_CHATS,
    ),
    Program(
        "WhatsApp",
        _files(
            r"_chat\.txt|.*WhatsApp.*\.txt",
            _time := r"\A\W{0,3}\d{1,4}[./-]\d\d?[./-]\d{1,4},? \d\d?[:.]\d\d",
            r"\d{8}-.*|\w{3}-\d{8}-WA.*",
            descriptor=r"_chat\.txt",
        ),
        Text(_time + r"[^\n]*(?:end-to-end encrypted|Ende-zu-Ende|bout en bout|extremo a extremo)"),
        holds=_CHATS,
    ),
    Program(
        "ChatGPT",
        Text(_chats := _json("mapping", "create_time")),
        _files(
            r"conversations(?:-\d+)?\.json",
            _chats,
            r".*\.json|chat\.html|(?:file|user)[-_].*|dalle-generations|[0-9a-f-]{36}",
            descriptor=r"chat\.html|user\.json",
        ),
        holds="private conversations",
    ),
    Program(
        "Claude",
        Text(_talks := _json("chat_messages", "uuid")),
        _files(r"conversations\.json", _talks, r"(?:users|projects|memories)\.json"),
        holds="private conversations",
    ),
    Program(
        "Outline",
        _files(r"metadata\.json", '"exportVersion"', r".*\.json|uploads", descriptor=".*"),
        holds="private collections",
    ),
    Program(
        "BookStack",
        _files(r"data\.json", _json("exported_at", "instance"), "files", descriptor="files"),
        holds="restricted pages",
    ),
    Program(
        "Day One",
        Text(_journal := _json("metadata", "entries", "creationDate")),
        _files(r".*\.json", _journal, "photos|videos|audios|pdfs"),
    ),
    Program(
        "Standard Notes",
        Text(_json("items", "content_type", "uuid")),
        _files(r"Standard Notes Backup.*\.txt", '"items"', "Items", descriptor="Items"),
    ),
    Program(
        "Google Takeout",
        # Drive's files and photos are the user's ordinary ones.
        ExportLayout(
            ((r"archive_browser\.html", "Google"),), (r"(?!Drive$|Google [PF]h?otos$).*",), foreign=".*"
        ),
        Cut("Takeout/"),
        holds="mail and chats",
    ),
    Program(
        "Notion",
        _notion(_page := r".* [0-9a-f]{32}(?:_all)?\.(?:md|html|csv)"),
        _notion(r"index\.html|Private & Shared", f".*/{_page}"),
        _notion(r"(?:.*_)?Export(?:Block-.+|-.+-Part-\d+|-[0-9a-f-]{36})\.zip"),
        ZipEntryPattern(r"(?: |Export-.*/)[0-9a-f]{32}(?:_all)?\.(?:md|html|csv)$", _NOTION),
        Cut("ExportBlock-|Export-[0-9a-f]{8}| [0-9a-f]{32}"),
    ),
    Program("Obsidian", ZipEntryPattern(r"(?:^|/)\.obsidian/", _OBSIDIAN), Cut(r"\.obsidian/")),
    Program(
        "Bear or Ulysses",
        ZipEntryPattern(r"\.textbundle/text\.", _BUNDLES),
        _files(r"info\.json", _all("shinyfrog", r'"(?:trashed|locked|encrypted)"\s*:\s*(?:1|true)'), ".*"),
        ExportLayout(
            ((r".*\.textbundle/text\..*", ""),),
            (r"(?:backup|tags)\.json",),
            _BUNDLES,
            foreign=".*",
            pages=r"text\..*",
        ),
        Cut(r"\.textbundle/"),
        holds="trash and locked notes",
    ),
    Program("WordPress", Text(XML_PROLOG + r"<rss\b.*?(?:wordpress\.org/export/|<wp:)")),
    Program(
        "Blogger",
        Text(XML_PROLOG + r"<feed\b.*?(?:blogger\.com,1999:blog-\d+\.archive|google\.com/blogger/2018)"),
    ),
    Program("XWiki", Text(XML_PROLOG + r"<xwikidoc\b")),
    Program(
        "Jira",
        Text(_issues := rf"\A{XML_PROLOG}<entity-engine-xml\b"),
        _files(r"entities\.xml", _issues, r"activeobjects\.xml|data|logos"),
    ),
    Program("a mailbox", Text(r"From \S+ +\w{3} \w{3} [^\n]*\n[\w-]+: ")),
    Program("Google Chat", Text(_json("messages", "creator", "created_date", "topic_id"))),
    Program(
        "Messenger",
        Text(_thread := _json("participants", "sender_name", "timestamp_ms")),
        _files(r"message_\d+\.json", _thread, "photos|videos|audio|files|gifs"),
    ),
    Program("Ghost", Text(_json("db", "exported_on"))),
    Program("Trello", Text(_json("idOrganization", "shortLink"))),
    Program("Roam", Text(_json("children", "string", "edit-time"))),
    Program("Logseq", Text(_json("blocks", "page-name"))),
    Program("TiddlyWiki", Text(_json("title", "text", "created", "modified"))),
    Program("Reflect", Text(_json("export_version", "notes"))),
    Program("Turtl", Text(_json("boards", "space_id"))),
    Program("Firefox", Text(_json(r"text/x-moz-place[\w-]*"))),
    Program("Chrome", Text(_json("roots", "bookmark_bar"))),
    Program("wallabag", Text(_json("is_archived", "is_starred"))),
)


def signs_of(kind: type[_Sign]) -> list[tuple[Program, _Sign]]:
    """List all signs of one kind, each after its program."""
    return [(program, sign) for program in _PROGRAMS for sign in program.signs if isinstance(sign, kind)]
