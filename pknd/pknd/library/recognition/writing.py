"""Storing of the words that OCR or transcription finds in a file, while the engine is still running."""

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
from pknd.storage.store.records.discussion.recognised import has_room_for_parts, stored_words


async def write_words(
    publisher: Publisher,
    state: ItemState,
    version: Record,
    start: int,
    steps: AsyncIterator[RecognitionStep],
    on_secret: Callable[[str], None],
    *preconditions: Precondition,
) -> None:
    """Store a file's recognised words in parts, each of which fills one comment.

    Each part is stored as soon as it is full, so that recognition can resume after a restart. A passage that
    contains a secret, such as a password, is left out, and `on_secret` is called with the kind of secret.

    Raises WriteConflict if the file changes, or if another machine stores the same part first.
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
            *full_parts, rest = _split_part(
                _append_recognised_words(pending_part, step, gaps, on_secret), gaps, version
            )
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
    """Run OCR or transcription on a file again, and replace the file's old recognised words.

    Stretches that someone has corrected stay as they are. The new words are stored in one commit, so that a
    restart during the run leaves the old words intact.

    If the run fails midway, the words recognised so far are stored, and then RecognitionFailed is raised.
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
                    part = _append_recognised_words(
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


def _append_recognised_words(
    part: RecognisedPart, step: RecognitionStep, gaps: list[int], on_secret: Callable[[str], None]
) -> RecognisedPart:
    """Return `part` extended by the words of `step`, which covers one page or one window of sound.

    If the step could not be read, add its last position to `gaps`.
    """
    paragraphs = (
        Paragraph(position, collapse_whitespace(text))
        for position, text in step.paragraphs
        if _is_free_of_secrets(text, on_secret)
    )
    gaps.extend([step.end - 1] if step.problem else [])
    return replace(part, end=step.end, paragraphs=(*part.paragraphs, *paragraphs))


def _split_part(long_part: RecognisedPart, gaps: list[int], version: Record) -> list[RecognisedPart]:
    """Split recognised text into parts that each fit into one comment.

    Only the parts that contain one of the `gaps` (unreadable positions) get the flag `has_gaps`. The flag
    must be exact, because a part that someone has corrected keeps its flag through every later recognition.
    """
    parts = split_to_fit(long_part, recognition_kind_of(version))
    return [replace(part, has_gaps=any(part.start <= gap < part.end for gap in gaps)) for part in parts]


def _is_free_of_secrets(text: str, on_secret: Callable[[str], None]) -> bool:
    """Tell whether a text is free of secrets, such as passwords. Report a secret's kind to `on_secret`.

    The words of a private file are checked too, because they are shared along with the file if its audience
    changes.
    """
    data = text.encode()
    if (secret_kind := find_secret_in_content("text.md", data, lambda: data)) is not None:
        on_secret(secret_kind)
    return secret_kind is None
