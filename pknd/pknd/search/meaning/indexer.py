"""Embedding of the queued documents: first the summaries of all documents, and then their passages."""

import asyncio
import re
import sqlite3
from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import field
from itertools import batched

from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import document_of, is_text
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.passages import READ_CHARS
from pkn_protocol.text.titles import without_title_heading
from pkn_protocol.values import dataclass, value_class
from pknd.items.contents.document_excerpts import local_excerpt
from pknd.search.matching.reading.texts import ItemTextReader
from pknd.search.meaning.model import Model
from pknd.search.meaning.unchanged import PassageEmbedding, find_unchanged_passages
from pknd.search.meaning.vectors import pack_offsets, pack_vector, unpack_offsets
from pknd.search.passages.plain_text import markup_stripper
from pknd.storage.store.index import embeddings
from pknd.storage.store.index.embeddings import PASSAGES_STAGE, QueuedDocument
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid
from pknd.storage.store.store import Store

PASSAGE_CHARS = 1000
"""Target length of a passage: about 160 words."""
_MIN_SECTION_CHARS = 250
"""Minimum length of a section that gets a passage of its own. A shorter one is joined to the next section."""
_MIN_SENTENCE_CHARS, _MAX_SENTENCE_CHARS = 60, 400
"""Length limits of a sentence. Shorter sentences are joined, and longer ones are split."""
_SENTENCE_END = re.compile(r"[.!?…]\s+|[。！？]|\n\s*\n|\n(?= *(?:[-*+|#]|\d+\. ))")
_HEADING = re.compile(r"^#{1,6} ", re.MULTILINE)
_MAX_DOCUMENTS_PER_BATCH, _BATCH_CHARS = 36, 50_000
"""Maximum numbers of documents and of characters in one batch, which takes a few seconds to embed.

Each batch is stored in one transaction.
"""
_SUMMARIES_PER_REQUEST, _PASSAGES_PER_REQUEST = 9, 3
"""Number of summaries, and number of passages, in one request to the model.

Smaller requests make indexing slower. Larger requests make a user's query wait longer for the model.
"""


@value_class
class Sentence:
    """Sentence without markup. `start` is its offset in the original text, which has the markup."""

    start: int
    text: str
    opens_section: bool


def split_sentences(text: str, strip_markup: Callable[[str], str]) -> Iterator[Sentence]:
    """Yield a text's sentences. `strip_markup` removes the markup of the text's format."""
    start = 0
    while start < len(text):
        end = _find_sentence_end(text, start)
        if words := strip_markup(text[start:end]).split():
            yield Sentence(start, " ".join(words), _HEADING.match(text, start) is not None)
        start = end


def _find_sentence_end(text: str, start: int) -> int:
    min_end = start + _MIN_SENTENCE_CHARS
    end = start + _MAX_SENTENCE_CHARS
    if match := _SENTENCE_END.search(text, min_end, end):
        end = match.end()
    elif end < len(text):
        end = text.rfind(" ", min_end, end) + 1 or end
    heading = _HEADING.search(text, start + 1, end)
    return end if heading is None else heading.start()


def first_passage(sentences: Sequence[Sentence], unchanged: Container[int] = ()) -> Sequence[Sentence]:
    """Return the first few `sentences`, which form the next passage to embed.

    The passage ends at a size limit, or before a heading. It also ends before a sentence whose offset is in
    `unchanged`, because an already embedded passage begins there and can be reused.
    """
    size = 0
    for count, sentence in enumerate(sentences):
        if size >= (
            _MIN_SECTION_CHARS if sentence.opens_section or sentence.start in unchanged else PASSAGE_CHARS
        ):
            return sentences[:count]
        size += len(sentence.text)
    return sentences


@dataclass(slots=True)
class _Document:
    """Document whose embedding is in progress."""

    queued: QueuedDocument
    title: str
    excerpt: str
    remaining: Sequence[Sentence] = ()
    """The sentences that have yet to be embedded."""
    vectors: list[bytes] = field(default_factory=list)
    """The encoded vectors made so far: first the summary's, then one for each passage."""
    offsets: list[int] = field(default_factory=list)
    """The offset of each passage that has a vector."""
    unchanged: dict[int, PassageEmbedding] = field(default_factory=dict)
    """Embeddings of passages that can be reused from an earlier version, by offset in the new text."""

    def add_passage(self, passage: PassageEmbedding) -> None:
        self.offsets.append(self.remaining[0].start)
        self.vectors.append(passage.vector)
        self.remaining = self.remaining[passage.sentence_count :]

    def add_unchanged(self) -> None:
        while self.remaining and (passage := self.unchanged.get(self.remaining[0].start)) is not None:
            self.add_passage(passage)


