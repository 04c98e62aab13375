"""Answering a question with a copy of a note, and offering a connection to a person met through a question.

Both actions first show the user what the recipient will get.
"""

import click

from pkn_cli.confirmation import confirm, send_with_confirmation
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.published import print_remark
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_cli.text_input import text_from_arguments, text_from_editor
from pkn_protocol.control.enclosures import (
    ENCLOSE,
    INTRODUCE,
    PREVIEW_ENCLOSURE,
    EncloseRequest,
    EnclosurePreview,
    IntroduceRequest,
    PreviewRequest,
)
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.remarks import Remark


def answer_with_note(
    app: App,
    item: str,
    words: tuple[str, ...],
    preview_request: PreviewRequest,
    *,
    edit: bool,
    for_readers: bool | None,
    yes: bool,
) -> None:
    """Answer a question with a copy of one of the user's notes, after a preview and a confirmation."""
    text = text_from_arguments(words, "text") if words else ""
    preview = app.client.call(PREVIEW_ENCLOSURE.of(item), preview_request)
    omitted_parts = preview.left_out
    source = preview.note
    if edit:
        edited_preview_request = PreviewRequest(
            text=text_from_editor(preview.text, allow_unchanged=True), source=source
        )
        preview = app.client.call(PREVIEW_ENCLOSURE.of(preview.about), edited_preview_request)
        omitted_parts += preview.left_out
    if not yes:
        for line in preview.text.expandtabs(4).split("\n"):
            click.echo(f"  | {sanitized(line, prose=True)}", err=True)
        click.echo(err=True)
    picture_lines = [file.fate_in_words for file in preview.pictures]
    for line in (*picture_lines, *omitted_parts):
        click.echo(sanitized(line), err=True)
    if preview.team_notice:
        click.echo(sanitized(preview.team_notice), err=True)
    if for_readers is None and preview.choices and not yes and can_ask():
        for_readers = _choose_readers(preview)
    elif for_readers and preview.choices:
        click.echo(sanitized(preview.for_readers_notice), err=True)
    elif for_readers:
        problem = "--for-readers is only for a question to a team or to trusted people, so nothing was sent"
        raise Failure(ErrorCode.CONFLICT, problem, "leave it out")
    click.echo(sanitized(preview.answer_in_words if for_readers else preview.readers_in_words), err=True)
    if for_readers is None and preview.choices and not yes:
        click.echo("With --for-readers, the asker may keep it for all who read the question.", err=True)
    if not yes:
        if not can_ask():
            raise Failure(
                ErrorCode.UNCONFIRMED, "this was the preview, and nothing was sent", "to send it, add --yes"
            )
        confirm("Send this copy?", otherwise="nothing was sent")
    request = EncloseRequest(preview.text, text, for_readers=bool(for_readers), note=source)
    print_remark(app, app.call_for_result(ENCLOSE.of(preview.about), request), "answer")


def _choose_readers(preview: EnclosurePreview) -> bool:
    """Ask whether the note is for all readers of the question (True), or only for the asker (False).

    The prompt has no default answer.
    """
    all_readers_label, asker_only_label = preview.choices
    click.echo(sanitized(f"1  {all_readers_label}. {preview.for_readers_notice}"), err=True)
    click.echo(sanitized(f"2  {asker_only_label}."), err=True)
    return bool(click.prompt("Who is it for?", type=click.Choice(["1", "2"]), err=True) == "1")


def introduce(app: App, item: str, words: tuple[str, ...], *, yes: bool) -> None:
    """Offer a direct connection to the writer of a question or answer that a friend passed on.

    If that person has already made such an offer, accept the offer.
    """
    text = text_from_arguments(words, "text") if words else ""

    def send(confirmed: bool) -> Remark:
        return app.call_for_result(INTRODUCE.of(item), IntroduceRequest(text, confirmed))

    print_remark(app, send_with_confirmation(send, yes=yes, question="Connect?"), "comment")
