"""Resolution of links to files, in the styles of Obsidian, Logseq, Hugo and similar programs.

Each style is tried, exact matches first. Letter case and Unicode normalization are ignored.
"""

from __future__ import annotations

import datetime
import os
import posixpath
import re
import unicodedata
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from urllib.parse import parse_qs, unquote, urlsplit

from pkn_protocol.file_formats import NOTE_SUFFIXES

FOLDER_NOTES = ("index", "readme")
"""File names, without suffix, of the note that opens when a link points to a folder."""
_SCHEME = re.compile(r"[a-zA-Z][a-zA-Z0-9+.-]+:")
_DRIVE = re.compile(r"[A-Za-z]:(?:[/\\]|%5[Cc])")
_OPENED_BY = ("obsidian:", "file:", "dendron:")
_DATED_POST = re.compile(r"(\d{4}-\d\d-\d\d)-(.+)$")
_DATED_ADDRESS = re.compile(r"(?:^|/)(\d{4})/(\d\d)/(\d\d)/([^/]+)$")
_JOURNAL = re.compile(r"(\d{4})_(\d\d)_(\d\d)$")
_NUMBERED = re.compile(r"(\d{12,17})(?!\d)")
_BETWEEN_WORDS = re.compile(r"[\s_-]+")
_WIKI_PART = re.compile(r"\\?\|")

_Numbers = int | tuple[int, ...]
"""File numbers under one key. A single one is a bare int, to save memory."""


