"""Collections on a terminal: the tree of folders, and moves within it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

import click

from pkn_cli.client import read
from pkn_cli.context import App
from pkn_cli.failures import AlreadyTold
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import harmless
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import accent, bold, clip, columns
from pkn_cli.work import run_work
from pkn_protocol.control.collections import (
    MOVE,
    TREE,
    MoveRequest,
    MoveSummary,
    TreeEntry,
    TreeFolder,
    TreeRequest,
)

_LEAST_TITLE_COLUMNS = 10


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
                name = bold(harmless(one.path.rpartition("/")[2]) + "/")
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
        title = clip(title, max(room - len(twig) - len(reference) - 2, _LEAST_TITLE_COLUMNS))
    return f"{twig}{title}  {accent(reference)}"


def move(app: App, what: str, wanted: MoveRequest) -> None:
    """Move, order or title an item, or a folder if `what` ends in a slash."""
    wanted = replace(wanted, folder=what) if what.endswith("/") else replace(wanted, item=what)
    reply = run_work(app, MOVE, wanted, "moving")
    done = read(MoveSummary, reply)
    if app.json:
        app.print_json(reply)
    else:
        app.say(_outcome(wanted, done))
        for note in done.notes:
            app.note(harmless(note))
        for one in done.left:
            app.note(f"{item_ref(one.id)} {title_of(one.title)} stays: {harmless(one.reason)}")
    if done.left:
        raise AlreadyTold(f"{count(len(done.left), 'item')} could not be moved")


def _outcome(wanted: MoveRequest, done: MoveSummary) -> str:
    where = harmless(done.to[1:]) or "the top"
    if wanted.to is not None or done.moved:
        return f"{count(done.moved, 'item')} moved to {where}"
    if wanted.title is None:
        return "the order is unchanged" if done.left else "the position is set"
    return (
        f"{where}/ has the title {title_of(wanted.title)}"
        if wanted.title.strip()
        else f"{where}/ has no title"
    )
