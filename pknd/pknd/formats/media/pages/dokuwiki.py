"""A DokuWiki on disk: its pages, the links between them, and who may read them."""

import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from unicodedata import normalize
from urllib.parse import quote, unquote

from pkn_protocol.file_formats import suffix_of
from pkn_protocol.text.encodings import decode_text
from pkn_system import presence
from pknd.formats.capture.files.regular_files import NotRegularFile, open_regular
from pknd.formats.capture.files.unreadable import check_downloaded
from pknd.formats.capture.syntax.html_markdown import Element
from pknd.formats.media.facts import PICTURE_TYPES
from pknd.formats.media.pages.tidying import relative_href, tidy_pandoc_html

_CONTENT_FOLDERS = ("pages", "media")
_INTERNAL_FOLDERS = ("attic", "media_attic", "meta", "media_meta", "cache", "index", "locks", "log", "tmp")
_HEADING = re.compile(rb"(?m)^ *={5,6} *[^=\s].*?={5,6}\s*$")
_LINK = re.compile(
    r"(?s)<(code|file|nowiki)\b.*?(?:</\1>|\Z)|%%.{0,1000}?%%"
    r"|\[\[(?P<page>[^\[\]|\n]*)(?=[|\]])|\{\{(?P<media>[^{}|\n]*)(?:\|(?P<words>[^{}]*))?\}\}"
)
_WRAP_OR_BOX_TAG = re.compile(r"</?(?:WRAP|wrap|box|note)\b[^<>|\n]*+\|?([^<>\n]*+)>")
_INTERNAL_URL_PREFIX = "https://dokuwiki.invalid/"
"""Prefix that makes the ids of pages and files look like URLs, so that pandoc leaves them unchanged."""
_GROUPS_OF_ALL_USERS = frozenset({"@ALL", "@user"})


def find_data_folder(folder: Path) -> Path | None:
    """Find the folder `data` of the DokuWiki to which a folder belongs."""
    for ancestor in (folder, *folder.parents):
        if _is_data_folder(ancestor):
            return ancestor
        if not presence.is_dir(ancestor / "data"):
            continue
        is_installation = any(presence.is_file(ancestor / name) for name in ("doku.php", "conf/dokuwiki.php"))
        if (is_installation or folder.is_relative_to(ancestor / "conf")) and _is_data_folder(
            ancestor / "data"
        ):
            return ancestor / "data"
    return None


def _is_data_folder(folder: Path) -> bool:
    return (
        presence.is_dir(folder / "pages")
        and (folder.name == "data" or presence.is_dir(folder / "attic") or _find_acl_file(folder) is not None)
        and any(_iter_text_files(folder / "pages"))
        and (
            any(presence.is_dir(folder / name) for name in ("attic", "meta", "media_attic"))
            or _find_acl_file(folder) is not None
            or any(map(_has_heading, _iter_text_files(folder / "pages")))
        )
    )


def _iter_text_files(folder: Path) -> Iterator[Path]:
    """Yield the text files below a folder. `rglob` would take an unreadable folder for an empty one."""
    for path in folder.iterdir():
        if path.suffix == ".txt":
            yield path
        elif presence.is_dir(path) and not presence.is_symlink(path):
            yield from _iter_text_files(path)


def _find_acl_file(data_dir: Path) -> Path | None:
    for folder in (data_dir.parent / "conf", data_dir / "conf", data_dir.parent, data_dir):
        if presence.entry_exists(rules := folder / "acl.auth.php"):
            return rules
        check_downloaded(rules)
    return None


def _has_heading(path: Path) -> bool:
    try:
        with open_regular(path) as file:
            return _HEADING.search(file.read(4096)) is not None
    except OSError, NotRegularFile:
        return False


def is_page(path: Path) -> bool:
    """Tell whether a text file is a DokuWiki page, by its folder or by its first heading."""
    return _has_heading(path) or any(
        ancestor.name == "pages" and _is_data_folder(ancestor.parent) for ancestor in path.parents
    )


def is_internal_file(path: Path, data_dir: Path) -> bool:
    """Tell whether a file is DokuWiki's own (an old revision, index, setting or code) and not content."""
    if not path.is_relative_to(data_dir):
        return True
    first_path_part = path.relative_to(data_dir).parts[0]
    return first_path_part not in _CONTENT_FOLDERS and (
        data_dir.name == "data" or first_path_part in (*_INTERNAL_FOLDERS, "conf", "acl.auth.php")
    )


