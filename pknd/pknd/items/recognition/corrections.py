"""Manual corrections of the words that OCR or transcription found in a file, by the file's writers."""

import asyncio
import re
import sqlite3
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.recognition import Corrected, CorrectRequest
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.recognised import MAX_PARAGRAPH_BYTES, Paragraph, collapse_whitespace
from pkn_protocol.text.passages import UNSPACED_RANGES
from pknd.base.errors import DomainError
from pknd.items.links.companion_files import companion_files, is_transcript
from pknd.items.publishing.preconditions import retry_on_conflict, same_heads, same_remarks
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.write_checks import UnsignedRecord, recognised_word_drafts, retraction_draft
from pknd.items.references import find_with_state
from pknd.items.versions.editors import may_correct
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.records.discussion.recognised import stored_words
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.store import Store

_WORD_CHAR = rf"[^\W{UNSPACED_RANGES}]"
"""Pattern for a character that continues a word."""


class Corrections:
    """Service that corrects the words recognised in a recording or scan."""

    def __init__(self, store: Store, publisher: Publisher) -> None:
        self._store = store
        self._publisher = publisher

    async def correct(self, ref: str, request: CorrectRequest) -> Corrected:
        """Replace `request.wrong` by `request.right` throughout the recognised text of a file.

        Only whole words match. All matches are replaced, because a name is often misheard more than once.
        """
        wrong_words = collapse_whitespace(request.wrong)
        right = collapse_whitespace(request.right)
        if not wrong_words:
            raise DomainError(ErrorCode.BAD_REQUEST, "the wrong words are missing", "type them as they stand")
        await asyncio.to_thread(self._publisher.sharing.check_text, right, PUBLIC)
        word_boundaries = (f"(?<!{_WORD_CHAR})", wrong_words[0]), (f"(?!{_WORD_CHAR})", wrong_words[-1])
        start_boundary, end_boundary = (
            word_boundary if re.match(_WORD_CHAR, char) else "" for word_boundary, char in word_boundaries
        )
        pattern = re.compile(start_boundary + re.escape(wrong_words) + end_boundary, re.IGNORECASE)

        async def attempt() -> Corrected:
            result, drafts = await self._store.read(lambda db: self._plan_correction(db, ref, pattern, right))
            await self._publisher.commit(drafts)
            await self._store.erase_traces()
            return result

        return await retry_on_conflict(attempt)

    def _plan_correction(
        self, db: sqlite3.Connection, ref: str, wrong: re.Pattern[str], right: str
    ) -> tuple[Corrected, list[UnsignedRecord]]:
        (stored, state), view = find_with_state(db, ref), self._publisher.people
        if not (words := stored_words(db, stored.record)).parts:
            has_transcript = any(map(is_transcript, companion_files(db, stored)))
            hint = "edit the transcript instead" if has_transcript else "name a file that has some"
            raise DomainError(ErrorCode.CONFLICT, "it has no recognised words", hint)
        if not may_correct(state, view):
            raise DomainError(
                ErrorCode.NOT_YOURS, "only its author, or a writer of its team, can correct its words"
            )
        match_counts = {
            part: sum(len(wrong.findall(paragraph.text)) for paragraph in part.paragraphs)
            for part in words.parts
        }
        if not (ids := {part.id for part, count in match_counts.items() if count and part.id}):
            raise DomainError(
                ErrorCode.CONFLICT,
                "these words were not recognised in it",
                "type them as its text shows them",
            )

        def correct_paragraph(paragraph: Paragraph) -> Paragraph:
            text = collapse_whitespace(wrong.sub(lambda _: right, paragraph.text))
            if len(text.encode()) > MAX_PARAGRAPH_BYTES:
                raise DomainError(ErrorCode.TOO_LARGE, "a paragraph would get too long", "use fewer words")
            return paragraph._replace(text=text)

        parts = [
            replace(part, paragraphs=tuple(map(correct_paragraph, part.paragraphs)), edits=part.edits + 1)
            for part in words.parts
            if part.id in ids
        ]
        drafts = recognised_word_drafts(stored.record, parts, same_heads(state), same_remarks(db, state.item))
        # The words may be ones that the user wants gone.
        ids |= {
            part.id
            for part in words.replaced_parts
            if part.id and any(wrong.search(text) for _, text in part.paragraphs)
        }
        own_ids = [cid for cid in ids if (part := get_record(db, cid)) and part.record.author == view.me]
        drafts += [retraction_draft(state.audience, cid) for cid in own_ids]
        return Corrected(cid_text(state.item), sum(match_counts.values())), drafts
