"""Stored embedding vectors, and nearest-neighbour search over them.

On disk, a vector has one byte per dimension. In memory, only the sign bit of each dimension is kept. A search
selects candidates by the sign bits, and then computes their cosine similarities from the bytes.
"""

import sqlite3
import threading
from collections.abc import Collection, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from pknd.storage.store.index import embeddings
from pknd.storage.store.index.index import IndexReader, index_totals

type Floats = NDArray[np.float32]
_CANDIDATES_PER_ROUND = (256, 2048, 16384)
"""Number of candidate vectors in each round of a nearest-neighbour search.

The next round runs only if the query's filters leave too few candidates.
"""
_READ_BATCH_SIZE = 256
_MEAN_SAMPLE_DOCS = 256
_MAX_STALE_VECTOR_FRACTION = 0.25
"""Limit on the share of vectors in memory whose documents were replaced or deleted.

Above the limit, all sign bits are reloaded from disk.
"""


def pack_vector(vector: Floats) -> bytes:
    """Quantise a vector to one signed byte per dimension."""
    return bytes(np.rint(vector * (127 / np.abs(vector).max())).astype(np.int8).tobytes())


def normalise(vectors: Floats) -> Floats:
    """Scale a vector, or each row of a matrix, to length 1."""
    lengths = np.sqrt(np.einsum("...i,...i", vectors, vectors))
    scaled: Floats = vectors / np.maximum(lengths, 1e-9)[..., None]
    return scaled


def pack_offsets(offsets: Sequence[int]) -> bytes:
    """Encode the offsets in a text at which its embedded passages begin."""
    return np.array(offsets, "<u4").tobytes()


def unpack_offsets(data: bytes, passage_count: int, width: int) -> list[int]:
    """Decode the offsets of a text's passages, whose vectors have `width` dimensions."""
    if len(data) == 4 * passage_count:
        return [*np.frombuffer(data, "<u4").tolist()]
    # Releases up to 0.15 stored each sentence's offset, the number of its passage, and a coarse vector.
    sentences = np.frombuffer(data, [("start", "<u4"), ("passage", "<u2"), ("", "u1", -(-width // 8))])
    _, first_sentences = np.unique(sentences["passage"], return_index=True)
    return [*sentences["start"][first_sentences].tolist()]


def _pack_sign_bits(vectors: Floats) -> NDArray[np.uint64]:
    """Pack each vector's sign bits into one column of 64-bit words."""
    bits = np.packbits(vectors > 0, axis=1)
    return np.pad(bits, ((0, 0), (0, -bits.shape[1] % 8))).view(np.uint64).T.copy()


class VectorIndex:
    """Nearest-neighbour index over the vectors of one model. Any database reader thread may use it.

    With `only_english`, texts in other languages have no vectors, since theirs would show only their script.
    """

    def __init__(self, fingerprint: str, width: int, *, only_english: bool) -> None:
        self.only_english = only_english
        self.fingerprint = fingerprint
        self.width = width
        self._lock = threading.Lock()
        self._is_snapshot = False
        self._clear()

    def _clear(self) -> None:
        self._last_seq = self._row_count = 0
        self._docs = np.zeros(0, np.uint32)
        self._signs = _pack_sign_bits(np.zeros((0, self.width), np.float32))
        self._sum = np.zeros(self.width, np.float32)

    def load_vectors(self, db: sqlite3.Connection, docs: Collection[int]) -> dict[int, Floats]:
        """Load the vectors of each document, scaled to length 1.

        A document's first vector is that of its summary. One vector for each passage follows.
        """
        if not self._is_current(db):
            return {}
        stored = embeddings.vectors_of(db, docs, only_english=self.only_english)
        vectors = self._unpack_vectors(stored.values())
        by_doc = {}
        start = 0
        for doc, blob in stored.items():
            by_doc[doc] = vectors[start : (start := start + len(blob) // self.width)]
        return by_doc

    def mean(self) -> Floats:
        with self._lock:
            return self._sum / np.float32(max(1, len(self._docs)))

    def restricted_to(self, db: sqlite3.Connection, visible: IndexReader) -> VectorIndex:
        """Return a snapshot with only the documents of a view. Its mean is that of a sample of them."""
        self.refresh(db)
        part = VectorIndex(self.fingerprint, self.width, only_english=self.only_english)
        part._is_snapshot = True
        with self._lock:
            is_kept = np.isin(self._docs, visible.filter_documents(self._docs))
            part._docs, part._signs = self._docs[is_kept], self._signs[:, is_kept]
        docs = np.unique(part._docs)
        sample = self.load_vectors(db, docs[:: 1 + len(docs) // _MEAN_SAMPLE_DOCS].tolist())
        if sample:
            part._sum = np.concatenate([*sample.values()]).mean(axis=0) * np.float32(len(part._docs))
        return part

    def nearest(self, db: sqlite3.Connection, vector: Floats) -> Iterator[list[int]]:
        """Yield batches of document numbers, starting with the batch nearest to `vector`.

        A batch may include documents that have been deleted.
        """
        self.refresh(db)
        with self._lock:
            docs = self._docs
            sign_bits = self._signs
        distances = np.zeros(len(docs), np.uint16)
        for row, word in zip(sign_bits, _pack_sign_bits(vector[None]), strict=True):
            distances += np.bitwise_count(row ^ word)
        cumulative_counts = np.bincount(distances).cumsum()
        seen: set[int] = set()
        for count in _CANDIDATES_PER_ROUND:
            positions = np.flatnonzero(distances <= int(np.searchsorted(cumulative_counts, count)))
            new = (
                set(docs[positions[np.argsort(distances[positions], kind="stable")[:count]]].tolist()) - seen
            )
            seen |= new
            yield sorted(new)

    def refresh(self, db: sqlite3.Connection) -> None:
        """Load the sign bits of newly stored vectors into memory."""
        if self._is_snapshot or not self._is_current(db):
            return
        with self._lock:
            if self._row_count > index_totals(db, public_only=False).documents * (
                1 + _MAX_STALE_VECTOR_FRACTION
            ):
                self._clear()
            docs = [self._docs]
            sign_bit_arrays = [self._signs]
            while rows := embeddings.vectors_after(
                db, self._last_seq, _READ_BATCH_SIZE, only_english=self.only_english
            ):
                seqs, numbers, blobs = zip(*rows, strict=True)
                vectors = self._unpack_vectors(blobs)
                docs.append(np.array(numbers, np.uint32).repeat([len(blob) // self.width for blob in blobs]))
                sign_bit_arrays.append(_pack_sign_bits(vectors))
                self._sum += vectors.sum(axis=0)
                self._last_seq, self._row_count = seqs[-1], self._row_count + len(rows)
            if len(docs) > 1:
                self._docs, self._signs = np.concatenate(docs), np.concatenate(sign_bit_arrays, axis=1)

    def _is_current(self, db: sqlite3.Connection) -> bool:
        """Tell whether the stored vectors are still this model's. The model may change during a query."""
        return embeddings.model_fingerprint(db) == self.fingerprint

    def _unpack_vectors(self, blobs: Collection[bytes]) -> Floats:
        return normalise(np.frombuffer(b"".join(blobs), np.int8).reshape(-1, self.width).astype(np.float32))
