"""The two secrets of a home: the person's key and this machine's key, as files of mode 0600.

A key file holds one line: the 32-byte Ed25519 seed in hexadecimal (RFC 8032, section 5.1.5). `author.pub`
keeps the public half once the author's secret has been taken off the machine (SPEC, Identity).
"""

import contextlib
from collections.abc import Callable
from pathlib import Path

from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.values import value_class
from pkn_system import presence, system
from pknd.base.disk import replace_file
from pknd.base.errors import DomainError

SEED_BYTES = 32
_AUTHOR_SECRET_FILE = "author.key"  # noqa: S105 - a file's name
_AUTHOR_PUBLIC_FILE = "author.pub"
_DEVICE_SECRET_FILE = "device.key"  # noqa: S105 - a file's name
_DEVICE_RECORD_FILE = "device.record"
_JOINING_SEED_FILE = "joining.key"
_RECOVERY_MARKER_FILE = "recovering"
_PASSPHRASE_FILE = "backup.passphrase"  # noqa: S105 - a file's name
KEY_FILES = (
    _DEVICE_SECRET_FILE,
    _AUTHOR_SECRET_FILE,
    _AUTHOR_PUBLIC_FILE,
    _DEVICE_RECORD_FILE,
    _PASSPHRASE_FILE,
)
"""The key files that a backup includes."""


class KeysUnusable(DomainError):
    """The key files cannot be used; the message says which, why, and what to do."""

    def __init__(self, message: str, hint: str | NextStep) -> None:
        super().__init__("keys-unusable", message, hint)


@value_class
class Keys:
    """The author's id and this machine's keys."""

    author: AuthorId
    device_key: Ed25519Key
    author_key: Ed25519Key | None
    """The author's secret key, or None once that key was removed from this machine."""

    @property
    def device(self) -> DeviceId:
        return DeviceId(self.device_key.public)


def open_keys(
    folder: Path, *, random_bytes: Callable[[int], bytes], in_use: bool = False
) -> tuple[Keys, bool]:
    """Load the keys in `folder`, or create keys if there are none. Also return whether the keys are new.

    `in_use` means that the home already has records. No keys are created in that case, because new keys would
    be a new identity that owns none of those records.

    Raises:
        KeysUnusable: a key file is unreadable, damaged or readable by others. Or the device key is missing
            beside the author's key. Or the home is in use and the author's key is missing.
    """
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    secret, public, device = (
        folder / name for name in (_AUTHOR_SECRET_FILE, _AUTHOR_PUBLIC_FILE, _DEVICE_SECRET_FILE)
    )
    existing_names = [path.name for path in (secret, public, device) if presence.exists(path)]
    if in_use and not (presence.exists(secret) or presence.exists(public)):
        raise KeysUnusable(
            f"the keys of this home are missing in {folder}",
            Notice(
                "restore that folder from a backup of the home, or start with a new home with --home",
                NextStep(Step.RECOVER),
            ),
        )
    if not existing_names:
        # Write the device key first, so that a crash between the two cannot look like a lost author key.
        _write_key(device, random_bytes(SEED_BYTES))
        _write_key(secret, random_bytes(SEED_BYTES))
        author_key = Ed25519Key.from_seed(_read_key(secret))
        _write_key(public, author_key.public)
        return Keys(AuthorId(author_key.public), Ed25519Key.from_seed(_read_key(device)), author_key), True
    if existing_names == [_DEVICE_SECRET_FILE]:
        # The first start ended before the author key was written; nothing was signed with this device key.
        _write_key(secret, random_bytes(SEED_BYTES))
    if not presence.exists(device):
        raise KeysUnusable(
            f"{device} is missing beside the author's key",
            "restore the keys folder from a backup of the home",
        )
    author = Ed25519Key.from_seed(_read_key(secret)) if presence.exists(secret) else None
    if author is not None and not presence.exists(public):
        _write_key(public, author.public)
    stored_public_key = _read_key(public)
    if author is not None and author.public != stored_public_key:
        raise KeysUnusable(f"{secret} and {public} belong to two people", "restore both from one backup")
    return Keys(AuthorId(stored_public_key), Ed25519Key.from_seed(_read_key(device)), author), False


