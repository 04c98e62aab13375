"""`pkn show`."""

from __future__ import annotations

import re
from dataclasses import replace

import click

from pkn_cli import options
from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import ago, size
from pkn_cli.output.detail import detail_lines, reference_of
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.paging import print_lines
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import columns
from pkn_cli.sign_offs import note_shown
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import (
    FETCH,
    ITEM,
    MAX_PAGES,
    PAGE_LENGTH,
    ItemDetail,
    ShowOptions,
    TextState,
    Wait,
)
from pkn_protocol.control.references import FIRST_VERSION, split_version
from pkn_protocol.control.work import Progress
from pkn_protocol.file_formats import document_format

_DEFAULT_SECONDS = 5.0
# Code of an error that the item's detail explains better.
_LOST = "original-changed"
_WHOLE_ID = re.compile("[a-z2-7]{52}")
# HTML source is not shown.
_HTML = "text/html"
_NO_CIRCLES = ("public", "trusted", "private")


@command(
    "show",
    prints="the text, then comments, ratings, tags by others, and related items.",
    examples=["pkn show h2kq7xmv3a", "pkn show 2", "pkn show h2kq7xmv3a --all"],
)
@click.argument("item")
@click.option("--all", "every", is_flag=True, help="Show folded comments, and all fields of the item.")
@click.option(
    "--page",
    type=click.IntRange(0, MAX_PAGES),
    metavar="N",
    help="Show the Nth 50 comments and links to it, counted from the newest.",
)
@click.option("--local", is_flag=True, help="Do not ask peers for a missing text.")
@options.timeout("a text from peers", _DEFAULT_SECONDS)
def show(app: App, item: str, every: bool, page: int | None, local: bool, timeout: float) -> None:
    """Show an item and its text.

    If the text is not on this machine, your daemon fetches it from a peer. A terminal shows rendered
    Markdown, with long texts in your pager. A pipe or a file gets the text as it was written.

    Comments by strangers are folded. Of people for whom your friends vouch you see three comments, or one
    through each friend. A terminal shows the newest 50 comments; a pipe gets all.
    """
    is_read = columns() is not None and not (app.json or every)
    here = ShowOptions(fetch=False, page=int(is_read) if page is None else page)
    # The daemon asks a go-between only if it may fetch.
    asking = replace(here, fetch=True, timeout_ms=1)
    try:
        reply = app.client.json(ITEM.of(item), here)
    except Failure as failure:
        if failure.code == ErrorCode.NO_SUCH_ITEM and not local and _WHOLE_ID.search(item):
            # A friend's text may link it.
            reply = app.client.json(ITEM.of(item), asking)
        elif failure.code == ErrorCode.BAD_REQUEST and page is None and is_read:
            # An older daemon knows no pages.
            here, asking = replace(here, page=0), replace(asking, page=0)
            reply = app.client.json(ITEM.of(item), here)
        else:
            raise
    detail = read(ItemDetail, reply)
    if not local and _may_be_far(detail) and split_version(item)[1] is None:
        reply = app.client.json(ITEM.of(detail.item if detail.heads == (detail.id,) else item), asking)
        detail = read(ItemDetail, reply)
    if not local and _is_missing(detail):
        # By its id: the typed reference may become ambiguous meanwhile.
        reference = detail.id + (FIRST_VERSION if reference_of(detail).endswith(FIRST_VERSION) else "")
        _fetch(app, reference, timeout)
        reply = app.client.json(ITEM.of(reference), here)
        detail = read(ItemDetail, reply)
    if not (local or _is_missing(detail)) and (
        detail.awaited or len(detail.heads) > max(len(detail.shown), 1)
    ):
        # The daemon waits only once for a text that the reader can do without.
        reply = app.client.json(
            ITEM.of(item), ShowOptions(timeout_ms=max(round(timeout * 1000), 1), page=here.page)
        )
    detail = app.result(ItemDetail, reply)
    source = detail.media_type == _HTML and detail.text is not None
    if detail.document_text is not None and not detail.spoken:
        detail = replace(detail, text=detail.document_text)
    if detail.spoken and detail.media_type == "text/plain":
        # A pipe gets a transcript as it was written.
        detail = replace(detail, text=None) if columns() else replace(detail, spoken=())
    shown = replace(detail, text=None) if source else detail
    print_lines(detail_lines(shown, every=every, every_link=bool(page), notes=_note_texts(app, detail)))
    if detail.audience not in _NO_CIRCLES and not _is_missing(detail):
        note_shown(app, detail.item, detail.shown or (detail.id,))
    _note_pages(app, detail, here.page)
    if detail.conversation and detail.conversation.waits:
        from pkn_cli.output.meaning import offer_for_question

        offer_for_question(app, detail.id)
    if detail.unconfirmed_since is not None:
        app.note(f"last confirmed {ago(detail.unconfirmed_since)}; its author may have changed or deleted it")
    if source:
        app.note(
            f"the content is a web page; to save it: {typed('get {} -o FILE.html', reference_of(detail))}"
        )
    if others := [one for one in detail.recordings if one.item != detail.item]:
        app.note(f"to play the recording: {typed('open {}', item_ref(others[0].item))}")
    if detail.enclosures > len(others):
        app.note(f"to download the recording: {typed('feed get {}', reference_of(detail))}")
    if detail.lost_original is not None:
        advice = typed("get {} -o FILE", reference_of(detail))
        app.note(f"pkn: {detail.lost_original}; {advice} looks for a copy")
    elif _is_missing(detail):
        reason = (
            f": {sanitized(detail.content_problem)}"
            if detail.content_problem
            else ", and no online peer has it"
        )
        app.note(f"the text is not on this machine{reason}")
    elif detail.document_text or detail.missing_text:
        what = (
            detail.missing_text or f"this is the {'beginning' if detail.document_cut else 'text'} of the file"
        )
        app.note(f"{what}; to open it: {typed('open {}', reference_of(detail))}")
    elif detail.text_state is TextState.NONE and detail.size:
        app.note(f"the content is not a text; to open it: {typed('open {}', reference_of(detail))}")


