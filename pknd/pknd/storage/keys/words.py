"""Keys as words of the BIP 39 English list: to be written on paper, or read out over the telephone."""

from __future__ import annotations

from contextlib import suppress
from difflib import get_close_matches
from functools import cache
from hashlib import blake2b
from pathlib import Path

from mnemonic import Mnemonic

from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.signing import Ed25519Key
from pknd.base.disk import replace_file
from pknd.base.errors import DomainError
from pknd.storage.keys.secrets import has_backup_passphrase, read_author_seed

_SHOWN = "words-shown"
"""Note in the home that the user has seen the recovery words, without which a backup is useless."""
# 6 words are 66 bits: nobody grinds a key that shows the same ones.
FINGERPRINT_WORDS = 6
RECOVERY_WORDS = 24
_BITS_A_WORD = 11
_TELLING = 4
_MAX_REPORTED_WORDS, _MAX_QUOTED_CHARS = 3, 20
_PERSONALISATION = b"pkn fingerprint1"


class WrongWords(DomainError):
    """These are not 24 recovery words; the message says which word is wrong, or what else."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__("wrong-words", message, hint)


@cache
def _list() -> Mnemonic:
    return Mnemonic("english")


def recovery_words(seed: bytes) -> str:
    """The 24 words of a 32-byte seed (BIP 39 with its checksum; the entropy is the seed itself)."""
    return str(_list().to_mnemonic(seed))


def seed_of_words(words: str) -> bytes:
    """The seed of 24 recovery words, also as `recovery_words` prints them, with their numbers.

    Raises:
        WrongWords: a word is missing or not of the list, or the checksum is wrong.
    """
    given = [word for word in words.lower().replace(",", " ").split() if not word.strip(".:").isdigit()]
    known = _places()
    wrong = [(place, word) for place, word in enumerate(given, 1) if word not in known]
    if wrong:
        raise WrongWords(
            "; ".join(map(_unknown_word, wrong[:_MAX_REPORTED_WORDS])), "correct it and try again"
        )
    if len(given) != RECOVERY_WORDS:
        raise WrongWords(
            f"these are {len(given)} words, and recovery words are {RECOVERY_WORDS}",
            "compare them with your paper",
        )
    try:
        return bytes(_list().to_entropy(given))
    except ValueError:
        raise WrongWords(
            "each word is in the list, but the 24 do not fit together",
            "compare each with your paper: one is another word, or two are in the wrong order",
        ) from None


def _unknown_word(wrong: tuple[int, str]) -> str:
    place, word = wrong
    # No two words of the list begin with the same four letters.
    near = [one for one in _list().wordlist if len(word) >= _TELLING and one.startswith(word[:_TELLING])]
    near = near or get_close_matches(word, _list().wordlist, n=3, cutoff=0.6)
    meant = f" (did you mean {' or '.join(near)}?)" if near else ""
    return f'word {place}, "{word[:_MAX_QUOTED_CHARS]}", is not a recovery word{meant}'


@cache
def _places() -> frozenset[str]:
    return frozenset(_list().wordlist)


@cache
def _word(index: int) -> str:
    return str(_list().wordlist[index])


def fingerprint(author: AuthorId) -> str:
    """Six words that two people compare to know that they mean the same key (SPEC, Identity).

    The words are the first 66 bits of BLAKE2b-256 of the key with the personalisation
    `pkn fingerprint1`, 11 bits a word, most significant first.
    """
    digest = blake2b(author, digest_size=32, person=_PERSONALISATION).digest()
    number = int.from_bytes(digest, "big") >> (256 - FINGERPRINT_WORDS * _BITS_A_WORD)
    indexes = [
        (number >> (_BITS_A_WORD * place)) & (2**_BITS_A_WORD - 1)
        for place in reversed(range(FINGERPRINT_WORDS))
    ]
    return " ".join(_word(index) for index in indexes)


def note_words_shown(home: Path) -> None:
    replace_file(home / _SHOWN, b"")


def note_words_typed(home: Path, secret: str, author: AuthorId | None) -> None:
    """Words that were typed are on paper. A passphrase or an invitation does not show that."""
    with suppress(DomainError):
        if Ed25519Key.from_seed(seed_of_words(secret)).public == author:
            note_words_shown(home)


def are_words_unseen(home: Path, keys: Path) -> bool:
    """Tell whether this disk may have the only copy of the words."""
    return not (home / _SHOWN).exists() and read_author_seed(keys) is not None


def locked_backup_alerts(home: Path, keys: Path) -> list[Alert]:
    """Warn if nothing outside this disk may open a backup."""
    if has_backup_passphrase(keys) or not are_words_unseen(home, keys):
        return []
    text = "only your recovery words open your backups, and they were not shown on this computer"
    return [Alert("backup-words", text, Notice("write them down", NextStep(Step.SHOW_WORDS)))]
