"""`pkn edit`."""

from __future__ import annotations

from dataclasses import replace

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.commenting import comment_named
from pkn_cli.context import App
from pkn_cli.editing import edited_text, file_given
from pkn_cli.failures import Failure
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.published import print_published
from pkn_cli.trees import move
from pkn_cli.writing import text_from_editor, text_from_stdin
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EDIT, EditRequest, Published
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.references import split_version


@command(
    "edit",
    prints="the new version's reference, title, kind and size, and who may read it.",
    examples=[
        "pkn edit h2kq7xmv3a",
        "pkn edit h2kq7xmv3a notes.md",
        "pkn edit h2kq7xmv3a --tag physics --tag drag",
        "pkn edit h2kq7xmv3a@3",
        "pkn edit hr/ --folder people --circle team",
    ],
)
@click.argument("item")
@click.argument("source", metavar="[FILE|-]", required=False, type=click.Path(allow_dash=True))
@click.option("--title", metavar="T", help="New title.")
@click.option(
    "--tag", "tags", multiple=True, metavar="T", help="New tag, in place of all old ones; repeatable."
)
@click.option("--folder", metavar="PATH", help="Move it to this folder of the tree; / is the top.")
@click.option("--circle", metavar="NAME", help="The circle whose folder is renamed, if ITEM ends in /.")
@click.option("--no-tags", is_flag=True, help="Remove all tags.")
@click.option("--lang", metavar="L", help="New language, such as en, de or pt-BR.")
@click.option(
    "--kind", type=click.Choice(options.KINDS), help="New kind; --kind file replaces a text with any file."
)
def edit(
    app: App,
    item: str,
    source: str | None,
    title: str | None,
    tags: tuple[str, ...],
    folder: str | None,
    circle: str | None,
    no_tags: bool,
    lang: str | None,
    kind: str | None,
) -> None:
    """Edit an item or a comment.

    The new text comes from FILE, or from standard input with -. With neither, and without options, your
    editor opens with the current text. ITEM@3 without a file makes version 3 the current one again.

    You can edit your own items, everybody's public pages, and the pages of your circles. Your version of
    another person's public page is shown to people who have you within their horizon of trust.

    The title stays, unless you give --title or the new text states another one. The file name and the readers
    always stay. The source file of an imported item does not change: importing it after a change replaces
    your edit. Old versions stay readable until you drop them with pkn history --drop-old.
    """
    if tags and no_tags:
        raise click.UsageError("--tag and --no-tags cannot be used together", click.get_current_context())
    change = EditRequest(
        path=file_given(source),
        text=text_from_stdin() if source == "-" else None,
        title=title,
        tags=() if no_tags else tags or None,
        lang=lang,
        folder=folder,
        kind=None if kind is None else Kind(kind),
        restore=source is None and split_version(item)[1] is not None,
    )
    if circle is not None and (folder is None or not item.endswith("/")):
        raise click.UsageError("--circle renames a folder: OLD/ --folder NEW", click.get_current_context())
    if folder is not None and change == EditRequest(folder=folder):
        move(app, item, folder, circle)
        return
    if change == EditRequest():
        if (comment := comment_named(app, item)) is not None:
            item, change = comment.id, EditRequest(text=text_from_editor(comment.text))
        else:
            item, text = edited_text(app, item, "edit")
            change = EditRequest(text=text, base=item)
    with StatusLine("publishing", enabled=not app.json):
        try:
            reply = app.client.json(EDIT.of(item), change)
        except Failure as failure:
            if failure.code != ErrorCode.BAD_REQUEST or change.base is None:
                raise
            # A daemon from before an update does not know the key.
            reply = app.client.json(EDIT.of(item), replace(change, base=None))
    print_published(app, app.result(Published, reply))


COMMAND = edit
