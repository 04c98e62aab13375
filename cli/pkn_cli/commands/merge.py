"""`pkn merge`."""

from __future__ import annotations

import os
import tempfile

import click

from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import EDITED, App
from pkn_cli.editing import source_given
from pkn_cli.editor import open_editor
from pkn_cli.failures import AlreadyTold, Failure
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.published import print_published
from pkn_cli.output.references import name_of, short_ref
from pkn_cli.writing import edited_text, editor_at_hand, text_from_file
from pkn_protocol.control.codec import to_json
from pkn_protocol.control.comments import DECLINE
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EDIT, ITEM, EditRequest, ShowOptions, TextState
from pkn_protocol.control.pages import MERGE, Merged, MergeRequest
from pkn_protocol.control.references import FIRST_VERSION


@command(
    "merge",
    prints="the new version's reference, title, kind and size, and who may read it.",
    examples=[
        "pkn merge h2kq7xmv3a",
        "pkn merge h2kq7xmv3a 5xq2mzt7bd",
        "pkn merge 7dwq4kc2ne --decline",
        "pkn merge h2kq7xmv3a --discard",
    ],
)
@click.argument("item")
@click.argument("others", metavar="[OTHER]...", nargs=-1)
@click.option(
    "--text",
    "source",
    metavar="FILE|-",
    type=click.Path(allow_dash=True),
    help="Text that you have merged by hand.",
)
@click.option("--title", metavar="T", help="Title of the new version.")
@click.option("--decline", is_flag=True, help="Decline the suggestion.")
@click.option("--discard", is_flag=True, help="Keep the text, and discard the unmerged versions.")
def merge(
    app: App,
    item: str,
    others: tuple[str, ...],
    source: str | None,
    title: str | None,
    decline: bool,
    discard: bool,
) -> None:
    """Merge the current versions of an item.

    An item has two current versions after two people wrote at the same time. They read as one text, unless
    both changed the same sentence. Then your editor opens with both between conflict markers: keep one.

    A version that cannot be merged by itself, such as a second file, stays unmerged. This command
    takes it in. --discard leaves it in the history alone.

    OTHER is a cutting whose changes you want in the item, or one of several versions to merge.

    To accept a suggested change, give its reference from pkn show as ITEM.
    """
    if decline:
        if len(others) > 1 or source or title or discard:
            raise click.UsageError("--decline takes one suggestion alone")
        declined = app.answer(DECLINE.of(others[0] if others else item))
        app.say(f"declined the suggestion by {name_of(declined, own=declined.own)}")
        return
    if discard:
        if source or title:
            raise click.UsageError("--discard keeps the text and the title as they are")
        _discard(app, item, others)
        return
    request = MergeRequest(others, _text(source), title)
    reply, merged = _ask(app, item, request)
    if merged.published is None:
        if app.json:
            app.print_json(reply)
            raise AlreadyTold(f"{merged.conflicts} conflicts")
        reply, merged = _by_hand(app, item, merged, title)
    if app.json:
        app.print_json(reply)
    elif merged.published is not None:
        print_published(app, merged.published)
        app.note(
            "accepted the suggestion" if merged.accepted else f"merged {count(len(merged.merged), 'version')}"
        )


def _discard(app: App, item: str, others: tuple[str, ...]) -> None:
    here = ShowOptions(fetch=False)
    detail = app.client.call(ITEM.of(app.client.call(ITEM.of(item), here).item), here)
    beside = set(detail.heads).difference(detail.shown)
    named = {app.client.call(ITEM.of(one), here).id for one in others} or beside
    if not named or not named <= beside:
        hint = f"to see its versions: {typed('history {}', short_ref(item))}"
        raise Failure(ErrorCode.CONFLICT, "there is no such version beside the current one", hint)
    refs = [one + FIRST_VERSION * (one == detail.item) for one in (*detail.shown, *sorted(named))]
    if detail.text_state is TextState.WHOLE:
        merged = app.client.call(MERGE.of(detail.item), MergeRequest(tuple(refs), detail.text))
    else:
        # An edit of several files starts from the newest. A restore discards all files beside one.
        shown = (*detail.shown, *sorted(named)) if detail.heads[0] == detail.id else ()
        restored = app.client.call(EDIT.of(refs[0]), EditRequest(restore=True, shown=shown))
        merged = Merged(detail.item, shown or detail.heads, published=restored)
    if app.json:
        app.print_json(to_json(merged))
    elif merged.published is not None:
        print_published(app, merged.published)
        app.note(f"discarded {count(len(merged.merged) - len(detail.shown), 'version')}")


def _text(source: str | None) -> str | None:
    path, text = source_given(source)
    return text if path is None else text_from_file(path)


def _ask(app: App, item: str, request: MergeRequest) -> tuple[object, Merged]:
    with StatusLine("merging", enabled=not app.json):
        reply = app.client.json(MERGE.of(item), request)
    return reply, read(Merged, reply)


def _by_hand(app: App, item: str, merged: Merged, title: str | None) -> tuple[object, Merged]:
    """Let the user decide between wordings. A text that is not accepted is kept in a file."""
    text = merged.text or ""
    reason = f"{count(merged.conflicts, 'place')} changed in several versions"
    if not merged.is_based:
        app.note("the common earlier version is not available now, so every difference has marks")
    if editor_at_hand():
        file = open_editor(text)
        text = edited_text(file, text)
        try:
            return _ask(app, item, MergeRequest(merged.merged, text, title))
        except Failure as failure:
            reason = failure.message
        file.check_waited()
        # The file below takes its place.
        click.get_current_context().meta[EDITED].remove(file)
        file.remove()
    # Only the user can read this file: the item may be sealed.
    descriptor, path = tempfile.mkstemp(prefix="pkn-merge-", suffix=".md")
    with os.fdopen(descriptor, "w", encoding="utf-8") as kept:
        kept.write(text)
    versions = [short_ref(version) for version in merged.merged]
    raise Failure(
        "conflicts",
        f"{reason}; nothing was published, and the text is in {path}",
        f"resolve them there, then: {typed('merge {} {} --text {}', short_ref(item), versions, path)}",
    )
