"""Fingerprints of held-back notes: keyed hashes of some of their phrases. All functions block."""

import heapq
import re
import sqlite3
import struct
from collections.abc import Iterable
from hashlib import blake2b
from pathlib import Path

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pkn_protocol.text.encodings import decode_text
from pknd.items.contents.fingerprints import phrases
from pknd.items.sources.file_hashes import read_file_head
from pknd.storage.store.sources.held_back import HeldBackFile, Reason, hash_path
from pknd.storage.store.sources.held_back_texts import HeldBackText, choose_hash_key

MIN_COMMON_PHRASES = 2
"""The fewest phrases that identify a note. One short hash may match by chance."""
_WORDS_PER_PHRASE = 4
_MAX_SAMPLED_PHRASES = 128
"""The most phrases in a fingerprint. Some must remain when those of a long template are set aside."""
_MAX_HASHED_CHARS = 20_000
_HASH_MASK = (1 << 20) - 1
"""Mask that cuts hashes to 20 bits, so that a hash does not identify its phrase."""
_FRONT_MATTER = re.compile(r"\A---\s.*?\n---", re.DOTALL)


def is_note(name: str) -> bool:
    return name.lower().endswith(NOTE_SUFFIXES)


def fingerprint_notes(
    db: sqlite3.Connection, files: Iterable[tuple[Path, HeldBackFile]]
) -> list[HeldBackText]:
    """Build fingerprints for the notes among held-back files, each of which is given with its row."""
    key = choose_hash_key(db)
    texts = []
    for path, row in files:
        # A template's text is meant to be copied, and a hash of a few words would help to guess a password.
        if row.reason in (Reason.TEMPLATE, Reason.SECRET) or not is_note(path.name):
            continue
        # Phrases that overlap would give a short text back word by word, with a dictionary.
        hashes = hash_phrases(read_phrases(path)[::_WORDS_PER_PHRASE], key)
        sample = heapq.nsmallest(_MAX_SAMPLED_PHRASES, hashes)
        if len(sample) >= MIN_COMMON_PHRASES:
            parents = b"".join(map(hash_path, reversed(path.parents)))
            packed = struct.pack(f">{len(sample)}I", *sample)
            texts.append(HeldBackText(row.place, parents, row.audience, key, packed))
    return texts


def sampled_hashes(text: HeldBackText) -> set[int]:
    return {phrase_hash for (phrase_hash,) in struct.iter_unpack(">I", text.sample)}


def read_phrases(path: Path) -> list[str]:
    """List the phrases at a note's beginning. Omit its front matter, which many notes have alike."""
    body = _FRONT_MATTER.sub("", decode_text(read_file_head(path)))
    return phrases(body[:_MAX_HASHED_CHARS], _WORDS_PER_PHRASE)


def hash_phrases(texts: Iterable[str], key: bytes) -> set[int]:
    digests = (blake2b(text.encode(), key=key, digest_size=4).digest() for text in texts)
    return {int.from_bytes(digest, "big") & _HASH_MASK for digest in digests}
