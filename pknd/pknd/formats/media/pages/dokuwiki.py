"""A DokuWiki on disk: its pages, the links between them, and who may read them."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from unicodedata import normalize
from urllib.parse import quote, unquote

from pkn_protocol.file_formats import suffix_of
from pknd.formats.capture.files.regular_files import NotRegular, open_regular
from pknd.formats.capture.files.unreadable import check_downloaded, is_there
from pknd.formats.capture.syntax.html_markdown import Element
from pknd.formats.media.facts import PICTURE_TYPES
from pknd.formats.media.pages.tidying import href, tidied

_CONTENT = ("pages", "media")
_STORES = ("attic", "media_attic", "meta", "media_meta", "cache", "index", "locks", "log", "tmp")
_HEADING = re.compile(rb"(?m)^ *={5,6} *[^=\s].*?={5,6}\s*$")
_LINK = re.compile(
    r"(?s)<(code|file|nowiki)\b.*?(?:</\1>|\Z)|%%.{0,1000}?%%"
    r"|\[\[(?P<page>[^\[\]|\n]*)(?=[|\]])|\{\{(?P<media>[^{}|\n]*)(?:\|(?P<words>[^{}]*))?\}\}"
)
_BOX = re.compile(r"</?(?:WRAP|wrap|box|note)\b[^<>|\n]*\|?([^<>\n]*)>")
_OWN = "https://dokuwiki.invalid/"
"""Stands before the ids of pages and files, so that pandoc passes them on unchanged."""
_EVERYBODY = frozenset({"@ALL", "@user"})


def data_folder(folder: Path) -> Path | None:
    """Find the folder `data` of the DokuWiki to which a folder belongs."""
    for one in (folder, *folder.parents):
        if _is_data(one):
            return one
        is_program = (one / "doku.php").is_file() or (one / "conf" / "dokuwiki.php").is_file()
        if (is_program or folder.is_relative_to(one / "conf")) and _is_data(one / "data"):
            return one / "data"
    return None


def _is_data(folder: Path) -> bool:
    return (
        (folder / "pages").is_dir()
        and (folder.name == "data" or (folder / "attic").is_dir() or _rules_of(folder) is not None)
        and any(_texts_in(folder / "pages"))
        and (
            any((folder / one).is_dir() for one in ("attic", "meta", "media_attic"))
            or _rules_of(folder) is not None
            or any(map(_has_heading, _texts_in(folder / "pages")))
        )
    )


def _texts_in(folder: Path) -> Iterator[Path]:
    """Yield the text files below a folder. `rglob` would take an unreadable folder for an empty one."""
    for path in folder.iterdir():
        if path.suffix == ".txt":
            yield path
        elif path.is_dir() and not path.is_symlink():
            yield from _texts_in(path)


def _rules_of(data: Path) -> Path | None:
    for folder in (data.parent / "conf", data / "conf", data.parent, data):
        if is_there(rules := folder / "acl.auth.php"):
            return rules
        check_downloaded(rules)
    return None


def _has_heading(path: Path) -> bool:
    try:
        with open_regular(path) as file:
            return _HEADING.search(file.read(4096)) is not None
    except (OSError, NotRegular):
        return False


def is_page(path: Path) -> bool:
    """Tell whether a text file is a page, by its place or by its first heading."""
    return _has_heading(path) or any(one.name == "pages" and _is_data(one.parent) for one in path.parents)


def is_machinery(path: Path, data: Path) -> bool:
    """Tell whether a file is no page or medium, but an old revision, an index, a setting or the program."""
    if not path.is_relative_to(data):
        return True
    first = path.relative_to(data).parts[0]
    return first not in _CONTENT and (data.name == "data" or first in (*_STORES, "conf", "acl.auth.php"))


class Access:
    """The access control list of a wiki. A page is restricted if a reader of the wiki as a whole cannot
    read it. In doubt it is. An unreadable list raises OSError."""

    def __init__(self, data: Path) -> None:
        self._data = data
        self._rules: dict[str, dict[str, int]] = defaultdict(dict)
        rules = _rules_of(data)
        text = "* @ALL 1" if rules is None else rules.read_text("utf-8-sig", "replace")
        for line in text.splitlines():
            if len(fields := line.partition("#")[0].split()) == 3:
                self._rules[normalize("NFC", unquote(fields[0])).lower()][fields[1]] = (
                    int(fields[2]) if fields[2].isdecimal() and len(fields[2]) < 10 else 0
                )
        readers = {who for who, level in self._rules["*"].items() if level}
        groups = {who for who in readers if who.startswith("@")} or readers
        usual = [_EVERYBODY] if readers & _EVERYBODY else [_EVERYBODY | {who} for who in groups]
        denied = {who for one in self._rules.values() for who, level in one.items() if not level}
        people = [*usual, *(one | {who} for one in usual for who in denied)]
        self._people = [one for one in people if self._may_read(one, ["*"])]

    def is_restricted(self, path: Path) -> bool:
        if not path.is_relative_to(self._data) or len(parts := path.relative_to(self._data).parts) < 2:
            return False
        kind, *names = (normalize("NFC", unquote(part)).lower() for part in parts)
        scopes = [":".join([*names[:length], "*"]) for length in reversed(range(len(names)))]
        if kind == "pages":
            scopes.insert(0, ":".join(names).removesuffix(".txt"))
        return not self._people or not all(self._may_read(one, scopes) for one in self._people)

    def _may_read(self, groups: frozenset[str], scopes: list[str]) -> bool:
        """The nearest scope that names one of a person's groups decides, by its highest level."""
        for scope in scopes:
            if levels := [level for who, level in self._rules.get(scope, {}).items() if who in groups]:
                return max(levels) > 0
        return False