class AccessControlList:
    """The access control list of a DokuWiki. The constructor raises OSError if the list is unreadable.

    A page is restricted if somebody who may read the wiki as a whole cannot read that page. In doubt, a page
    counts as restricted.
    """

    def __init__(self, data_dir: Path) -> None:
        self._data_folder = data_dir
        self._rules: dict[str, dict[str, int]] = defaultdict(dict)
        rules = _find_acl_file(data_dir)
        text = "* @ALL 1" if rules is None else decode_text(rules.read_bytes(), "utf-8")
        for line in text.splitlines():
            if len(fields := line.partition("#")[0].split()) == 3:
                self._rules[normalize("NFC", unquote(fields[0])).lower()][fields[1]] = (
                    int(fields[2]) if fields[2].isdecimal() and len(fields[2]) < 10 else 0
                )
        readers = {principal for principal, level in self._rules["*"].items() if level}
        groups = {principal for principal in readers if principal.startswith("@")} or readers
        base_memberships = (
            [_GROUPS_OF_ALL_USERS]
            if readers & _GROUPS_OF_ALL_USERS
            else [_GROUPS_OF_ALL_USERS | {principal} for principal in groups]
        )
        denied = {
            principal for levels in self._rules.values() for principal, level in levels.items() if not level
        }
        candidates = [
            *base_memberships,
            *(memberships | {principal} for memberships in base_memberships for principal in denied),
        ]
        self._reader_memberships = [
            memberships for memberships in candidates if self._may_read(memberships, ["*"])
        ]

    def is_restricted(self, path: Path) -> bool:
        if (
            not path.is_relative_to(self._data_folder)
            or len(parts := path.relative_to(self._data_folder).parts) < 2
        ):
            return False
        kind, *names = (normalize("NFC", unquote(part)).lower() for part in parts)
        scopes = [":".join([*names[:length], "*"]) for length in reversed(range(len(names)))]
        if kind == "pages":
            scopes.insert(0, ":".join(names).removesuffix(".txt"))
        return not self._reader_memberships or not all(
            self._may_read(memberships, scopes) for memberships in self._reader_memberships
        )

    def _may_read(self, groups: frozenset[str], scopes: list[str]) -> bool:
        """Tell whether a user who is in all of `groups` may read a page or file.

        `scopes` are the page and its namespaces, the innermost first. The first scope with a rule for one of
        the groups decides. If several of its rules apply, the highest permission wins.
        """
        for scope in scopes:
            if levels := [
                level for principal, level in self._rules.get(scope, {}).items() if principal in groups
            ]:
                return max(levels) > 0
        return False


def preprocess(source: str, unconverted: list[str]) -> str:
    """Prepare a page for pandoc: prefix its internal links, and escape plugin syntax so that it stays text.

    The names of the plugins are appended to `unconverted`.
    """

    def rewrite_link(match: re.Match[str]) -> str:
        name = (match["page"] or match["media"] or "").strip()
        if match["page"] and re.fullmatch(r"[\w.+-]+@[\w.-]+", name):
            label = "" if source.startswith("|", match.end()) else f"|{name}"
            return f"[[{_INTERNAL_URL_PREFIX}mail/{name}{label}"
        if not name or "://" in name or (match["page"] and re.search(r"[>@\\]|^#", name)):
            return match[0]
        if match["page"]:
            link_text = name.partition("#")[0].strip(":").rpartition(":")[2]
            has_link_text = source.startswith("|", match.end()) and not source.startswith("|]", match.end())
            label = "" if has_link_text else f"|{link_text}"
            return f"[[{_INTERNAL_URL_PREFIX}pages/{quote(name, safe='')}{label}"
        if ">" in name:
            unconverted.append(name.partition(">")[0])
            return f"%%{match[0]}%%"
        name, _, options = name.partition("?")
        address = f"{_INTERNAL_URL_PREFIX}media/{quote(name, safe='')}"
        link_text = match["words"] or name.rpartition(":")[2]
        if suffix_of(name) in PICTURE_TYPES and "linkonly" not in options:
            return f"{{{{{address}{options and '?'}{options}|{link_text}}}}}"
        return f"[[{address}|{link_text}]]"

    return _WRAP_OR_BOX_TAG.sub(r"\1", _LINK.sub(rewrite_link, source.replace("|]]", "]]")))


def resolve_links(root: Element, path: Path) -> Element:
    """Point the links that `preprocess` prefixed at their files, in pandoc's HTML. Then tidy the HTML."""
    pages = next((ancestor for ancestor in path.parents if ancestor.name == "pages"), path.parent)
    for link in root.iter("a", "img"):
        key = "href" if link.tag == "a" else "src"
        if (address := link.get(key, "")).startswith(_INTERNAL_URL_PREFIX):
            kind, _, quoted_id = address.removeprefix(_INTERNAL_URL_PREFIX).partition("?")[0].partition("/")
            if kind == "mail":
                link.set(key, f"mailto:{quoted_id}")
                continue
            name, _, anchor = unquote(quoted_id).partition("#")
            content_folder = pages if kind == "pages" else pages.parent / kind
            target = content_folder.joinpath(*_id_to_path_parts(name, path.parent.relative_to(pages).parts))
            link.set(
                key,
                relative_href(
                    target.with_name(f"{target.name}.txt") if kind == "pages" else target, path, anchor
                ),
            )
    for cell in root.iter("td", "th"):
        if (cell.text or "").strip() == ":::":
            # The cell above reaches down here.
            cell.text = ""
    return tidy_pandoc_html(root)


def _id_to_path_parts(name: str, namespace: tuple[str, ...]) -> list[str]:
    """Convert a DokuWiki id to the parts of a path. An id with a colon but no leading dot is absolute."""
    name = re.sub(r"^(\.+)(?=[^.:])", r"\1:", name.partition("?")[0].strip().lower().replace(";", ":"))
    parts = list(namespace) if name.startswith(".") or ":" not in name else []
    for part in (f"{name}start" if name.endswith(":") else name).split(":"):
        if part == "..":
            del parts[-1:]
        elif clean_part := re.sub(r"(?:[^\w.-]|_)+", "_", part.translate(_ACCENT_REMOVAL_TABLE)).strip("._-"):
            parts.append(quote(clean_part))
    return parts or ["start"]


_ACCENT_REMOVAL_TABLE = str.maketrans(
    {"ä": "ae", "ö": "oe", "ü": "ue", "ß": "ss", "æ": "ae"}
    | dict(zip("àáâãåçčèéêëěìíîïñňòóôõøřšùúûůýž", "aaaaacceeeeeiiiinnooooorsuuuuyz", strict=True))
)
