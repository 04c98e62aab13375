"""Writing of a file's recognised words as they come."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from contextlib import aclosing
from dataclasses import replace

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import (
    SPEECH,
    Paragraph,
    RecognisedPart,
    RecognisedText,
    collapse_whitespace,
    recognition_kind_of,
    split_to_fit,
)
from pkn_protocol.search.believed import document_of
from pknd.formats.capture.secrets.contents import secret_content
from pknd.formats.recognition.programs import FileFailed
from pknd.formats.recognition.steps import WINDOW_SECONDS, Step
from pknd.library.publishing.gate import word_drafts
from pknd.library.publishing.preconditions import Precondition, WriteConflict, same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.recognition.again import has_lost_words, uncorrected
from pknd.storage.store.records.recognised import has_room, stored_words


async def write_steps(
    publisher: Publisher,
    state: ItemState,
    version: Record,
    start: int,
    steps: AsyncIterator[Step],
    left_out: Callable[[str], None],
    *preconditions: Precondition,
) -> None:
    """Write each part when it is full, so that the work goes on from there after a restart.

    `left_out` is told of each secret. Raises WriteConflict if the file changes, or another machine is
    quicker.
    """

    def is_next(db: sqlite3.Connection) -> None:
        if stored_words(db, version).end > waiting.start or has_lost_words(db, version):
            raise WriteConflict

    async def write(*parts: RecognisedPart) -> None:
        await publisher.commit(word_drafts(version, parts), same_heads(state), is_next, *preconditions)

    waiting, gaps = RecognisedPart(start, start + 1, ()), list[int]()
    try:
        async for step in steps:
            *full, rest = _divided(_extended(waiting, step, gaps, left_out), gaps, version)
            if full:
                await write(*full)
            waiting = rest
    except FileFailed:
        if waiting.paragraphs:
            await write(waiting)
        raise
    # A photo without words gets no record. A PDF does, since its readers are warned of its pictures.
    if (
        waiting.paragraphs
        or waiting.start
        or (waiting.end > 1 and document_of(version) and not waiting.has_gaps)
    ):
        await write(replace(waiting, is_last=True))


async def replace_words(
    publisher: Publisher,
    version: Record,
    old: RecognisedText,
    reading: int,
    steps_of: Callable[[int, int | None], AsyncGenerator[Step, None]],
    left_out: Callable[[str], None],
    *preconditions: Precondition,
) -> None:
    """Write a further reading in one commit, so that a restart leaves the earlier one whole.

    Raises FileFailed after it has written the words before the failure.
    """
    parts, before, failure = list[RecognisedPart](), RecognisedPart(0, old.end, tuple(old.paragraphs)), None
    for start, stop in uncorrected(old, recognition_kind_of(version)):
        part, gaps = RecognisedPart(start, start, (), reading=reading), list[int]()
        try:
            async with aclosing(steps_of(start, stop)) as steps:
                async for step in steps:
                    # Another computer may have had the right language, or a better model.
                    is_poor = step.problem or not any(text.strip() for _, text in step.paragraphs)
                    kept = before.clipped(part.end, step.end).paragraphs if is_poor else ()
                    part = _extended(part, step._replace(paragraphs=kept or step.paragraphs), gaps, left_out)
        except FileFailed as error:
            failure, end = error, min(part.end, stop or part.end)
            if recognition_kind_of(version) == SPEECH and end < (stop or old.end):
                # The last earlier paragraph may go on behind the failure, so it must stay.
                running = before.clipped(end - WINDOW_SECONDS + 1, end + 1).paragraphs
                end = max(running[-1].position, start) if running else end
        else:
            end = stop or max(part.end, old.end, start + 1)
        part = replace(part, paragraphs=(*part.paragraphs, *before.clipped(part.end, end).paragraphs))
        part = replace(part.clipped(start, end), is_last=stop is None and failure is None)
        is_same = [text for text in part.paragraphs if text.text] == [*before.clipped(start, end).paragraphs]
        had_gaps = any(stored.has_gaps for stored in old.parts if stored.start < end and start < stored.end)
        if start < end and not (is_same and (old.is_complete or failure) and bool(gaps) == had_gaps):
            parts += _divided(part, gaps, version)
        if failure:
            break

    def is_unchanged(db: sqlite3.Connection) -> None:
        if stored_words(db, version) != old:
            raise WriteConflict
        if not has_room(db, version.item_id, len(parts)):
            raise FileFailed("it has too many words for a further reading")

    if parts:
        await publisher.commit(word_drafts(version, parts), is_unchanged, *preconditions)
    if failure:
        raise failure


def _extended(
    part: RecognisedPart, step: Step, gaps: list[int], left_out: Callable[[str], None]
) -> RecognisedPart:
    """Add a step to a part, and its last position to `gaps` if it has a problem."""
    found = (
        Paragraph(at, collapse_whitespace(text))
        for at, text in step.paragraphs
        if _is_free_of_secrets(text, left_out)
    )
    gaps.extend([step.end - 1] if step.problem else [])
    return replace(part, end=step.end, paragraphs=(*part.paragraphs, *found))


def _divided(whole: RecognisedPart, gaps: list[int], version: Record) -> list[RecognisedPart]:
    """Mark only the parts with a gap, since a corrected part keeps its mark through all further readings."""
    parts = split_to_fit(whole, recognition_kind_of(version))
    return [replace(part, has_gaps=any(part.start <= gap < part.end for gap in gaps)) for part in parts]


def _is_free_of_secrets(text: str, left_out: Callable[[str], None]) -> bool:
    """Check a private file's words too, since they follow it to other readers."""
    data = text.encode()
    if (found := secret_content("text.md", data, lambda: data)) is not None:
        left_out(found)
    return found is None
