"""Handling of `[[Budget]]` links after that page was renamed and another page took the title "Budget".

An existing link keeps its target through edits. A newly typed link leads to the page that has the title now.
See SPEC, Records, Links by name.
"""

from __future__ import annotations

import re
import sqlite3
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from pkn_protocol.records.ids import CID_BYTES, Cid
from pknd.formats.capture.syntax.links import links_of
from pknd.library.links.titles import Origin, Titles, name_in_link
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.lookup import get

_WORD = re.compile(r"\w+")
_MAX_COMPARED_LINES = 200
"""Limit on the changed lines that are compared for one link. Beyond it the link keeps its target."""


def renew_links(
    db: sqlite3.Connection,
    files: BlockFiles,
    text: str,
    kept: Mapping[str, bytes],
    origin: Origin,
    before: Sequence[Cid],
) -> tuple[dict[str, bytes], str]:
    """Make a newly typed `[[Budget]]` lead to the page now titled so, not to one that had the title before.

    `kept` maps links to their targets in the earlier versions `before`. Return it without the outdated ones,
    and the text to publish. Identical links share one target. So if an old `[[Budget]]` stays in the text,
    the new one is rewritten as `[[Budget|Budget]]`.
    """
    titles, targets = Titles(db, origin, friends=True), dict(kept)
    reused = [
        href
        for href, target in kept.items()
        if href.startswith("[[") and len(target) == CID_BYTES and titles.has_passed_on(href, Cid(target))
    ]
    versions = filter(None, (get(db, cid) for cid in before)) if reused else ()
    earlier = [one for held in versions if (one := read_text(db, files, held, most=SHOWN_TEXT_BYTES))]
    for href in reused:
        lines, old = _lines_with(href, text), Counter[str]()
        for one in earlier:
            old |= Counter(_lines_with(href, one).values())
        new = _new_lines(href, lines, old) if earlier else []
        if new and len(new) == len(lines):
            del targets[href]
        elif new:
            text = _respelled(text, href, new, origin)
    return targets, text


def _lines_with(href: str, text: str) -> dict[int, str]:
    lines = enumerate(text.split("\n"))
    return {at: line.strip() for at, line in lines if "[[" in line and href in links_of(line.strip())}


def _new_lines(href: str, lines: Mapping[int, str], old: Counter[str]) -> list[int]:
    """Return the numbers of the lines in which the link `href` was newly typed.

    `lines` and `old` are the lines with that link after and before the edit.
    A line is not new if it keeps at least half of an old line's words, apart from the link.
    Each old line counts for only one line, so a second copy of it is new.
    """
    changed = []
    for at, line in lines.items():
        if old[line]:
            old[line] -= 1
        else:
            changed.append(at)
    if max(len(changed), old.total()) > _MAX_COMPARED_LINES:
        return []
    words = {at: _words(href, lines[at]) for at in changed}
    for had in (_words(href, line) for line in old.elements()):
        shared, at = max(((len(had & has), -at) for at, has in words.items()), default=(0, 0))
        if 2 * shared >= len(had):
            words.pop(-at, None)
    return list(words)


def _words(href: str, line: str) -> set[str]:
    return set(_WORD.findall(line.replace(href, " ").casefold()))


def _respelled(text: str, href: str, numbers: Iterable[int], origin: Origin) -> str:
    """Rewrite `[[A]]` as `[[A|A]]` in the lines `numbers`. It looks the same, but can have its own target."""
    lines, inside = text.split("\n"), href[2:-2]
    name, bar, label = inside.partition("|")
    name = name.rstrip("\\")
    for at in numbers:
        # In a table a bare bar would end the cell.
        separator = "\\|" if lines[at].lstrip().startswith("|") else "|"
        other = f"[[{name} {separator}{label}]]" if bar else f"[[{name}{separator}{name}]]"
        if name_in_link(other, origin.folder) == name_in_link(href, origin.folder):
            lines[at] = lines[at].replace(href, other)
    return "\n".join(lines)
