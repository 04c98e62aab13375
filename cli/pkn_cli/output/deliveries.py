"""Notes on writing that no other person has yet."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_protocol.control.deliveries import DELIVER, MAILBOX, STAGE_WORDS, Undelivered, undelivered_words
from pkn_protocol.control.errors import ErrorCode


def note_undelivered(app: App, groups: Sequence[Undelivered], advice: str = "") -> None:
    for group in groups:
        app.note(undelivered_words(group))
    if advice and any(group.stage != MAILBOX for group in groups):
        app.note(advice)


def note_written(app: App, written: Undelivered | None) -> None:
    """Say where a new record is, unless a connected reader is about to fetch it."""
    if written is not None and (written.files or not written.online):
        reason = written.reason or "no other person has it yet"
        app.note(f"{STAGE_WORDS.get(written.stage, written.stage)}; {reason}")


def note_deletions(app: App) -> None:
    """Say where the user's deletions are, unless a connected reader is about to fetch them."""
    try:
        groups = () if app.json else app.client.call(DELIVER).undelivered
    except Failure as failure:
        if failure.code == ErrorCode.NO_SUCH_ROUTE:  # An earlier daemon does not know.
            return
        raise
    waiting = [one for one in groups if one.deletions and not one.online]
    note_undelivered(app, waiting, "readers keep their copies until they hear of it, so keep pkn running")