class FileNameIndex:
    """Index that finds the file to which a link points."""

    def __init__(self, roots: Iterable[str] = ()) -> None:
        self.paths: list[str] = []
        # Links may be relative to any of these folders.
        self._roots = tuple(dict.fromkeys(_folded(_slashed(root)) for root in roots))
        self._called: list[Sequence[str]] = []
        self._folded: list[str] = []
        self._by_path: dict[str, _Numbers] = {}
        self._by_name: dict[str, _Numbers] = {}
        self._by_folder: dict[str, _Numbers] = {}
        self._by_alias: dict[str, _Numbers] = {}
        self._loose: dict[str, _Numbers] | None = None

    def add(self, path: str) -> int:
        """Add a file to the index and return the file's number."""
        self.paths.append(path)
        self._called.append(())
        return len(self.paths) - 1

    def call(self, number: int, names: Sequence[str]) -> None:
        """Register other names for a file, such as its title, so that links can use them."""
        self._called[number] = names  # must be set before the next `find`

    def _index(self, number: int) -> None:
        path = _slashed(self.paths[number])
        folded = _folded(path)
        self._folded.append(path if folded == path else folded)
        key = _key(self._folded[number])
        _put(self._by_path, key, number)
        stem = key.rpartition("/")[2]
        _put(self._by_name, stem, number)
        if stem in FOLDER_NOTES:
            _put(self._by_folder, posixpath.basename(posixpath.dirname(key)), number)
        for name in _other_names(stem):
            _put(self._by_alias, name, number)
        for name in self._called[number]:
            if alias := _named(name):
                _put(self._by_alias, alias, number)

    def find(self, link: str, path: str) -> int | None:
        """Return the number of the file that a link in the file `path` points to, if any."""
        # Indexed only now: many folders have no links.
        for number in range(len(self._folded), len(self.paths)):
            self._index(number)
        path = _slashed(path)
        found = self._found(link, path)
        return None if found is None else self._as_written(found, link, path)

    def _as_written(self, found: int, link: str, path: str) -> int:
        """Choose between files such as `Plan.md` and `plan.md`, by how the link spells the name."""
        same = self._folded[found]
        twins = [one for one in _numbers(self._by_path.get(_key(same))) if self._folded[one] == same]
        if len(twins) < 2:
            return found
        written = _spelled(unquote(link.strip("[]").partition("|")[0].partition("#")[0]))

        def likeness(number: int) -> tuple[int, bool]:
            own = _slashed(self.paths[number])
            parts = zip(reversed(_spelled(own)), reversed(written), strict=False)
            alike = sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], parts))
            return alike, posixpath.dirname(own) == posixpath.dirname(path)

        return max(twins, key=likeness)

    def _found(self, link: str, path: str) -> int | None:
        place = _folded(path)
        if link.startswith("[[") and link.endswith("]]"):
            # Some programs have the shown words before the name.
            parts = _WIKI_PART.split(link[2:-2])[:2]
            return next(
                (found for one in parts if (found := self._wiki(one.strip(), place)) is not None), None
            )
        return self._href(link, place)

    def _wiki(self, target: str, place: str) -> int | None:
        if target.lower().startswith("id:"):
            return self._best(self._by_alias.get(_named(target)), place, "")
        if (_SCHEME.match(target) and "://" in target) or target.startswith(("file:", "./", "../")):
            return self._href(target.partition("::")[0], place)
        if target.startswith(("#", "^")):
            return None
        name = _folded(target).strip("/")
        for one in dict.fromkeys((name, name.partition("#")[0].strip(), name.partition("^")[0].strip())):
            if one and (found := self._by_any_name(one, place, only=False)) is not None:
                return found
        return None

    def _href(self, href: str, place: str) -> int | None:
        if _DRIVE.match(href):
            href = f"/{href}"
        elif _SCHEME.match(href):
            if not href.lower().startswith(_OPENED_BY):
                return None
            href = _opened(href)
        if not href or href.startswith(("#", "//")) or "\0" in href:
            return None
        for plain in _readings(href):
            if (found := self._at_path(_folded(plain), place)) is not None:
                return found
        return None

    def _at_path(self, target: str, place: str) -> int | None:
        """Find the file for a link that gives a path, such as `../notes/plan.md`."""
        folder, rest = posixpath.dirname(place), target.strip("/")
        bases = [folder, _without_suffix(place)] if not target.startswith("/") else []
        if target.startswith("/"):
            found = self._exactly(posixpath.normpath(target), place)
            if found is not None:
                return found
        for base in (*bases, *self._roots):
            if (found := self._exactly(posixpath.normpath(f"{base}/{rest}"), place)) is not None:
                return found
        while rest.startswith(("../", "./")):
            rest = rest.partition("/")[2]
        if not rest or rest in (".", ".."):
            return None
        return self._by_any_name(rest, place, only=True)

    def _exactly(self, path: str, place: str) -> int | None:
        path = path.replace("/_", "/")
        for key in dict.fromkeys((_without_suffix(path), path)):
            if (numbers := self._by_path.get(key)) is not None:
                return self._best(numbers, place, path)
        for name in (*FOLDER_NOTES, posixpath.basename(path)):
            if (numbers := self._by_path.get(f"{path}/{name}")) is not None:
                return self._best(numbers, place, path)
        return None

    def _by_any_name(self, name: str, place: str, *, only: bool) -> int | None:
        """Search all folders for a file with this name or alias, and return its number in the index.

        `place` is the path of the file that contains the link.
        """
        # With `only`, a name that matches several files finds nothing.
        if "/" in name:
            for base in (posixpath.dirname(place), *self._roots):
                if (one := self._exactly(posixpath.normpath(f"{base}/{name}"), place)) is not None:
                    return one
        for key in dict.fromkeys((_key(name), name)):
            end = "/" + key
            numbers = _numbers(self._by_name.get(key.rpartition("/")[2]))
            if "/" in key:
                numbers = tuple(each for each in numbers if _key(self._folded[each]).endswith(end))
            if numbers:
                return self._best(numbers, place, name) if not only or len(numbers) == 1 else None
        beside = _numbers(self._by_folder.get(name.rpartition("/")[2]))
        if beside := tuple(
            each for each in beside if posixpath.dirname(_key(self._folded[each])).endswith(f"/{name}")
        ):
            return self._best(beside, place, name) if not only or len(beside) == 1 else None
        found: _Numbers | None = self._by_alias.get(_named(name))
        if found is None:
            found = self._by_alias.get(_named(_without_suffix(name)))
        if found is None and (dated := _DATED_ADDRESS.search(_without_suffix(name))):
            found = self._by_name.get("-".join(dated.groups()))
        if found is None and "/" not in name:
            found = self._loosely().get(_loose(_without_suffix(name)))
        if found is None or (only and isinstance(found, tuple)):
            return None
        return self._best(found, place, name)

    def _loosely(self) -> dict[str, _Numbers]:
        """Return an index of the file names in URL style, where `my note` becomes `my-note`."""
        if self._loose is None:
            self._loose = {}
            for name, numbers in self._by_name.items():
                for number in _numbers(numbers):
                    _put(self._loose, _loose(name), number)
        return self._loose

    def _best(self, numbers: _Numbers | None, place: str, wanted: str) -> int | None:
        """Choose among files with the same name.

        Prefer the extension in the link, then the folder of the linking file, then the shortest path.
        """
        found = _numbers(numbers)
        if len(found) < 2:
            return found[0] if found else None
        folder, suffix = posixpath.dirname(place), posixpath.splitext(wanted)[1]

        def rank(number: int) -> tuple[bool, bool, int, int, int, str]:
            path = self._folded[number]
            own = posixpath.splitext(path)[1]
            kind = NOTE_SUFFIXES.index(own) if own in NOTE_SUFFIXES else len(NOTE_SUFFIXES)
            beside = posixpath.dirname(path) == folder
            return own != suffix, not beside, path.count("/"), kind, len(path), path

        return min(found, key=rank)


