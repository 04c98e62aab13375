"""Background indexing of texts and comments: new ones, and those that an older release left unindexed."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.verdicts import mark_note
from pkn_protocol.records.ids import Cid, did_key
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.quotes import own_words
from pkn_protocol.search.believed import document_of
from pkn_protocol.search.comments import comment_terms
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.threads import background_threads
from pknd.finding.search.matching.unread_documents import Change, PendingDocument, apply, changes_of, unread
from pknd.formats.media.reader import MediaReader
from pknd.formats.missing_text import Problem
from pknd.library.contents.parts import part_reader
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.index.comments import add_comments
from pknd.storage.store.index.document_texts import DocumentText, failed_with, read_later
from pknd.storage.store.index.postings import IndexedTerms
from pknd.storage.store.index.sketches import doubt
from pknd.storage.store.records.lookup import get_row
from pknd.storage.store.records.states import current_version
from pknd.storage.store.records.versions import PUBLIC_SCOPE

AT_ONCE = 200
"""Number of comments indexed in one batch. Most have a few dozen words."""
_AT_ONCE_CHARS = 256 * 1024


@value_class
class ReadComment:
    """Comment that is ready to be added to the search index: its id, and the word stems of its text."""

    id: Cid
    terms: IndexedTerms


def unread_comments(db: sqlite3.Connection) -> list[ReadComment]:
    """Load and analyse the next unindexed comments, newest first. The text analysis takes time.

    Triggers list these comments in the table `unread_comment` (SPEC, On disk, Postings).
    """
    rows = db.execute("SELECT record FROM unread_comment ORDER BY record DESC LIMIT ?", (AT_ONCE,)).fetchall()
    found: list[ReadComment] = []
    read = 0
    for (rowid,) in rows:
        held = get_row(db, rowid)
        if held is None or not isinstance(held.record.body, Comment):
            continue
        about = one.record.body if (one := current_version(db, held.record.item_id)) else None
        text = mark_note(own_words(held.record.body), held.record.body.mark)
        terms = comment_terms(text, about if isinstance(about, Item) else None)
        classes = dict.fromkeys(terms.stems, 0)
        public = held.scope == PUBLIC_SCOPE
        found.append(ReadComment(held.record.id, IndexedTerms(rowid, classes, terms.length, public)))
        read += len(text)
        if read >= _AT_ONCE_CHARS:
            break
    return found


def put_comments(db: sqlite3.Connection, comments: Sequence[ReadComment]) -> None:
    """Add analysed comments to the index, in the caller's transaction. Skip any deleted meanwhile."""
    due = [one for one in comments if _is_due(db, one)]
    add_comments(db, [one.terms for one in due])
    db.executemany("DELETE FROM unread_comment WHERE record = ?", [(one.terms.doc,) for one in due])


def _is_due(db: sqlite3.Connection, one: ReadComment) -> bool:
    row = db.execute(
        "SELECT record.id FROM unread_comment JOIN record ON record.rowid = unread_comment.record"
        " WHERE record.rowid = ?",
        (one.terms.doc,),
    ).fetchone()
    return row is not None and row[0] == one.id


class TextReader:
    """Background indexer of texts, a few at a time. Queries meanwhile use the words already in the index.

    If a text does not match the sketch that its author published, all that author's sketches are ignored from
    then on, and the callback `found_out` is awaited.
    """

    def __init__(
        self, env: Environment, media: MediaReader, *, found_out: Callable[[], Awaitable[None]]
    ) -> None:
        self._found_out = found_out
        self._env = env
        self._media = media
        self._slow: set[int] = set()

    async def run(self) -> None:
        """Index waiting texts and comments for as long as the daemon runs."""
        store, loop = self._env.store, asyncio.get_running_loop()
        came = store.changes.wakeup(Topic.UNINDEXED)
        threads = background_threads(1, "pkn-index")
        try:
            # A busy moment must not cut a text for good.
            if cut := await store.read(lambda db: failed_with(db, Problem.BUSY, Problem.READER)):
                await store.write(lambda db: read_later(db, *cut))
            while True:
                began = self._env.monotonic()
                comments = await loop.run_in_executor(threads, store.read_now, unread_comments)
                texts = await loop.run_in_executor(threads, self._unread)
                if not (comments or texts):
                    await came.wait()
                    continue
                changes = await loop.run_in_executor(threads, self._changes, texts)
                for record in await store.write(partial(self._write, comments, changes)):
                    log.event(
                        "sketch.false", LogLevel.WARNING, author=did_key(record.author), item=record.id.hex()
                    )
                    await self._found_out()
                if any(one.file is not None for one in texts):
                    # Files may take hours in all. Other programs get the core for as long again.
                    await asyncio.sleep(self._env.monotonic() - began)
        finally:
            threads.shutdown(wait=False, cancel_futures=True)

    def _unread(self) -> list[PendingDocument]:
        store = self._env.store
        return store.read_now(lambda db: unread(db, store.files, self._slow))

    def _changes(self, found: Sequence[PendingDocument]) -> list[Change]:
        return changes_of([self._extracted(one) for one in found])

    def _extracted(self, one: PendingDocument) -> PendingDocument:
        payload, kind = one.file, document_of(one.record)
        if payload is None or kind is None:
            return one
        try:
            facts = self._media.document(kind, part_reader(self._env.store, payload), payload.size)
        except (LookupError, OriginalChanged, BadManifest, BadChunk) as error:
            # `pkn show` and `pkn verify` tell the user of a file that is gone.
            log.event("index.file_not_read", LogLevel.INFO, why=type(error).__name__)
            return replace(one, extracted=one.kept)
        if one.kept and facts.problem and len(facts.text) < len(one.kept.text):
            return replace(one, extracted=one.kept)
        return replace(one, extracted=DocumentText(facts.text, facts.problem))

    def _write(
        self, comments: Sequence[ReadComment], changes: Sequence[Change], db: sqlite3.Connection
    ) -> list[Record]:
        """Index a batch of comments and texts. Return the records that newly expose a dishonest author.

        Such a record's sketch does not match its text. All sketches by its author are ignored from now on.
        """
        put_comments(db, comments)
        if changes:
            apply(db, changes)
        false = [one.document.record for one in changes if one.refuted]
        return [one for one in false if one.author != self._env.keys.author and doubt(db, one.author, one.id)]