def recover_keys(
    folder: Path,
    seed: bytes,
    *,
    random_bytes: Callable[[int], bytes],
    in_use: bool = False,
    owner: bytes | None = None,
    new_key: bool = False,
) -> None:
    """Write the author's secret key, which was decoded from the 24 recovery words, into a home.

    A device key is created if the home has none, or if `new_key` is true. The author's secret stays on disk
    until `end_recovery`.

    `in_use` means that the home has a database. `owner` is that database's owner, if known. A home in use is
    accepted only if its keys are missing or `new_key` is true.

    Raises:
        KeysUnusable: the home is in use, or belongs to another person. Nothing was changed.
    """
    public_key = Ed25519Key.from_seed(seed).public
    home_author = read_author_id(folder)
    if home_author is None and in_use:
        home_author = None if owner is None else AuthorId(owner)
    if home_author not in (None, public_key):
        raise KeysUnusable(
            f"these words belong to another person than the home {folder.parent}",
            "name another home with --home",
        )
    has_secret = presence.exists(folder / _AUTHOR_SECRET_FILE) or not is_recovering(folder)
    has_keys = has_secret and all(
        presence.exists(folder / name) for name in (_DEVICE_SECRET_FILE, _AUTHOR_PUBLIC_FILE)
    )
    if in_use and ((has_keys and not new_key) or home_author is None):
        raise KeysUnusable(
            f"{folder.parent} is in use and needs no recovery",
            Notice("or name another home with --home", NextStep(Step.START)),
        )
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    # Write the secret last. A home without it reports what is missing, and the words can be given again.
    _write_key(folder / _AUTHOR_PUBLIC_FILE, public_key)
    (folder / _RECOVERY_MARKER_FILE).touch(mode=0o600)
    if new_key or not presence.exists(folder / _DEVICE_SECRET_FILE):
        _write_key(folder / _DEVICE_SECRET_FILE, random_bytes(SEED_BYTES))
    _write_key(folder / _AUTHOR_SECRET_FILE, seed)


def read_joining_seed(folder: Path) -> bytes | None:
    """Read the key seed that `save_joining_seed` saved, or return None if there is none.

    Such a seed is left when this device asked to become one of a person's devices and got no answer.
    """
    return _read_key(folder / _JOINING_SEED_FILE) if presence.exists(folder / _JOINING_SEED_FILE) else None


def save_joining_seed(folder: Path, seed: bytes | None) -> None:
    """Save this device's new key seed while it asks to become one of a person's devices.

    If `seed` is None, delete the saved seed.
    """
    if seed is None:
        (folder / _JOINING_SEED_FILE).unlink(missing_ok=True)
        return
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    _write_key(folder / _JOINING_SEED_FILE, seed)


def finish_joining(folder: Path, author: AuthorId, device_record: bytes) -> None:
    """Save the author's id and the device record, then make the saved seed this device's key.

    The key is set last, so that joining the person's devices can be repeated after an interruption.
    """
    _write_key(folder / _AUTHOR_PUBLIC_FILE, author)
    write_private(folder / _DEVICE_RECORD_FILE, device_record)
    system.rename(folder / _JOINING_SEED_FILE, folder / _DEVICE_SECRET_FILE)
    system.sync_path(folder)


def is_recovering(folder: Path) -> bool:
    """Tell whether a recovery is under way: `recover_keys` has run, and `end_recovery` has not yet."""
    return presence.exists(folder / _RECOVERY_MARKER_FILE)


def end_recovery(folder: Path) -> None:
    """End a recovery once the user's keys and trust are restored.

    The author's secret key is deleted from the disk again, since the user has the recovery words on paper.
    """
    if presence.exists(folder / _AUTHOR_SECRET_FILE):
        remove_author_secret(folder)
    (folder / _RECOVERY_MARKER_FILE).unlink(missing_ok=True)
    system.sync_path(folder)