def key_of(path: str) -> str:
    """Normalize a path for comparison: case-folded, and without a note suffix such as `.md`."""
    return _key(_folded(path))


def _put(index: dict[str, _Numbers], key: str, number: int) -> None:
    before = index.get(key)
    if before is None:
        index[key] = number
    elif number not in _numbers(before)[-1:]:
        index[key] = (*_numbers(before), number)


def _numbers(found: _Numbers | None) -> tuple[int, ...]:
    if found is None:
        return ()
    return (found,) if isinstance(found, int) else found


def _slashed(path: str) -> str:
    r"""Write a file path in the form of a link: `C:\notes` becomes `/C:/notes`."""
    return path if path.startswith("/") or os.sep not in path else "/" + path.replace(os.sep, "/").lstrip("/")


def _folded(text: str) -> str:
    return text.lower() if text.isascii() else unicodedata.normalize("NFC", text).casefold()


def _named(name: str) -> str:
    return " ".join(_folded(name).strip("/ ").split())


def _without_suffix(path: str) -> str:
    # As `splitext` would, which takes several times as long.
    stem, dot, suffix = path.rpartition(".")
    return stem if dot + suffix in NOTE_SUFFIXES and stem.rpartition("/")[2].strip(".") else path


def _spelled(path: str) -> list[str]:
    return _without_suffix(path).split("/")


def _key(path: str) -> str:
    """Make a path's lookup key: `docs/_intro.md` becomes `docs/intro`, as in static site generators."""
    return _without_suffix(path).replace("/_", "/").removeprefix("_")


def _loose(name: str) -> str:
    return _BETWEEN_WORDS.sub("-", name)


def _other_names(stem: str) -> Iterator[str]:
    """Yield the aliases that a file name implies, such as the date of a journal file."""
    if "%" in stem:
        yield _named(unquote(stem))
    if "___" in stem:
        yield _named(unquote(stem.replace("___", "/")))
    if not stem[:1].isdigit():
        return
    if number := _NUMBERED.match(stem):
        yield number[1]
    elif post := _DATED_POST.match(stem):
        yield post[2]
    elif journal := _JOURNAL.match(stem):
        yield "-".join(journal.groups())
        try:
            day = datetime.date(*map(int, journal.groups()))
        except ValueError:
            return
        ending = "th" if 10 < day.day < 14 else {1: "st", 2: "nd", 3: "rd"}.get(day.day % 10, "th")
        yield f"{_MONTHS[day.month - 1]} {day.day}{ending}, {day.year}"


_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")


def _readings(href: str) -> Sequence[str]:
    """List the file paths that a link may mean."""
    # `a#b` may be the file `a#b`, or a heading in the file `a`.
    plain = href.partition("#")[0]
    bare = plain.partition("?")[0]
    found = [one for each in (href, plain, bare) for one in (unquote(each), each) if one]
    # Editors on Windows write backslashes.
    return tuple(dict.fromkeys((*found, *(one.replace("\\", "/") for one in found))))


def _opened(href: str) -> str:
    """Extract the file path from a `file:`, `obsidian:` or `dendron:` URL."""
    if href.lower().startswith("file:"):
        path = href[5:]
        return "/" + path.lstrip("/") if path.startswith("//") else path
    try:
        parts = urlsplit(href)
    except ValueError:
        return ""
    if href.lower().startswith("obsidian:"):
        return (parse_qs(parts.query).get("file") or [""])[0]
    return parts.path.strip("/")
