"""Rewriting of the links in exported texts as relative links between files.

A link stays as it was written if it leads to the right file in the export, too.
"""

import html
import posixpath
from collections.abc import Callable, Mapping, Sequence
from urllib.parse import quote, unquote

from pkn_protocol.control.references import is_reference_to
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.links import FoundLink, LinkForm, find_links
from pknd.items.links.targets import item_id_in_link

_MARKDOWN_SUFFIX = ".md"


@value_class
class LinkTarget:
    """An exported item that a text links to. `path` is its path in the export.

    `is_same_relative_path` means that the path from the text to the item is the same as when the link was
    written.
    """

    item: Cid
    title: str
    path: str
    is_same_relative_path: bool = False


def with_relative_links(
    text: str,
    path: str,
    targets: Sequence[LinkTarget],
    *,
    item_by_link: Mapping[str, Cid],
    resolve_link: Callable[[str], Cid | None],
) -> tuple[str, tuple[str, ...]]:
    """Rewrite the links of the text at `path` as relative links.

    Return the new text, and the relative paths of the `targets` that no link in the text leads to.

    `item_by_link` maps each link to the item that it means. `resolve_link` finds the item that an unchanged
    link would lead to in the export.
    """
    if not targets:
        return text, ()
    by_item = {target.item: target for target in targets}
    parts = []
    position = 0
    linked_items = set[Cid]()
    # Most texts link to no item, and finding links means parsing the Markdown.
    may_link = item_by_link or any(cid_text(target.item) in text for target in targets)
    for link in find_links(text) if may_link else ():
        item = item_id_in_link(link.target) or item_by_link.get(link.target)
        found = None if item is None else by_item.get(item)
        if found is None:
            continue
        linked_items.add(found.item)
        can_keep_link = found.is_same_relative_path or _resolves_as_path(link, path, found.path)
        if not can_keep_link or resolve_link(link.target) != found.item:
            begin, end, replacement = _rewrite_link(link, text, relative_url(found.path, path), found)
            parts += [text[position:begin], replacement]
            position = end
    extra_links = tuple(
        relative_url(target.path, path)
        for target in targets
        if target.item not in linked_items and target.path != path
    )
    return "".join([*parts, text[position:]]) if parts else text, extra_links


def relative_url(target: str, path: str) -> str:
    """Return the URL of the file `target`, relative to the text at `path`."""
    return quote(posixpath.relpath(target, posixpath.dirname(path) or "."), safe="/!$'*+,;=@~")


def _resolves_as_path(link: FoundLink, path: str, target: str) -> bool:
    """Tell whether a link in the file at `path` reaches `target` when the link is read as a plain path.

    The answer is always True for a wiki link, which has a name and not a path.
    """
    if link.form is LinkForm.WIKI:
        return True
    link_path = unquote(link.target.partition("#")[0])
    resolved = posixpath.normpath(posixpath.join(posixpath.dirname(path), link_path))
    return resolved in (target, target.removesuffix(_MARKDOWN_SUFFIX))


def _rewrite_link(link: FoundLink, text: str, address: str, target: LinkTarget) -> tuple[int, int, str]:
    """Return the start and end of the text to replace for a link, and its replacement."""
    begin = link.begin
    end = link.end
    _, hash_mark, fragment = link.target.partition("#")
    if link.form is LinkForm.WIKI:
        # In a table the bar is escaped.
        is_in_table_cell = "\\|" in link.target or text.startswith("|", text.rfind("\n", 0, begin) + 1)
        name, _, label = text[begin:end].replace("\\|", "|").partition("|")
        bar = "\\|" if is_in_table_cell else "|"
        _, hash_mark, fragment = name.partition("#")
        if not label and is_reference_to(name, cid_text(target.item)):
            label = target.title.replace("[", "(").replace("]", ")")
        label = (label or name).replace("|", bar)
        return (
            begin,
            end,
            f"{unquote(address).removesuffix(_MARKDOWN_SUFFIX)}{hash_mark}{fragment}{bar}{label}",
        )
    if link.form is LinkForm.ID:
        if text[begin - 1 : begin] == "<" and text[end : end + 1] == ">":
            begin = begin - 1
            end = end + 1
        label = target.title.replace("\\", "\\\\").replace("[", "\\[").replace("]", "\\]")
        return begin, end, f"[{label}]({address})"
    url = f"{address}{hash_mark}{fragment}"
    return begin, end, html.escape(url) if link.form is LinkForm.ELEMENT else url
