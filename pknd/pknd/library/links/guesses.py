"""Guessing of where the links in old texts lead.

Older releases of pkn stored only a list of the linked items. They did not pair each link with its item.
"""

from __future__ import annotations

import posixpath
from collections.abc import Mapping, Sequence
from urllib.parse import unquote

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pknd.library.links.file_names import FOLDER_NOTES, FileNameIndex, key_of

_Path = tuple[str, ...]
_MAX_EXTRA_PATHS = 100
"""Limit on how far the link paths with one name may outnumber its items. Paths are compared pairwise."""


def guessed(hrefs: Sequence[str], items: Mapping[Cid, Item], *, in_order: bool) -> dict[str, Cid]:
    """Guess which of `items` each link points to, by comparing names. Skip links with no clear match."""
    if not items:
        return {}
    names, ids = FileNameIndex(), list(items)
    members: dict[str, list[Cid]] = {}
    for cid, item in items.items():
        name = item.name or item.title
        names.call(names.add(f"/{name}"), [item.title])
        members.setdefault(_group(key_of(name)), []).append(cid)
    found: dict[str, Cid] = {}
    asking: dict[str, dict[_Path, list[str]]] = {}
    for href in hrefs:
        path = path_in(href)
        if _group(path[-1]) in members:
            asking.setdefault(_group(path[-1]), {}).setdefault(_without_index(path), []).append(href)
        elif (number := names.find(href, "/text.md")) is not None:
            found[href] = ids[number]
        elif not href.startswith("[[") and ":" not in href and not _has_suffix(href):
            asking.setdefault("", {}).setdefault(path, []).append(href)
    for group, paths in asking.items():
        meant = members.get(group, [])
        if len(paths) > len(meant) + _MAX_EXTRA_PATHS:
            continue
        files = list(paths.values()) if len(paths) == len(meant) else _by_file(paths)
        # `in_order` says that `items` has the same order as the links.
        if len(files) == len(meant) and (in_order or len(meant) == 1):
            found |= {href: cid for same, cid in zip(files, meant, strict=True) for href in same}
    return found


def path_in(href: str) -> _Path:
    """Split a link's path into its normalized parts, without anchor and note suffix."""
    written = href[2:-2].partition("|")[0].rstrip("\\") if href.startswith("[[") else href.partition("?")[0]
    return tuple(key_of(posixpath.normpath(unquote(written.partition("#")[0]).strip())).split("/"))


def _has_suffix(href: str) -> bool:
    return bool(posixpath.splitext(href.partition("#")[0])[1])


def _group(name: str) -> str:
    """Return the key for grouping files that have the same name."""
    return "" if name in FOLDER_NOTES else name  # `index` and `readme` count as one name


def _without_index(path: _Path) -> _Path:
    return path if _group(path[-1]) else path[:-1] or (".",)


def _by_file(paths: Mapping[_Path, list[str]]) -> list[list[str]]:
    """Group the links whose paths may mean the same file, such as an absolute and a relative one."""
    files: dict[_Path, list[str]] = {}
    for path, hrefs in paths.items():
        files.setdefault(next((one for one in files if _is_same(one, path)), path), []).extend(hrefs)
    return list(files.values())


def _is_same(one: _Path, other: _Path) -> bool:
    if not {one[0], other[0]} & {"", ".."}:
        return False
    ends = zip(reversed(one), reversed(other), strict=False)
    return all(a == b or {a, b} & {"", ".", ".."} for a, b in ends)
