"""`pkn bookmarks`."""

from __future__ import annotations

from collections.abc import Iterator

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.numbers import remember_items
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import age
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.paging import print_lines
from pkn_cli.output.references import item_ref, name_of
from pkn_cli.output.terminal import accent, bold, clip, columns, dim, prose_columns
from pkn_cli.output.wrapping import wrap
from pkn_protocol.control.bookmarks import BOOKMARKS, MAX_BOOKMARKS, Bookmark, BookmarkFilter

_INDENT = "    "
_DEFAULT_LIMIT = BookmarkFilter().limit


@command(
    "bookmarks",
    prints="each address once: title, address, and the people who keep it with their tags and notes.",
    examples=["pkn bookmarks", "pkn bookmarks --tag sailing --popular"],
)
@click.option(
    "--tag", "tags", multiple=True, metavar="T", help="Only with this tag or one below it; repeatable."
)
@click.option("--author", metavar="PERSON", help="Only addresses that this person keeps.")
@click.option("--popular", is_flag=True, help="Begin with the addresses that most people keep.")
@click.option(
    "--limit",
    type=click.IntRange(1, MAX_BOOKMARKS),
    default=_DEFAULT_LIMIT,
    metavar="N",
    help=f"At most N addresses (default {_DEFAULT_LIMIT}).",
)
def bookmarks(app: App, tags: tuple[str, ...], author: str | None, popular: bool, limit: int) -> None:
    """List your bookmarks and those of the people around you.

    The newest come first. Bookmarks of strangers and entries of feeds are left out.

    To add one: pkn publish URL. To search their pages: pkn query WORDS --kind bookmark.
    """
    found = app.answer(BOOKMARKS, BookmarkFilter(tags, author, popular, limit))
    if not found.bookmarks:
        none = f"no bookmarks yet; to add one: {typed('publish URL')}"
        app.note("no bookmarks match" if tags or author else none)
        return
    remember_items(app.home, [one.kept_by[0].item for one in found.bookmarks])
    print_lines(line for number, one in enumerate(found.bookmarks, 1) for line in _lines(number, one))
    if found.total > len(found.bookmarks):
        app.note(f"{len(found.bookmarks)} of {found.total} addresses; --limit N shows more")


def _lines(number: int, one: Bookmark) -> Iterator[str]:
    if number > 1:
        yield ""
    reference, title = item_ref(one.kept_by[0].item), title_of(one.title)
    people = f"  {len(one.kept_by)} people" if len(one.kept_by) > 1 else ""
    if (room := columns()) is not None:
        title = clip(title, room - len(f"{number:2}  {reference}  {people}"))
    yield f"{number:2}  {accent(reference)}  {bold(title)}{people}"
    # A wrapped address could not be clicked.
    yield _INDENT + sanitized(one.url)
    width = prose_columns() - len(_INDENT)
    for keeper in one.kept_by:
        about = [name_of(keeper, own=keeper.own), age(keeper.time)]
        about += [sanitized(keeper.audience)] if keeper.own else []
        about += [f"#{sanitized(tag)}" for tag in keeper.tags]
        yield from (_INDENT + dim(line) for line in wrap(" · ".join(about), width))
        if keeper.note:
            yield from (f"{_INDENT}  {line}" for line in wrap(sanitized(keeper.note), width - 2))
