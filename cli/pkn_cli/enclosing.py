"""Answers with a note, and introductions. Both show first what the other side gets."""

from __future__ import annotations

import click

from pkn_cli.asking import confirm, confirming
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.foreign import harmless
from pkn_cli.output.published import print_remark
from pkn_cli.output.terminal import can_ask
from pkn_cli.writing import text_from_editor, text_given
from pkn_protocol.control.enclosures import (
    ENCLOSE,
    INTRODUCE,
    PREVIEW_ENCLOSURE,
    EncloseRequest,
    IntroduceRequest,
    PreviewRequest,
)
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.remarks import Remark


def answer_with_note(
    app: App, item: str, words: tuple[str, ...], wanted: PreviewRequest, *, edit: bool, yes: bool
) -> None:
    text = text_given(words, "text") if words else ""
    preview = app.client.call(PREVIEW_ENCLOSURE.of(item), wanted)
    left_out = preview.left_out
    if edit:
        edited = PreviewRequest(text=text_from_editor(preview.text, may_stay=True))
        preview = app.client.call(PREVIEW_ENCLOSURE.of(preview.about), edited)
        left_out += preview.left_out
    lines = [] if yes else [*(f"  | {line}" for line in preview.text.expandtabs(4).split("\n")), ""]
    lines += (file.fate_in_words for file in preview.pictures)
    for line in (*lines, *left_out, preview.readers_in_words):
        click.echo(harmless(line), err=True)
    if not yes:
        if not can_ask():
            raise Failure(
                ErrorCode.UNCONFIRMED, "this was the preview, and nothing was sent", "to send it, add --yes"
            )
        confirm("Send this copy?", otherwise="nothing was sent")
    print_remark(app, app.answer(ENCLOSE.of(preview.about), EncloseRequest(preview.text, text)), "answer")


def introduce(app: App, item: str, words: tuple[str, ...], *, yes: bool) -> None:
    text = text_given(words, "text") if words else ""

    def send(is_sure: bool) -> Remark:
        return app.answer(INTRODUCE.of(item), IntroduceRequest(text, is_sure))

    print_remark(app, confirming(send, yes=yes, question="Connect?"), "comment")
