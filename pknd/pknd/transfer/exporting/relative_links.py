"""Links of exported texts: they lead from file to file.

A link stays as it was written if it leads to the right file in the export, too.
"""

from __future__ import annotations

import html
import posixpath
from collections.abc import Callable, Mapping, Sequence
from urllib.parse import quote, unquote

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.links import FoundLink, LinkForm, found_links
from pknd.library.links.targets import item_id_in_link

_NOTE = ".md"


@value_class
class Target:
    """An exported item that a text links to. `path` is where it lies in the export. `is_as_before`: the text
    and it lie to each other as when the link was written."""

    item: Cid
    title: str
    path: str
    is_as_before: bool = False


def with_relative_links(
    text: str,
    path: str,
    targets: Sequence[Target],
    *,
    meant: Mapping[str, Cid],
    leads_to: Callable[[str], Cid | None],
) -> tuple[str, tuple[str, ...]]:
    """Write the links of a text that lies at `path`, and return relative paths to the targets that it does
    not name.

    `meant` has the item of each link. `leads_to` finds the item that a link would mean in the export.
    """
    if not targets:
        return text, ()
    by_item = {target.item: target for target in targets}
    parts, at, met = [], 0, set[Cid]()
    for link in found_links(text):
        item = item_id_in_link(link.target) or meant.get(link.target)
        found = None if item is None else by_item.get(item)
        if found is None:
            continue
        met.add(found.item)
        stays = found.is_as_before or _is_path(link, path, found.path)
        if not stays or leads_to(link.target) != found.item:
            begin, end, written = _written(link, text, relative(found.path, path), found.title)
            parts += [text[at:begin], written]
            at = end
    rest = tuple(relative(one.path, path) for one in targets if one.item not in met and one.path != path)
    return "".join([*parts, text[at:]]) if parts else text, rest


def relative(target: str, path: str) -> str:
    """The address of a file, as a text at `path` has it."""
    return quote(posixpath.relpath(target, posixpath.dirname(path) or "."), safe="/!$'*+,;=@~")


def _is_path(link: FoundLink, path: str, target: str) -> bool:
    """Whether programs that know nothing but paths find the target, too. Wiki links are names anyway."""
    if link.form is LinkForm.WIKI:
        return True
    plain = unquote(link.target.partition("#")[0])
    found = posixpath.normpath(posixpath.join(posixpath.dirname(path), plain))
    return found in (target, target.removesuffix(_NOTE))


def _written(link: FoundLink, text: str, address: str, title: str) -> tuple[int, int, str]:
    """The part of the text to replace, and the new words."""
    begin, end = link.begin, link.end
    _, hash_mark, part = link.target.partition("#")
    if link.form is LinkForm.WIKI:
        # In a table the bar is escaped.
        is_cell = "\\|" in link.target or text.startswith("|", text.rfind("\n", 0, begin) + 1)
        name, _, shown = text[begin:end].replace("\\|", "|").partition("|")
        bar = "\\|" if is_cell else "|"
        _, hash_mark, part = name.partition("#")
        shown = shown.replace("|", bar)
        return begin, end, f"{unquote(address).removesuffix(_NOTE)}{hash_mark}{part}{bar}{shown or name}"
    if link.form is LinkForm.ID:
        if text[begin - 1 : begin] == "<" and text[end : end + 1] == ">":
            begin, end = begin - 1, end + 1
        shown = title.replace("\\", "\\\\").replace("[", "\\[").replace("]", "\\]")
        return begin, end, f"[{shown}]({address})"
    written = f"{address}{hash_mark}{part}"
    return begin, end, html.escape(written) if link.form is LinkForm.ELEMENT else written
