"""Keys as words of the BIP 39 English list: to be written on paper, or read out over the telephone."""

import re
from collections.abc import Collection
from contextlib import suppress
from datetime import UTC, datetime
from difflib import get_close_matches
from functools import cache
from hashlib import blake2b
from pathlib import Path

from mnemonic import Mnemonic

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.backups import WORDS_CONFIRMED, WORDS_SHOWN, WORDS_UNKNOWN, WORDS_UNSEEN
from pkn_protocol.control.status import Alert
from pkn_protocol.records.ids import AuthorId
from pkn_system import presence
from pknd.base.disk import replace_file
from pknd.base.errors import DomainError
from pknd.storage.keys.secrets import has_author_secret, has_backup_passphrase, is_recovering, read_author_id

WORDS_SHOWN_FILE = "words-shown"
"""Name of a file in the home that exists once the user has seen the recovery words.

This matters because a backup is useless without those words.
"""
# 6 words are 66 bits, too many to find another key with the same words by brute force.
FINGERPRINT_WORD_COUNT = 6
RECOVERY_WORD_COUNT = 24
_BITS_PER_WORD = 11
_UNIQUE_PREFIX_CHARS = 4
_MAX_REPORTED_WORDS = 3
_MAX_QUOTED_CHARS = 20
_FINGERPRINT_HASH_DOMAIN = b"pkn fingerprint1"


class WrongWords(DomainError):
    """The input is not 24 valid recovery words. The message names the wrong word or other problem."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__("wrong-words", message, hint)


@cache
def _english_mnemonic_codec() -> Mnemonic:
    return Mnemonic("english")


def recovery_words(seed: bytes) -> str:
    """Encode a 32-byte seed as 24 words (BIP 39 with its checksum; the entropy is the seed itself)."""
    return str(_english_mnemonic_codec().to_mnemonic(seed))


def seed_from_words(words: str) -> bytes:
    """Decode 24 recovery words to their seed. Numbers between the words, as on a printed list, are ignored.

    Raises:
        WrongWords: a word is missing or not of the list, or the checksum is wrong.
    """
    typed_words = re.sub(r"(?<!\S)[.:]?\d+[.:)]*", " ", words.lower().replace(",", " ")).split()
    valid_words = _valid_words()
    unknown_words = [
        (position, word) for position, word in enumerate(typed_words, 1) if word not in valid_words
    ]
    if unknown_words:
        raise WrongWords(
            "; ".join(map(_describe_unknown_word, unknown_words[:_MAX_REPORTED_WORDS])),
            "correct it and try again",
        )
    if len(typed_words) != RECOVERY_WORD_COUNT:
        raise WrongWords(
            f"these are {len(typed_words)} words, and recovery words are {RECOVERY_WORD_COUNT}",
            "compare them with your paper",
        )
    try:
        return bytes(_english_mnemonic_codec().to_entropy(typed_words))
    except ValueError:
        raise WrongWords(
            "each word is in the list, but the 24 do not fit together",
            "compare each with your paper: one is another word, or two are in the wrong order",
        ) from None


def _describe_unknown_word(numbered_word: tuple[int, str]) -> str:
    position, word = numbered_word
    # No two words of the list begin with the same four letters.
    suggestions = [
        candidate
        for candidate in _english_mnemonic_codec().wordlist
        if len(word) >= _UNIQUE_PREFIX_CHARS and candidate.startswith(word[:_UNIQUE_PREFIX_CHARS])
    ]
    suggestions = suggestions or get_close_matches(word, _english_mnemonic_codec().wordlist, n=3, cutoff=0.6)
    hint = f" (did you mean {' or '.join(suggestions)}?)" if suggestions else ""
    return f'word {position}, "{word[:_MAX_QUOTED_CHARS]}", is not a recovery word{hint}'


@cache
def _valid_words() -> frozenset[str]:
    return frozenset(_english_mnemonic_codec().wordlist)


@cache
def _word_at(index: int) -> str:
    return str(_english_mnemonic_codec().wordlist[index])


def fingerprint(author: AuthorId) -> str:
    """Return six words that two people compare to confirm that they mean the same key (SPEC, Identity).

    The key is hashed by BLAKE2b-256 with the personalisation `pkn fingerprint1`. The first 66 bits of the
    hash give the words, 11 bits for each word, most significant first.
    """
    digest = blake2b(author, digest_size=32, person=_FINGERPRINT_HASH_DOMAIN).digest()
    number = int.from_bytes(digest, "big") >> (256 - FINGERPRINT_WORD_COUNT * _BITS_PER_WORD)
    indexes = [
        (number >> (_BITS_PER_WORD * position)) & (2**_BITS_PER_WORD - 1)
        for position in reversed(range(FINGERPRINT_WORD_COUNT))
    ]
    return " ".join(_word_at(index) for index in indexes)


def mark_words_shown(home: Path) -> None:
    replace_file(home / WORDS_SHOWN_FILE, b"")


def words_state(home: Path, keys: Path, facts: Collection[str] = ()) -> str:
    """Tell what is known of the recovery words, from a home's files and the `facts` in its database.

    A missing secret key proves nothing, since a computer that joined by invitation never had it.
    """
    has_secret = has_author_secret(keys)
    was_shown_here = _was_shown_here(home, keys)
    if WORDS_CONFIRMED in facts or is_recovering(keys) or (was_shown_here and not has_secret):
        return WORDS_CONFIRMED
    if WORDS_SHOWN in facts or was_shown_here:
        return WORDS_SHOWN
    return WORDS_UNSEEN if has_secret or WORDS_UNSEEN in facts else WORDS_UNKNOWN


def _was_shown_here(home: Path, keys: Path) -> bool:
    marker = home / WORDS_SHOWN_FILE
    if not presence.exists(marker):
        return False
    # Releases up to 0.12 left the file behind when another identity replaced the home's.
    shown_at = datetime.fromtimestamp(marker.stat().st_mtime, UTC)
    for old_home in home.glob("before-restore-*"):
        with suppress(DomainError):
            is_later = old_home.name > f"before-restore-{shown_at:%Y%m%dT%H%M%S}+"
            if is_later and read_author_id(old_home / "keys") not in (None, read_author_id(keys)):
                return False
    return True


def locked_backup_alerts(home: Path, keys: Path, facts: Collection[str] = ()) -> list[Alert]:
    """Return an alert if backups have no passphrase, and the user has never seen the recovery words."""
    if has_backup_passphrase(keys) or words_state(home, keys, facts) != WORDS_UNSEEN:
        return []
    text = "only your recovery words open your backups, and they were never shown"
    advice = None if has_author_secret(keys) else "write them down at a computer that has them"
    return [AlertKind.BACKUP_WORDS.fault(text, advice)]