async def embed_next_batch(store: Store, model: Model) -> None:
    """Embed the next few documents in the queue, and store their vectors."""
    documents = await asyncio.to_thread(
        store.read_blocking, lambda db: _load_next_batch(db, store, model.index.width)
    )
    while batch := [document for document in documents if not document.vectors][:_SUMMARIES_PER_REQUEST]:
        results = await model.embed([[document.title, document.excerpt] for document in batch])
        for document, embedding in zip(batch, results, strict=True):
            document.vectors.append(pack_vector(embedding.vector))
    while batch := [document for document in documents if document.remaining][:_PASSAGES_PER_REQUEST]:
        await _embed_passages(model, batch)
    rows = [
        (document.queued, b"".join(document.vectors), pack_offsets(document.offsets))
        for document in documents
    ]
    await store.write(lambda db: embeddings.put_vectors(db, rows))


def _load_next_batch(db: sqlite3.Connection, store: Store, width: int) -> list[_Document]:
    queue = embeddings.next_queued(db, _MAX_DOCUMENTS_PER_BATCH)
    documents = []
    size = 0
    for queued in queue:
        if queued.stage != queue[0].stage or size >= _BATCH_CHARS:
            break
        stored = get_by_rowid(db, queued.doc)
        if stored is None or not isinstance(item := stored.record.body, Item):
            documents.append(_Document(queued, "", ""))
        elif queued.stage == PASSAGES_STAGE:
            text = _text_of(db, store, stored, item)
            size += len(text)
            is_only_excerpt = text.split() == item.excerpt.split()
            sentences = [] if is_only_excerpt else list(split_sentences(text, markup_stripper(item)))
            summary = [blob[:width] for blob in embeddings.vectors_of(db, [queued.doc]).values()]
            documents.append(_Document(queued, item.title, local_excerpt(db, stored), sentences, summary))
            _reuse_vectors(db, store, documents[-1], width)
        else:
            documents.append(_Document(queued, item.title, local_excerpt(db, stored)))
            _reuse_vectors(db, store, documents[-1], width)
    return documents


def _text_of(db: sqlite3.Connection, store: Store, stored: StoredRecord, item: Item) -> str:
    text = ItemTextReader(store.files).read_text(db, stored)
    return without_title_heading(text.content, item.title)[:READ_CHARS]


def _reuse_vectors(db: sqlite3.Connection, store: Store, document: _Document, width: int) -> None:
    """Copy into `document` the vectors of the text that is unchanged since an earlier version.

    Nothing is copied if the title changed, since each passage is embedded together with the title.
    """
    row, vectors, offsets = embeddings.former_embedding(db, document.queued.doc) or (0, b"", b"")
    old_version = get_by_rowid(db, row)
    if (
        old_version is None
        or not isinstance(old := old_version.record.body, Item)
        or old.title != document.title
    ):
        return
    # The text of a web page or a document, and so its excerpt, may have been read again since.
    if not document.vectors and old.excerpt == document.excerpt and document_of(old_version.record) is None:
        document.vectors.append(vectors[:width])
    if (
        document.remaining
        and document.vectors
        and old.payload
        and is_text(old.payload)
        and not has_page(old_version.record)
    ):
        old_sentences = split_sentences(_text_of(db, store, old_version, old), markup_stripper(old))
        old_pairs, new_pairs = (
            [(sentence.start, sentence.text) for sentence in version_sentences]
            for version_sentences in (old_sentences, document.remaining)
        )
        _, *old_vectors = map(bytes, batched(vectors, width, strict=True))
        old_starts = unpack_offsets(offsets, len(old_vectors), width)
        document.unchanged = find_unchanged_passages(old_pairs, old_starts, old_vectors, new_pairs)
        document.add_unchanged()


async def _embed_passages(model: Model, documents: Sequence[_Document]) -> None:
    """Embed the next passage of each document.

    Sentences that exceed the model's input length are left for the next call.
    """
    texts = [
        [
            document.title,
            *(sentence.text for sentence in first_passage(document.remaining, document.unchanged)),
        ]
        for document in documents
    ]
    for document, embedded in zip(documents, await model.embed(texts), strict=True):
        document.add_passage(PassageEmbedding(pack_vector(embedded.vector), embedded.sentence_count))
        document.add_unchanged()