def read_author_id(folder: Path) -> AuthorId | None:
    """Return the id of the person whose keys are in a folder, or None."""
    if presence.exists(folder / _AUTHOR_PUBLIC_FILE):
        return AuthorId(_read_key(folder / _AUTHOR_PUBLIC_FILE))
    seed = read_author_seed(folder)
    return None if seed is None else AuthorId(Ed25519Key.from_seed(seed).public)


def remove_author_secret(folder: Path) -> None:
    """Remove the author's secret from this machine: overwrite its file, delete it, and sync the folder."""
    path = folder / _AUTHOR_SECRET_FILE
    with path.open("r+b") as file:
        file.write(b"0" * path.stat().st_size)
        file.flush()
        system.sync_file(file.fileno())
    system.delete(path)
    system.sync_path(folder)


def move_author_secret(source: Path, target: Path) -> None:
    system.rename(source / _AUTHOR_SECRET_FILE, target / _AUTHOR_SECRET_FILE)
    system.sync_path(target)


def has_secret_of(folder: Path, author: AuthorId) -> bool:
    """Tell whether a folder has this person's secret, even in a file that pkn would refuse to use."""
    try:
        seed = read_author_seed(folder)
    except KeysUnusable:
        with contextlib.suppress(KeysUnusable):
            return read_author_id(folder) == author
        return False
    return seed is not None and Ed25519Key.from_seed(seed).public == author


def has_author_secret(folder: Path) -> bool:
    return presence.exists(folder / _AUTHOR_SECRET_FILE)


def read_author_seed(folder: Path) -> bytes | None:
    """Read the author's secret seed, or return None if it is not on this machine."""
    path = folder / _AUTHOR_SECRET_FILE
    return _read_key(path) if presence.exists(path) else None


def read_device_key(folder: Path) -> Ed25519Key | None:
    path = folder / _DEVICE_SECRET_FILE
    return Ed25519Key.from_seed(_read_key(path)) if presence.exists(path) else None


def has_backup_passphrase(folder: Path) -> bool:
    return presence.exists(folder / _PASSPHRASE_FILE)


def read_backup_passphrase(folder: Path) -> tuple[bytes, bytes] | None:
    """Read the salt and public key of the backup passphrase, if any. The passphrase is never stored."""
    try:
        salt, public_key_hex = (folder / _PASSPHRASE_FILE).read_text("ascii").split()
        return bytes.fromhex(salt), bytes.fromhex(public_key_hex)
    except FileNotFoundError:
        return None
    except ValueError:
        raise KeysUnusable(
            f"{folder / _PASSPHRASE_FILE} is damaged", "set the passphrase of your backups again"
        ) from None


def write_backup_passphrase(folder: Path, salt: bytes, public: bytes) -> None:
    write_private(folder / _PASSPHRASE_FILE, f"{salt.hex()} {public.hex()}\n".encode())


def remove_backup_passphrase(folder: Path) -> None:
    (folder / _PASSPHRASE_FILE).unlink(missing_ok=True)
    system.sync_path(folder)


def _read_key(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            if path.suffix == ".key" and not system.is_private(path):
                raise KeysUnusable(f"{path} can be read by others", system.privacy_command(path))
            text = file.read(SEED_BYTES * 2 + 2)
    except OSError as error:
        raise KeysUnusable(
            f"{path} cannot be read: {error.strerror}", "check its owner and permissions"
        ) from error
    try:
        key = bytes.fromhex(text.decode("ascii").strip())
    except ValueError:
        key = b""
    if len(key) != SEED_BYTES:
        raise KeysUnusable(f"{path} does not hold a key", "restore it from a backup of the home")
    return key


def _write_key(path: Path, key: bytes) -> None:
    write_private(path, key.hex().encode("ascii") + b"\n")


def write_private(path: Path, content: bytes) -> None:
    """Write a file that only its owner can read; it is on disk when this returns."""
    replace_file(path, content, part=path.with_name(f"{path.name}.new"), private=True)