def _note_pages(app: App, detail: ItemDetail, page: int) -> None:
    """Say how many comments and links the reply lacks, and where the next ones are."""
    following = max(page, 1) + 1
    for shown, total, what in (
        (len(detail.comments) if page else detail.comment_count, detail.comment_count, "comments"),
        (len(detail.backlinks), detail.backlink_count, "links to it"),
    ):
        if shown < total:
            advice = typed("show {} --page {}", reference_of(detail), following)
            more = f"; for older ones: {advice}" if (following - 1) * PAGE_LENGTH < total else ""
            app.note(f"there are {total} {what}{more}")


def _may_be_far(detail: ItemDetail) -> bool:
    """Tell whether a go-between may have news of an item, or the items that it links."""
    is_open = (detail.kind, detail.audience) == ("page", "public") and detail.id != detail.item
    return detail.id in detail.heads and bool(
        detail.through or is_open or len(detail.links) > len(detail.linked)
    )


def _is_missing(detail: ItemDetail) -> bool:
    is_document = document_format(detail.media_type or "", detail.name) is not None
    return detail.text_state is TextState.UNREACHABLE or (is_document and not detail.have_payload)


def _fetch(app: App, item: str, seconds: float) -> None:
    """Fetch the text. If that fails, `show` prints the summary."""
    with StatusLine("fetching", enabled=not app.json) as line:
        try:
            for step in app.client.events(FETCH.of(item), Wait(max(round(seconds * 1000), 1))):
                if isinstance(step, Progress) and step.total:
                    line.amount(step.done, step.total, f"{size(step.done)} of {size(step.total)}")
        except Failure as failure:
            line.close()
            if failure.code != _LOST:
                app.note(failure.message)


def _note_texts(app: App, question: ItemDetail) -> dict[str, str]:
    """Read the notes that came with a question's answers, as far as they are on this machine."""
    ids = [] if app.json else [comment.note.id for comment in question.comments if comment.note]
    notes = {note: app.client.call(ITEM.of(note), ShowOptions(fetch=False)) for note in filter(None, ids)}
    return {note: detail.text for note, detail in notes.items() if detail.text}
