"""Opening of a backup with the user's secret, and reading of the files in it."""

import contextlib
import tarfile
from collections.abc import Callable, Iterator
from typing import IO

from pkn_protocol.records.ids import BadId, parse_cid
from pkn_protocol.records.signing import Ed25519Key
from pknd.base.errors import DomainError
from pknd.storage.backup.envelope import (
    BackupDamaged,
    DecryptingReader,
    Header,
    check_origin,
    passphrase_key,
    read_header,
)
from pknd.storage.backup.home_files import LAST_COPIES_FOLDER
from pknd.storage.home import Home
from pknd.storage.keys.secrets import KEY_FILES, read_author_seed
from pknd.storage.keys.words import RECOVERY_WORD_COUNT, WrongWords, seed_from_words
from pknd.storage.store.engine.database import DATABASE_NAME

_MAX_PASSPHRASE_WORDS = RECOVERY_WORD_COUNT // 2
"""Most words that a typed secret may have to be taken for a passphrase straight away.

A longer secret is tried as recovery words first, so that an error can name the mistyped word.
"""


class SecretNeeded(DomainError):
    """The backup opens only with the recovery words or a passphrase, and neither was given."""

    def __init__(self, *, passphrase: bool) -> None:
        what = "your 24 recovery words, or its passphrase" if passphrase else "your 24 recovery words"
        code = "passphrase-needed" if passphrase else "secret-needed"
        super().__init__(code, f"this backup opens with {what}", "give them on standard input")


def unlock_backup(home: Home, file: IO[bytes], secret: str) -> tuple[Header, bytes]:
    """Return a backup's verified header and its stream's key, and leave the file at the stream's start."""
    header = read_header(file)
    key = _unlock_stream_key(home, header, secret)
    check_origin(header, key)
    return header, key


def _unlock_stream_key(home: Home, header: Header, secret: str) -> bytes:
    """Decrypt the backup's key with the home's author key, or else with recovery words or a passphrase."""
    seed = read_author_seed(home.keys)
    if seed is not None and (key := header.decrypt_stream_key(Ed25519Key.from_seed(seed))) is not None:
        return key
    if not secret.strip():
        raise SecretNeeded(passphrase=header.salt is not None)
    words_error: DomainError | None = None
    if header.salt is None or len(secret.split()) > _MAX_PASSPHRASE_WORDS:
        try:
            reader = Ed25519Key.from_seed(seed_from_words(secret))
        except WrongWords as error:
            words_error = error
        else:
            if reader.public != header.author:
                raise _wrong_person_error()
            if (key := header.decrypt_stream_key(reader)) is None:
                raise BackupDamaged("its header was changed")
            return key
    if header.salt is not None:
        key = header.decrypt_stream_key(passphrase_key(secret.strip("\r\n"), header.salt))
        if key is not None:
            return key
    raise words_error or DomainError("wrong-words", "this is not the passphrase of the backup", "try again")


def _wrong_person_error() -> DomainError:
    return DomainError(
        "wrong-words",
        "these recovery words belong to another person than the backup",
        "use your own words",
    )


def read_archive(
    stream: DecryptingReader, progress: Callable[[int], None]
) -> Iterator[tuple[str, IO[bytes]]]:
    """Yield the name and content of each file in a backup. Refuse any file that does not belong in a home.

    `progress` gets the position in the backup's file.
    """
    # Backups by 0.13 and 0.14 have the last copies in a second archive.
    with tarfile.open(fileobj=stream, mode="r|", bufsize=64 * 1024, ignore_zeros=True) as archive:
        for tar_info in archive:
            content = archive.extractfile(tar_info) if tar_info.isreg() else None
            if content is None or not _is_allowed_name(tar_info.name):
                raise BackupDamaged(f"it holds {tar_info.name!r}, which belongs into no home")
            yield tar_info.name, content
            progress(archive.offset)
    stream.verify_to_end(progress)


def _is_allowed_name(name: str) -> bool:
    if name in (DATABASE_NAME, "config.toml", *(f"keys/{key_file}" for key_file in KEY_FILES)):
        return True
    parts = name.split("/")
    if parts[0] == LAST_COPIES_FOLDER:
        return len(parts) == 2 and parts[1][:1] not in ("", ".") and "\0" not in name
    with contextlib.suppress(BadId):
        return (
            len(parts) == 3
            and parts[0] == "blocks"
            and parts[1] == parts[2][-2:]
            and bool(parse_cid(parts[2]))
        )
    return False