def prepared(source: str, unconverted: list[str]) -> str:
    """Mark the wiki's own links, and keep the syntax of plugins as text."""

    def marked(found: re.Match[str]) -> str:
        name = (found["page"] or found["media"] or "").strip()
        if found["page"] and re.fullmatch(r"[\w.+-]+@[\w.-]+", name):
            return f"[[{_OWN}mail/{name}{'' if source.startswith('|', found.end()) else '|' + name}"
        if not name or "://" in name or (found["page"] and re.search(r"[>@\\]|^#", name)):
            return found[0]
        if found["page"]:
            words = name.partition("#")[0].strip(":").rpartition(":")[2]
            has_words = source.startswith("|", found.end()) and not source.startswith("|]", found.end())
            return f"[[{_OWN}pages/{quote(name, safe='')}{'' if has_words else '|' + words}"
        if ">" in name:
            unconverted.append(name.partition(">")[0])
            return f"%%{found[0]}%%"
        name, _, options = name.partition("?")
        address, words = f"{_OWN}media/{quote(name, safe='')}", found["words"] or name.rpartition(":")[2]
        if suffix_of(name) in PICTURE_TYPES and "linkonly" not in options:
            return f"{{{{{address}{options and '?'}{options}|{words}}}}}"
        return f"[[{address}|{words}]]"

    return _BOX.sub(r"\1", _LINK.sub(marked, source.replace("|]]", "]]")))


def linked(root: Element, path: Path) -> Element:
    pages = next((one for one in path.parents if one.name == "pages"), path.parent)
    for one in root.iter("a", "img"):
        key = "href" if one.tag == "a" else "src"
        if (address := one.get(key, "")).startswith(_OWN):
            kind, _, written = address.removeprefix(_OWN).partition("?")[0].partition("/")
            if kind == "mail":
                one.set(key, f"mailto:{written}")
                continue
            name, _, anchor = unquote(written).partition("#")
            top = pages if kind == "pages" else pages.parent / kind
            target = top.joinpath(*_resolved(name, path.parent.relative_to(pages).parts))
            one.set(
                key, href(target.with_name(f"{target.name}.txt") if kind == "pages" else target, path, anchor)
            )
    for cell in root.iter("td", "th"):
        if (cell.text or "").strip() == ":::":
            # The cell above reaches down here.
            cell.text = ""
    return tidied(root)


def _resolved(name: str, here: tuple[str, ...]) -> list[str]:
    """Spell an id as the parts of its file's path. One with a colon but no leading dot is absolute."""
    name = re.sub(r"^(\.+)(?=[^.:])", r"\1:", name.partition("?")[0].strip().lower().replace(";", ":"))
    parts = list(here) if name.startswith(".") or ":" not in name else []
    for part in (f"{name}start" if name.endswith(":") else name).split(":"):
        if part == "..":
            del parts[-1:]
        elif clean := re.sub(r"(?:[^\w.-]|_)+", "_", part.translate(_UNACCENTED)).strip("._-"):
            parts.append(quote(clean))
    return parts or ["start"]


_UNACCENTED = str.maketrans(
    {"ä": "ae", "ö": "oe", "ü": "ue", "ß": "ss", "æ": "ae"}
    | dict(zip("àáâãåçčèéêëěìíîïñňòóôõøřšùúûůýž", "aaaaacceeeeeiiiinnooooorsuuuuyz", strict=True))
)
