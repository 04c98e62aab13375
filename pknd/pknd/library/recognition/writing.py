"""Writing of a file's recognised words as they come."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncIterator, Callable
from dataclasses import replace

from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import Paragraph, Part, fitting, kind_of, one_line
from pkn_protocol.search.believed import document_of
from pknd.formats.capture.secrets.contents import secret_content
from pknd.formats.recognition.programs import FileFailed
from pknd.formats.recognition.steps import Step
from pknd.library.publishing.gate import word_drafts
from pknd.library.publishing.premises import Overtaken, same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.storage.store.records.drops import drops_of
from pknd.storage.store.records.recognised import has_content_of, stored_words
from pknd.storage.store.records.versions import records_of


def has_lost_words(db: sqlite3.Connection, version: Record) -> bool:
    """Tell whether recognised words of a content may have been erased. No record says which were."""
    drops = [one for one in drops_of(db, version.item_id) if one.about is None or one.cleaned]
    held = (one.record for one in records_of(db, version.item_id)) if drops else ()
    same = {one.id: one.time for one in held if has_content_of(db, one.id, version)}
    return any(drop.about in same or drop.record.time >= min(same.values(), default=0) for drop in drops)


async def write_steps(
    publisher: Publisher,
    state: ItemState,
    version: Record,
    start: int,
    steps: AsyncIterator[Step],
    left_out: Callable[[str], None],
) -> None:
    """Write each part when it is full, so that the work goes on from there after a restart.

    `left_out` is told of each secret. Raises Overtaken if the file changes, or another machine is quicker.
    """

    def is_next(db: sqlite3.Connection) -> None:
        if stored_words(db, version).end > waiting.start or has_lost_words(db, version):
            raise Overtaken

    async def write(*parts: Part) -> None:
        await publisher.commit(word_drafts(version, parts), same_heads(state), is_next)

    waiting = Part(start, start + 1, ())
    try:
        async for step in steps:
            found = (
                Paragraph(at, one_line(text)) for at, text in step.paragraphs if _is_harmless(text, left_out)
            )
            longer = replace(waiting, end=step.end, paragraphs=(*waiting.paragraphs, *found))
            *full, rest = fitting(longer, kind_of(version))
            if full:
                await write(*full)
            waiting = rest
    except FileFailed:
        if waiting.paragraphs:
            await write(waiting)
        raise
    # A photo without words gets no record. A PDF does, since its readers are warned of its pictures.
    if waiting.paragraphs or waiting.start or (waiting.end > 1 and document_of(version)):
        await write(replace(waiting, is_last=True))


def _is_harmless(text: str, left_out: Callable[[str], None]) -> bool:
    """Check a private file's words too, since they follow it to other readers."""
    data = text.encode()
    if (found := secret_content("text.md", data, lambda: data)) is not None:
        left_out(found)
    return found is None
