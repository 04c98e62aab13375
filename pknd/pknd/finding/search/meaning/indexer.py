"""Embedding of queued documents: first the summaries of all of them, then their passages."""

from __future__ import annotations

import asyncio
import re
import sqlite3
from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import field

import numpy as np

from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import document_of, is_text
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.passages import READ_CHARS
from pkn_protocol.text.passage_index import without_heading
from pkn_protocol.values import dataclass, value_class
from pknd.finding.search.matching.texts import Texts
from pknd.finding.search.meaning.model import Model
from pknd.finding.search.meaning.unchanged import Embedded, unchanged_passages
from pknd.finding.search.meaning.vectors import packed, sentence_type
from pknd.finding.search.presenting.plain_passages import plain_form
from pknd.library.contents.document_excerpts import excerpt_here
from pknd.storage.store.index import embeddings
from pknd.storage.store.index.embeddings import PASSAGES, QueuedDocument
from pknd.storage.store.records.lookup import StoredRecord, get_row
from pknd.storage.store.store import Store

PASSAGE_CHARS = 1000
"""Target length of a passage: about 160 words."""
_MIN_SECTION_CHARS = 250
"""A shorter section shares a passage with the next one."""
_MIN_SENTENCE_CHARS, _MAX_SENTENCE_CHARS = 60, 400
"""Length limits of a sentence. Shorter sentences are joined, and longer ones are split."""
_END = re.compile(r"[.!?…]\s+|[。！？]|\n\s*\n|\n(?= *(?:[-*+|#]|\d+\. ))")
_HEADING = re.compile(r"^#{1,6} ", re.MULTILINE)
_DOCUMENTS, _CHARS = 36, 50_000
"""Maximum documents and characters embedded for one transaction: a few seconds of work."""
_SUMMARIES, _PASSAGES = 9, 3
"""Summaries or passages per request to the model. Fewer are slower, and more keep a query waiting."""


@value_class
class Sentence:
    """Sentence without markup. `start` is its offset in the original text, which has the markup."""

    start: int
    text: str
    opens_section: bool


def sentences_in(text: str, plain: Callable[[str], str]) -> Iterator[Sentence]:
    """Yield a text's sentences. `plain` removes the markup of the text's format."""
    start = 0
    while start < len(text):
        end = _end(text, start)
        if words := plain(text[start:end]).split():
            yield Sentence(start, " ".join(words), _HEADING.match(text, start) is not None)
        start = end


def _end(text: str, start: int) -> int:
    least, end = start + _MIN_SENTENCE_CHARS, start + _MAX_SENTENCE_CHARS
    if found := _END.search(text, least, end):
        end = found.end()
    elif end < len(text):
        end = text.rfind(" ", least, end) + 1 or end
    heading = _HEADING.search(text, start + 1, end)
    return end if heading is None else heading.start()


def first_passage(sentences: Sequence[Sentence], unchanged: Container[int] = ()) -> Sequence[Sentence]:
    """Return the leading sentences that form one passage to embed. It ends at a size limit or a heading.

    It also ends at an offset in `unchanged`, where a passage begins whose old embedding can be reused.
    """
    size = 0
    for count, one in enumerate(sentences):
        if size >= (_MIN_SECTION_CHARS if one.opens_section or one.start in unchanged else PASSAGE_CHARS):
            return sentences[:count]
        size += len(one.text)
    return sentences


@dataclass(slots=True)
class _Document:
    """Document whose embedding is in progress. `left` has the sentences still to embed.

    `vectors` has the encoded vectors made so far, and `sentences` the encoded data of their sentences.
    `unchanged` maps text offsets to passages already embedded for an earlier version.
    """

    waiting: QueuedDocument
    title: str
    excerpt: str
    left: Sequence[Sentence] = ()
    vectors: list[bytes] = field(default_factory=list)
    sentences: bytes = b""
    unchanged: dict[int, Embedded] = field(default_factory=dict)

    def add(self, passage: Embedded, width: int) -> None:
        rows = [
            (its.start, len(self.vectors), bits) for its, bits in zip(self.left, passage.signs, strict=False)
        ]
        self.sentences += np.array(rows, sentence_type(width)).tobytes()
        self.vectors.append(passage.vector)
        self.left = self.left[len(rows) :]

    def add_unchanged(self, width: int) -> None:
        while self.left and (passage := self.unchanged.get(self.left[0].start)) is not None:
            self.add(passage, width)


