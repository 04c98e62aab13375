"""Collections on a terminal: the tree of folders."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

import click

from pkn_cli.context import App
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import accent, bold, clip, columns
from pkn_protocol.control.collections import (
    TREE,
    TreeEntry,
    TreeFolder,
    TreeRequest,
)

_MIN_TITLE_COLUMNS = 10


def show_tree(app: App, wanted: TreeRequest) -> None:
    """Print a collection: of each folder the front page, then the other items and the subfolders."""
    tree = app.answer(TREE, wanted)
    children: dict[str, list[TreeEntry | TreeFolder]] = defaultdict(list)
    for folder in tree.folders:
        children[folder.path.rpartition("/")[0] or "/"].append(folder)
    for entry in tree.entries:
        children[entry.folder].insert(0 if entry.front else len(children[entry.folder]), entry)

    for listed in children.values():
        listed.sort(key=lambda one: one.order)

    def lines(path: str, indent: str) -> Iterator[str]:
        for one in children[path]:
            twig, below = ("└─ ", "   ") if one is children[path][-1] else ("├─ ", "│  ")
            if isinstance(one, TreeFolder):
                name = bold(sanitized(one.path.rpartition("/")[2]) + "/")
                yield f"{indent}{twig}{name}{' ' + title_of(one.title) if one.title else ''} ({one.items})"
                yield from lines(one.path, indent + below)
            else:
                yield _entry_line(indent + twig, one)

    for line in lines(tree.folder, ""):
        click.echo(line)
    if tree.more:
        app.note(f"--limit N shows more than {len(tree.entries)} items")
    elif not tree.entries:
        app.note("no items match; --team NAME or --author NAME shows another collection")


def _entry_line(twig: str, entry: TreeEntry) -> str:
    reference, title = item_ref(entry.id), title_of(entry.title) + (" (front page)" if entry.front else "")
    if (room := columns()) is not None:
        title = clip(title, max(room - len(twig) - len(reference) - 2, _MIN_TITLE_COLUMNS))
    return f"{twig}{title}  {accent(reference)}"
