"""Detection of secrets by a file's content: keys, passwords, cookies and wallets.

A note about cryptography may show a sample key. So a file counts as secret only if it holds a key and little
else, or if it is a configuration file with a password.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cache

from mnemonic import Mnemonic

from pkn_protocol.file_formats import NOTE_SUFFIXES

HEAD_BYTES = 4096
WHOLE_BYTES = 256 * 1024
"""Maximum bytes to read from a configuration file, where a key may be far from the start."""

KEY = "a private key"
PASSWORDS = "passwords"
SETTINGS = "passwords or tokens"
STORE = "a password store"
WALLET = "a wallet"
BROWSER = "browser data"
WORDS = "recovery words"

_BINARY = (
    # RFC 5208, 5915 and 8017 in DER; RFC 7292, whose version is 3.
    (
        re.compile(
            rb"0(?:[\x00-\x7f]|\x81.|\x82..)\x02\x01[\x00\x01\x03](?:0|\x02[\x81\x82]|\x04)", re.DOTALL
        ),
        KEY,
    ),
    # RFC 9580: a secret key packet of version 4 with a known algorithm.
    (re.compile(rb"(?:\x95..|\x94.|\xc5(?:[\x00-\xbf]|[\xc0-\xdf].))\x04....[\x01-\x1c]", re.DOTALL), KEY),
    (re.compile(rb"\xfe\xed\xfe\xed\x00\x00\x00"), KEY),
    (re.compile(rb"\x03\xd9\xa2\x9a"), STORE),
)
_BINARY_STARTS = frozenset({b"0", b"\x94", b"\x95", b"\xc5", b"\xfe", b"\x03"})


def secret_content(name: str, head: bytes, whole: Callable[[], bytes]) -> str | None:
    """Return the kind of secret in a file's content, such as "a private key", or None.

    `head` is the start of the file. Calling `whole` reads the file again, up to a larger limit.
    """
    if head[:1] in _BINARY_STARTS:
        for pattern, reason in _BINARY:
            if pattern.match(head):
                return reason
    if b"\0" in head and not head.startswith(_UTF_16):
        return None
    suffix = name.rpartition(".")[2].lower() if "." in name else ""
    # Nearly all files are notes without any mark of a secret, and this is quick.
    long_note = suffix in _NOTES and len(head) > _LONGEST_SEED and not head.startswith(_STARTS)
    if long_note and not any(mark in head for mark in _MARKS):
        return None
    start = head.lstrip(b"\xef\xbb\xbf \t\r\n")[:1]
    if start in (b"{", b"["):
        found = _in_json(_text(whole()))
        if found is not None:
            return found
    found = _in_note(head, whole)
    if found is not None or suffix in _NOTES:
        return found
    if suffix in _FORMATS:
        head = whole()
    text = _text(head)
    if suffix in _FORMATS - {""} and _has_key(text):
        return KEY
    if "<KeePassFile>" in text or _exported(text.lstrip().partition("\n")[0]):
        return PASSWORDS
    # People write "password: ..." into plain texts too; programs read "PASSWORD=".
    return _in_settings(text, cut=len(head) >= HEAD_BYTES, signs="=" if suffix == "txt" else "=:")


_UTF_16 = (b"\xff\xfe", b"\xfe\xff")
_STARTS = (*_UTF_16, b"http", b"otpauth", b"{", b"[")
_MARKS = (b"PRIVATE KEY", b"SECRET-KEY-", b"secret key", b"HTTP Cookie File", b"PuTTY-User-Key")
# Keys and passwords are often saved as plain text, and `.asc` is also the suffix of PGP keys.
_NOTES = {suffix[1:] for suffix in NOTE_SUFFIXES} - {"txt", "text", "asc", "rest"} | {"textile", "tex"}
_FORMATS = frozenset({"", "conf", "cfg", "ini", "yaml", "yml", "toml", "properties", "ovpn", "tfvars", "xml"})


def _text(data: bytes) -> str:
    if data.startswith(_UTF_16):
        return data.decode("utf-16", "replace")
    return data.decode("utf-8-sig", "replace").replace("\r\n", "\n")


_PROSE_WORDS = 4
_ARMOUR = re.compile(
    r"-----? ?BEGIN ([A-Z0-9 ]+?) ?-----?(.*?)(?:-----? ?END \1 ?-----?|\Z)",
    re.DOTALL,
)
_LONE_KEYS = re.compile(
    r"AGE-SECRET-KEY-[0-9A-Z-]{20,}"
    r"|\b(?:gh[pousr]_|github_pat_|glpat-|xox[abprs]-|pypi-|npm_|hf_|sk-|sk_live_|AKIA|AIza)[\w-]{16,}"
)
# Lines that stand beside a key in its own file: RFC 1421 and 4716, openssl, age, minisign.
_ABOUT_A_KEY = re.compile(
    r"[ \t#]*(?:Bag Attributes|Key Attributes|localKeyID|friendlyName|Microsoft [\w ]+|Proc-Type|DEK-Info"
    r"|Comment|Version|subject|issuer|created|public key|Private-Key)\b.*|[ \t]*(?:```|~~~).*",
    re.IGNORECASE,
)
_WORD = re.compile(r"[^\W\d_]{2,}")
_MINISIGN = re.compile(r"untrusted comment: .*secret key")


def _in_note(head: bytes, whole: Callable[[], bytes]) -> str | None:
    """Return the kind of secret, such as "a private key", if a text file holds little else, or None."""
    text = _text(head)
    if "PRIVATE KEY" in text or "SECRET-KEY-" in text:
        text = _text(whole())
        if _key_alone(text):
            return KEY
    first = text.lstrip().partition("\n")[0]
    if first.startswith("PuTTY-User-Key-File-") or _MINISIGN.match(first):
        return KEY
    if first.startswith(("# Netscape HTTP Cookie File", "# HTTP Cookie File")):
        return "cookies"
    if len(head) < HEAD_BYTES:
        return _short_secret(text.strip())
    return None


def _has_key(text: str) -> bool:
    blocks = [found[2] for found in _ARMOUR.finditer(text) if "PRIVATE KEY" in found[1]]
    return any(len(re.findall(r"[A-Za-z0-9+/]", block)) >= _MIN_KEY_CHARS for block in blocks)


def _key_alone(text: str) -> bool:
    if not _has_key(text) and not _LONE_KEYS.search(text):
        return False
    rest = _LONE_KEYS.sub("", _ARMOUR.sub("", text))
    lines = (line for line in rest.splitlines() if not _ABOUT_A_KEY.fullmatch(line))
    return sum(len(_WORD.findall(line)) for line in lines) < _PROSE_WORDS


_MIN_KEY_CHARS = 16
"""Minimum length of a real key. A shorter one is a placeholder, such as an ellipsis."""


_WHOLE_KEY = re.compile(r"[A-Za-z0-9+/]{43}=")
"""Pattern for 32 bytes in base64, the key format of WireGuard and other programs."""
_ONE_TIME_PASSWORD = re.compile(r"otpauth(?:-migration)?://\S+")
_ADDRESS_WITH_PASSWORD = re.compile(r"https?://[^\s:/@]+:[^\s/@]+@\S+")
_SEED_LENGTHS = frozenset({12, 15, 18, 21, 24})
_LONGEST_SEED = 400


def _short_secret(text: str) -> str | None:
    """Return the kind of secret if a whole text is just one key, token or wallet seed phrase."""
    if _WHOLE_KEY.fullmatch(text) or _LONE_KEYS.fullmatch(text):
        return "a key"
    lines = text.splitlines()
    for secret in (_ONE_TIME_PASSWORD, _ADDRESS_WITH_PASSWORD):
        if lines and all(map(secret.fullmatch, lines)):
            return PASSWORDS
    if len(text) <= _LONGEST_SEED:
        words = re.sub(r"\d+[.):]?", " ", text).split()
        if len(words) in _SEED_LENGTHS and _seed().check(" ".join(words).lower()):
            return WORDS
    return None


@cache
def _seed() -> Mnemonic:
    """Return a validator for the recovery phrases of crypto wallets."""
    return Mnemonic("english")  # BIP-39: a checksum tells such phrases from prose.


_WHO = frozenset(
    {
        *("username", "user name", "user", "login", "login name", "login_username", "email", "account"),
        *("url", "web site", "website", "login_uri", "hostname", "host", "site", "benutzername"),
    }
)
_PASSWORD_COLUMN = frozenset(
    {
        "password",
        "login_password",
        "passwort",
        "kennwort",
        "mot de passe",
        "contraseña",
        "senha",
        "wachtwoord",
    }
)


def _exported(first: str) -> bool:
    """Tell whether a line is the CSV header of a password export, with user and password columns."""
    for separator in (",", ";", "\t"):
        columns = {cell.strip(" \"'").lower() for cell in first.split(separator)}
        if len(columns) >= 3 and columns & _PASSWORD_COLUMN and columns & _WHO:
            return True
    return False


_VALUE = r'"\s*:\s*"[^"\s]'
_JSON = (
    (
        (rf'"(?:private_key|client_secret|refresh_token|access_?token|aws_?secret_?access_?key){_VALUE}',),
        SETTINGS,
    ),
    ((rf'"secretaccesskey{_VALUE}',), SETTINGS),
    ((r'"auths"\s*:', rf'"auth{_VALUE}'), SETTINGS),
    ((r'"ciphertext"\s*:', r'"kdf"\s*:'), WALLET),
    ((r'"(?:seed_version|wallet_type)"\s*:',), WALLET),
    ((r'"encrypted(?:password|username)"\s*:',), PASSWORDS),
    (
        (rf'"(?:user(?:name)?|login|email)"\s*:\s*"[^"]{{1,200}}"[^{{}}]{{0,200}}"password{_VALUE}',),
        PASSWORDS,
    ),
    (
        (rf'"password{_VALUE}[^{{}}]{{0,200}}"(?:user(?:name)?|login|email|totp)"\s*:\s*(?:"|null)',),
        PASSWORDS,
    ),
    ((r'"kty"\s*:', r'"d"\s*:\s*"[\w-]{20,}"'), KEY),
)
"""Pairs of (patterns, kind of secret). All patterns must match the JSON. Each must scan only a short way."""
_JSON_PATTERNS = tuple(
    (tuple(re.compile(one, re.IGNORECASE) for one in patterns), reason) for patterns, reason in _JSON
)


def _in_json(text: str) -> str | None:
    found = (reason for patterns, reason in _JSON_PATTERNS if all(one.search(text) for one in patterns))
    return next(found, None)


_SETTING = re.compile(r"""(?:export |set |- )?\s*["']?([\w./@-]+)["']?\s*([:=])(.*)""")
_NO_SETTING = re.compile(r"[#;!].*|\[.*\]|---|[{}\]],?|<.*>|-\s+\S+|")
_NPM = re.compile(r"^//[^\s:]+:_(?:authToken|password|auth)\s*=\s*[^\s$]", re.MULTILINE)
_PASSWORD_NAME = re.compile(
    r"(?:password|passwd|passphrase|pwd|secret|token|client-key-data|_key|_pass"
    r"|(?:api|private|access|secret|encryption|preshared)-?key|(?:^|[_./-])(?:pass|auth))$",
    re.IGNORECASE,
)
_NO_VALUE = re.compile(
    r"[<$%{].*|.*\s.*|x+|\*+|\.+|(?:your|change|replace|insert)[-_]?.*|example.*|null|none|true|false|yes|no|",
    re.IGNORECASE,
)
_MIN_VALUE_CHARS = 4


def _in_settings(text: str, *, cut: bool, signs: str) -> str | None:
    """Return "passwords or tokens" if `text` is a configuration file that contains one, or else None.

    `signs` are the allowed separators of name and value, such as "=:". `cut` means that the last line may be
    incomplete, so it is ignored.
    """
    if _NPM.search(text):
        return SETTINGS
    if re.match(r"(?:machine|default)\s", text.lstrip()) and re.search(r"\bpassword\s+\S", text):
        return SETTINGS
    secret = False
    for line in text.splitlines()[: -1 if cut else None]:
        found = _SETTING.fullmatch(line.strip())
        if found is None or found[2] not in signs:
            if not _NO_SETTING.fullmatch(line.strip()):
                return None
            continue
        secret = secret or _is_password(found[1], found[3].strip(" \t,\"'"))
    return SETTINGS if secret else None


def _is_password(name: str, value: str) -> bool:
    if len(value) < _MIN_VALUE_CHARS or _NO_VALUE.fullmatch(value) or not _PASSWORD_NAME.search(name):
        return False
    # A number of tokens is no token.
    return not value.isdecimal() or "pass" in name.lower()