async def embed_some(store: Store, model: Model) -> None:
    """Embed the next few documents in the queue, and store their vectors."""
    documents = await asyncio.to_thread(store.read_now, lambda db: _next(db, store, model.index.width))
    while part := [one for one in documents if not one.vectors][:_SUMMARIES]:
        found = await model.embed([[one.title, one.excerpt] for one in part])
        for one, its in zip(part, found, strict=True):
            one.vectors.append(packed(its.vector))
    while part := [one for one in documents if one.left][:_PASSAGES]:
        await _embed_passages(model, part)
    made = [(one.waiting, b"".join(one.vectors), one.sentences) for one in documents]
    await store.write(lambda db: embeddings.put(db, made))


def _next(db: sqlite3.Connection, store: Store, width: int) -> list[_Document]:
    queue = embeddings.waiting(db, _DOCUMENTS)
    found, size = [], 0
    for one in queue:
        if one.stage != queue[0].stage or size >= _CHARS:
            break
        held = get_row(db, one.doc)
        if held is None or not isinstance(item := held.record.body, Item):
            found.append(_Document(one, "", ""))
        elif one.stage == PASSAGES:
            text = _text_of(db, store, held, item)
            size += len(text)
            is_covered = text.split() == item.excerpt.split()
            sentences = [] if is_covered else list(sentences_in(text, plain_form(item)))
            summary = [blob[:width] for blob in embeddings.vectors_of(db, [one.doc]).values()]
            found.append(_Document(one, item.title, excerpt_here(db, held), sentences, summary))
            _take_over(db, store, found[-1], width)
        else:
            found.append(_Document(one, item.title, excerpt_here(db, held)))
            _take_over(db, store, found[-1], width)
    return found


def _text_of(db: sqlite3.Connection, store: Store, held: StoredRecord, item: Item) -> str:
    return without_heading(Texts(store.files).of(db, held) or "", item.title)[:READ_CHARS]


def _take_over(db: sqlite3.Connection, store: Store, new: _Document, width: int) -> None:
    """Copy into `new` the vectors of the text that is unchanged since an earlier version.

    Nothing is copied if the title changed, since each passage is embedded together with the title.
    """
    row, vectors, sentences = embeddings.former_of(db, new.waiting.doc) or (0, b"", b"")
    held = get_row(db, row)
    if held is None or not isinstance(old := held.record.body, Item) or old.title != new.title:
        return
    # The text of a web page or a document, and so its excerpt, may have been read again since.
    if not new.vectors and old.excerpt == new.excerpt and document_of(held.record) is None:
        new.vectors.append(vectors[:width])
    if new.left and new.vectors and old.payload and is_text(old.payload) and not has_page(held.record):
        before = sentences_in(_text_of(db, store, held, old), plain_form(old))
        then, now = ([(one.start, one.text) for one in some] for some in (before, new.left))
        new.unchanged = unchanged_passages(then, vectors, sentences, width, now)
        new.add_unchanged(width)


async def _embed_passages(model: Model, documents: Sequence[_Document]) -> None:
    """Embed the next passage of each document. Sentences that do not fit the model wait for the next call."""
    texts = [[one.title, *(its.text for its in first_passage(one.left, one.unchanged))] for one in documents]
    for one, found in zip(documents, await model.embed(texts), strict=True):
        signs = np.packbits(found.sentences > found.sentences.mean(axis=0), axis=1)
        one.add(Embedded(packed(found.vector), signs), model.index.width)
        one.add_unchanged(model.index.width)
