"""Detection of files and folders that hold keys or passwords, by name or by content."""

from __future__ import annotations

import os
import re
from collections.abc import Set as AbstractSet

from pkn_system import system
from pknd.formats.capture.secrets.contents import (
    BROWSER,
    HEAD_BYTES,
    KEY,
    SETTINGS,
    STORE,
    WALLET,
    WHOLE_BYTES,
    secret_content,
)

_NAMES = {
    **dict.fromkeys(("id_rsa", "id_dsa", "id_ecdsa", "id_ed25519", "id_ecdsa_sk", "id_ed25519_sk"), KEY),
    "secring.gpg": KEY,
    **dict.fromkeys((".envrc", ".netrc", "_netrc", ".pgpass", "pgpass.conf", ".git-credentials"), SETTINGS),
    **dict.fromkeys((".htpasswd", ".vault-token", ".authinfo", ".authinfo.gpg", ".mylogin.cnf"), SETTINGS),
    **dict.fromkeys((".dockercfg", ".my.cnf", ".s3cfg", ".boto"), SETTINGS),
    "wallet.dat": WALLET,
    **dict.fromkeys(("cookies.sqlite", "places.sqlite", "formhistory.sqlite", "signons.sqlite"), BROWSER),
    **dict.fromkeys(("key3.db", "key4.db", "logins.json", "logins-backup.json"), BROWSER),
    **dict.fromkeys(("login data", "login data for account", "cookies.binarycookies"), BROWSER),
}
_SUFFIXES = {
    **dict.fromkeys(("ppk", "p12", "pfx", "jks", "keystore", "keytab"), KEY),
    **dict.fromkeys(("kdb", "kdbx", "keyx", "psafe3", "1pif", "1pux", "enpassdb", "walletx"), STORE),
    **dict.fromkeys(("keychain", "keychain-db"), STORE),
    "env": SETTINGS,
    "wallet": WALLET,
}
_TO_BE_FILLED_IN = (".example", ".sample", ".template", ".dist")
_ETHEREUM = re.compile(r"utc--.+--[0-9a-f]{40}(?:\.json)?")

_FOLDERS = {
    **dict.fromkeys((".ssh", ".gnupg", "private-keys-v1.d"), "private keys"),
    **dict.fromkeys((".aws", ".azure", ".kube", ".docker"), SETTINGS),
    **dict.fromkeys((".password-store", ".keepass"), STORE),
    **dict.fromkeys((".mozilla", ".thunderbird"), BROWSER),
    **dict.fromkeys((".bitcoin", ".ethereum", ".electrum", ".monero"), WALLET),
}
_ONEPASSWORD = (".agilekeychain", ".opvault")


def secret_folder(name: str) -> str | None:
    """Recognise a folder of secrets by its name, such as `.ssh`. Return the kind of secret."""
    return _FOLDERS.get(name) or (STORE if name.lower().endswith(_ONEPASSWORD) else None)


def secret_by_entries(names: AbstractSet[str]) -> str | None:
    """Recognise a folder of secrets by the file names in it. Return the kind of secret."""
    if ".gpg-id" in names:
        return STORE
    if "key4.db" in names or "cookies.sqlite" in names or {"Login Data", "Preferences"} <= names:
        return "a browser's profile"
    if {"Local State", "Default"} <= names:
        return "profiles of a browser"
    return "the home of pkn, with its keys" if {"pkn.db", "keys"} <= names else None


def _by_name(name: str) -> str | None:
    """Return the kind of secret that a file's name implies, or None."""
    low = name.lower()
    if low in _NAMES:
        return _NAMES[low]
    if low.endswith(_TO_BE_FILLED_IN):
        return None
    if low.startswith(".env."):
        return SETTINGS
    _, dot, suffix = low.rpartition(".")
    if dot and suffix in _SUFFIXES:
        return _SUFFIXES[suffix]
    return WALLET if low.startswith("utc--") and _ETHEREUM.fullmatch(low) else None


def secret_file(path: str, name: str) -> str | None:
    """Return the kind of secret in a file on disk, or None. Blocking. Raises OSError if it is unreadable."""
    return _by_name(name) or _by_content(path, name)


def secret_copy(name: str, data: bytes) -> str | None:
    """Return the kind of secret in a file that is in memory, by its name or content, or None."""
    return _by_name(name) or secret_content(name, data[:HEAD_BYTES], lambda: data)


def _by_content(path: str, name: str) -> str | None:
    """Name the kind of secret in a file, such as "a wallet", if any. Mostly reads its start. Blocking."""
    descriptor = system.open_descriptor(path)
    try:
        head = os.read(descriptor, HEAD_BYTES)

        def whole() -> bytes:
            return system.read_at(descriptor, WHOLE_BYTES, 0) if len(head) == HEAD_BYTES else head

        return secret_content(name, head, whole)
    finally:
        os.close(descriptor)
