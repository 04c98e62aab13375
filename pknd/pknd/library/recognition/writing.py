"""Writing of a file's recognised words to records, while the engine produces them."""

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
from pknd.formats.capture.secrets.contents import find_secret_in_content
from pknd.formats.recognition.programs import RecognitionFailed
from pknd.formats.recognition.steps import WINDOW_SECONDS, RecognitionStep
from pknd.library.publishing.gate import recognised_word_drafts
from pknd.library.publishing.preconditions import Precondition, WriteConflict, same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.recognition.repeat_rules import may_have_erased_words, uncorrected_ranges
from pknd.storage.store.records.recognised import has_room_for_parts, stored_words


async def write_words(
    publisher: Publisher,
    state: ItemState,
    version: Record,
    start: int,
    steps: AsyncIterator[RecognitionStep],
    on_secret: Callable[[str], None],
    *preconditions: Precondition,
) -> None:
    """Store recognised words, one part as soon as it is full, so that a restart can resume from there.

    A passage with a secret is left out, and `on_secret` is called with the secret's kind. Raises
    WriteConflict if the file changes, or another machine writes the part first.
    """

    def check_still_next(db: sqlite3.Connection) -> None:
        if stored_words(db, version).end > pending_part.start or may_have_erased_words(db, version):
            raise WriteConflict

    async def write(*parts: RecognisedPart) -> None:
        await publisher.commit(
            recognised_word_drafts(version, parts), same_heads(state), check_still_next, *preconditions
        )

    pending_part, gaps = RecognisedPart(start, start + 1, ()), list[int]()
    try:
        async for step in steps:
            *full_parts, rest = _split_part(_append_step(pending_part, step, gaps, on_secret), gaps, version)
            if full_parts:
                await write(*full_parts)
            pending_part = rest
    except RecognitionFailed:
        if pending_part.paragraphs:
            await write(pending_part)
        raise
    # A photo without words gets no record. A PDF does, since its readers are warned of its pictures.
    if (
        pending_part.paragraphs
        or pending_part.start
        or (pending_part.end > 1 and document_of(version) and not pending_part.has_gaps)
    ):
        await write(replace(pending_part, is_last=True))


async def replace_words(
    publisher: Publisher,
    version: Record,
    old_words: RecognisedText,
    reading_number: int,
    recognise_range: Callable[[int, int | None], AsyncGenerator[RecognitionStep, None]],
    on_secret: Callable[[str], None],
    *preconditions: Precondition,
) -> None:
    """Recognise a file again and store the words in one commit, so a restart leaves the old ones intact.

    Raises RecognitionFailed after it has written the words before the failure.
    """
    parts = list[RecognisedPart]()
    old_part = RecognisedPart(0, old_words.end, tuple(old_words.paragraphs))
    failure = None
    for start, stop in uncorrected_ranges(old_words, recognition_kind_of(version)):
        part = RecognisedPart(start, start, (), reading=reading_number)
        gaps = list[int]()
        try:
            async with aclosing(recognise_range(start, stop)) as steps:
                async for step in steps:
                    # Another computer may have had the right language, or a better model.
                    is_poor_result = step.problem or not any(text.strip() for _, text in step.paragraphs)
                    old_paragraphs = old_part.clipped(part.end, step.end).paragraphs if is_poor_result else ()
                    part = _append_step(
                        part, step._replace(paragraphs=old_paragraphs or step.paragraphs), gaps, on_secret
                    )
        except RecognitionFailed as error:
            failure, end = error, min(part.end, stop or part.end)
            if recognition_kind_of(version) == SPEECH and end < (stop or old_words.end):
                # The last old paragraph may continue past the point of failure, so it must stay.
                overlapping = old_part.clipped(end - WINDOW_SECONDS + 1, end + 1).paragraphs
                end = max(overlapping[-1].position, start) if overlapping else end
        else:
            end = stop or max(part.end, old_words.end, start + 1)
        part = replace(part, paragraphs=(*part.paragraphs, *old_part.clipped(part.end, end).paragraphs))
        part = replace(part.clipped(start, end), is_last=stop is None and failure is None)
        is_same = [text for text in part.paragraphs if text.text] == [
            *old_part.clipped(start, end).paragraphs
        ]
        had_gaps = any(
            stored.has_gaps for stored in old_words.parts if stored.start < end and start < stored.end
        )
        if start < end and not (is_same and (old_words.is_complete or failure) and bool(gaps) == had_gaps):
            parts += _split_part(part, gaps, version)
        if failure:
            break

    def check_unchanged(db: sqlite3.Connection) -> None:
        if stored_words(db, version) != old_words:
            raise WriteConflict
        if not has_room_for_parts(db, version.item_id, len(parts)):
            raise RecognitionFailed("it has too many words for a further reading")

    if parts:
        await publisher.commit(recognised_word_drafts(version, parts), check_unchanged, *preconditions)
    if failure:
        raise failure


def _append_step(
    part: RecognisedPart, step: RecognitionStep, gaps: list[int], on_secret: Callable[[str], None]
) -> RecognisedPart:
    """Return a part with a step's words appended. Add the step's last position to `gaps` if it failed."""
    paragraphs = (
        Paragraph(position, collapse_whitespace(text))
        for position, text in step.paragraphs
        if _is_free_of_secrets(text, on_secret)
    )
    gaps.extend([step.end - 1] if step.problem else [])
    return replace(part, end=step.end, paragraphs=(*part.paragraphs, *paragraphs))


def _split_part(long_part: RecognisedPart, gaps: list[int], version: Record) -> list[RecognisedPart]:
    """Split a part into parts that each fit into a comment, and mark those that have a gap.

    The others stay unmarked, since a corrected part keeps its mark whenever the file is recognised again.
    """
    parts = split_to_fit(long_part, recognition_kind_of(version))
    return [replace(part, has_gaps=any(part.start <= gap < part.end for gap in gaps)) for part in parts]


def _is_free_of_secrets(text: str, on_secret: Callable[[str], None]) -> bool:
    """Tell whether a text has no secret. If it has one, call `on_secret` with its kind.

    A private file's words are checked too, since they follow the file if it gets other readers.
    """
    data = text.encode()
    if (secret_kind := find_secret_in_content("text.md", data, lambda: data)) is not None:
        on_secret(secret_kind)
    return secret_kind is None
