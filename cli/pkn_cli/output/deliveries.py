"""Notes on writing that no other person has yet."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_cli.context import App
from pkn_protocol.control.deliveries import MAILBOX, STAGE_WORDS, Undelivered, undelivered_words


def note_undelivered(app: App, groups: Sequence[Undelivered], advice: str = "") -> None:
    for group in groups:
        app.note(undelivered_words(group))
    if advice and any(group.stage != MAILBOX for group in groups):
        app.note(advice)


def note_written(app: App, written: Undelivered | None) -> None:
    """Say where a new record is, unless a connected reader is about to fetch it."""
    if written is not None and (written.files or not written.online):
        app.note(f"{STAGE_WORDS.get(written.stage, written.stage)}; no other person has it yet")
