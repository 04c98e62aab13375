"""Decoding of text files that are not UTF-8."""

from __future__ import annotations

import codecs
import re
from unicodedata import category

from pkn_protocol import amounts

_MARKS = (
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
# Control characters stand in texts only as tab, line feed, form feed, carriage return and escape.
_TEXT_CONTROLS = "\t\n\f\r\x1b\x85"
_CONTROLS = frozenset(range(32)) - frozenset(map(ord, _TEXT_CONTROLS))
_NO_CHARACTERS = ("Cc", "Cn", "Co", "Cs")
_PRINTABLE = re.compile(rb"[\0\t\n\r -~]*")
_MOSTLY = 0.9
_STRAY = re.compile("[\udc80-\udcff]")
_NAMES = {
    "cp1250": "Windows-1250",
    "cp1251": "Windows-1251",
    "cp1252": "Windows-1252",
    "cp1253": "Windows-1253",
    "cp1254": "Windows-1254",
    "cp1255": "Windows-1255",
    "cp1256": "Windows-1256",
    "cp1257": "Windows-1257",
    "iso8859-2": "ISO 8859-2",
    "mac-roman": "Mac Roman",
    "koi8-r": "KOI8-R",
    "koi8-u": "KOI8-U",
    "cp866": "DOS 866",
    "cp850": "DOS 850",
    "gb18030": "GB 18030",
    "big5hkscs": "Big5",
    "cp932": "Shift JIS",
    "euc_jis_2004": "EUC-JP",
    "cp949": "EUC-KR",
}
# Web pages and XML say their encoding near the beginning; browsers take these names for larger code pages.
_DECLARED = re.compile(rb"""(?:charset\s*=\s*|<\?xml[^>]*encoding\s*=\s*)["']?([\w:.-]+)""", re.IGNORECASE)
_LARGER = {
    "iso8859-1": "cp1252",
    "ascii": "cp1252",
    "iso8859-9": "cp1254",
    "gb2312": "gb18030",
    "gbk": "gb18030",
    "shift_jis": "cp932",
    "euc_kr": "cp949",
    "big5": "big5hkscs",
}
# Python has codecs that are no encodings of texts; the first two take quadratic time.
_NO_TEXTS = frozenset(
    {"punycode", "idna", "unicode-escape", "raw-unicode-escape", "undefined", "mbcs", "oem"}
)
_DECLARED_BYTES = 4096
_CHECKED_BYTES = 64 * 1024
# A file with this many good characters of several bytes for each stray byte is UTF-8 all the same.
_GOOD_PER_STRAY = 2
# Most of the files that are not in UTF-8 are in the code page of Western Windows.
_COMMON = {"cp1252": 1.5, "cp1257": 0.6, "cp850": 0.7, "iso8859-2": 0.8}
_MIN_WEIGHT = 0.001
_MAX_SAMPLED_CHARS = 2000
_WITHIN_WORDS = "’·‐\xad"
# Where the alphabets end: Latin, Greek, Cyrillic, Armenian, Hebrew, Arabic.
_ALPHABETS = ("\u0300", "\u0400", "\u0530", "\u0590", "\u0600", "\u0700")


def decode_html(data: bytes, charset: str | None) -> str:
    """Decode a web page or feed. `charset` is the server's claimed encoding, and may be wrong. Blocking."""
    # Many servers say Latin-1 of everything, and no other encoding gives valid UTF-8 by chance.
    for name in (charset, "utf-8") if data.isascii() else ("utf-8-sig", charset):
        codec = None if name is None else _text_codec(name)
        try:
            if codec is not None:
                return str(data, codec)
        # Some codecs make no text of bytes.
        except (LookupError, ValueError):
            continue
    other = decode_other(data)
    return str(data, "utf-8", "replace") if other is None else other[0]


def _text_codec(name: str) -> str | None:
    """Find the Python codec that reads a named text encoding as browsers do."""
    try:
        codec = codecs.lookup(name).name
    except (LookupError, ValueError):
        return None
    return None if codec in _NO_TEXTS else _LARGER.get(codec, codec)


def decode_other(data: bytes) -> tuple[str, str] | None:
    """Detect the encoding of bytes that are not UTF-8, and decode them. Return None if they are not text.

    Return the text and a message for the user, such as "converted from UTF-16 to UTF-8".
    """
    for mark, codec in _MARKS:
        if data.startswith(mark):
            name = codec.rpartition("-")[0].upper()
            return data[len(mark) :].decode(codec, errors="replace"), f"converted from {name} to UTF-8"
    if b"\x1b$" in data and not (b"\0" in data or max(data) > 0x7F):
        return data.decode("iso2022_jp_2", errors="replace"), "converted from ISO-2022-JP to UTF-8"
    if b"\0" in data:
        # Programs that crashed, and some exports, leave zeros behind a text.
        bare = data.translate(None, b"\0")
        is_spoilt = not data.rstrip(b"\0").count(0) or len(data) - len(bare) <= 1 + len(data) // 100
        return _without_mark(data) or (_without_zeros(bare) if bare and is_spoilt else None)
    if not _CONTROLS.isdisjoint(data.rstrip(b"\x1a")):
        return None
    told = _declared(data) or _with_stray_bytes(data)
    if told is not None:
        return told
    likely = _weighed(data[:_CHECKED_BYTES])
    if likely is None:
        return None
    return data.decode(likely, errors="replace"), (
        f"not UTF-8, so read as {_NAMES[likely]}; if letters are wrong, save it as UTF-8"
    )


def _without_zeros(data: bytes) -> tuple[str, str] | None:
    if not _CONTROLS.isdisjoint(data):
        return None
    try:
        return data.decode("utf-8-sig"), "zero bytes in its text are left out"
    except UnicodeDecodeError:
        return decode_other(data)


def _without_mark(data: bytes) -> tuple[str, str] | None:
    """Decode UTF-16 that has no byte order mark. Return the text and a message for the user, or None."""
    head = data[:_CHECKED_BYTES]
    # The high bytes of spaces, line ends and Latin letters are zero.
    even, odd = head[::2].count(0), head[1::2].count(0)
    if min(even, odd) or (_PRINTABLE.fullmatch(head) and max(even, odd) < len(head) // 2 * _MOSTLY):
        # An ASCII text with a few zeros looks like Chinese in UTF-16.
        return None
    codec = "utf-16-le" if odd else "utf-16-be"
    try:
        text = data[: len(data) // 2 * 2].decode(codec)
    except UnicodeDecodeError:
        return None
    if any(category(char) in _NO_CHARACTERS and char not in _TEXT_CONTROLS for char in set(text)):
        return None
    return text, "converted from UTF-16 to UTF-8"


def _declared(data: bytes) -> tuple[str, str] | None:
    """Decode XML or HTML by the charset that it declares. Return the text and a user message, or None."""
    match = _DECLARED.search(data[:_DECLARED_BYTES]) if data.lstrip()[:1] == b"<" else None
    if match is None:
        return None
    codec = _text_codec(match[1].decode("ascii", "replace"))
    if codec is None or codec == "utf-8":
        return None
    try:
        text = str(data, codec)
    except (LookupError, ValueError):
        return None
    begin, end = match.span(1)
    return f"{text[:begin]}utf-8{text[end:]}", f"converted from {match[1].decode()} to UTF-8"


def _with_stray_bytes(data: bytes) -> tuple[str, str] | None:
    """Decode UTF-8 that has a few invalid bytes. Return the text and a warning, or None if there are many."""
    text = data.decode("utf-8", errors="surrogateescape")
    strays = _STRAY.findall(text)
    good = [char for char in set(text) if char > "\x7f" and not _STRAY.match(char)]
    if sum(map(text.count, good)) < _GOOD_PER_STRAY * len(strays):
        return None
    is_latin = all(char < "\u0250" or "\u2000" < char < "\u2200" for char in good)
    mended = _STRAY.sub(lambda stray: _mended(stray[0]) if is_latin else "\ufffd", text)
    bytes_are = amounts.count(len(strays), "byte is", "bytes are")
    return mended, f"{bytes_are} not UTF-8, and may show a wrong letter"


def _mended(stray: str) -> str:
    return stray.encode("utf-8", errors="surrogateescape").decode("cp1252", errors="replace")


def _weighed(data: bytes) -> str | None:
    """Guess which legacy encoding a text uses, such as Windows-1252."""
    # Few files need it, and it takes a while to load.
    import chardet

    best: tuple[float, str] | None = None
    for one in chardet.detect_all(
        data, include_encodings=list(_NAMES), ignore_threshold=True, compat_names=False
    ):
        codec = one["encoding"]
        if codec not in _NAMES:
            continue
        try:
            text = codecs.getincrementaldecoder(codec)().decode(data, len(data) < _CHECKED_BYTES)
        except UnicodeDecodeError:
            continue
        # Short notes mislead chardet, so odd characters inside words lower the score.
        weight = one["confidence"] * (1 - _oddity(text)) ** 4
        # Only Icelandic has þ, where the Turkish code page has ş.
        weight *= 1 if "þ" in text else _COMMON.get(codec, 1)
        if best is None or weight > best[0]:
            best = weight, codec
    return None if best is None or best[0] < _MIN_WEIGHT else best[1]


def _oddity(text: str) -> float:
    """Return the fraction of a text's non-ASCII characters that look like decoding errors."""
    odd = seen = 0
    before = " "
    for at, char in enumerate(text):
        if char > "\x7f":
            seen += 1
            after = text[at + 1 : at + 2]
            if not char.isalpha():
                odd += (
                    category(char) in _NO_CHARACTERS
                    or (before.isalpha() and after.isalpha() and char not in _WITHIN_WORDS)
                    or (after.isalpha() and category(char) in ("Sc", "So", "Sk", "Sm"))
                )
            else:
                odd += (
                    (before.islower() and char.isupper())
                    or (before.isalpha() and _script(before) != _script(char))
                    or (after.isalpha() and _script(after) != _script(char))
                )
            if seen >= _MAX_SAMPLED_CHARS:
                break
        before = char
    return odd / max(seen, 1)


def _script(char: str) -> int:
    """Return a number that identifies a letter's alphabet, such as Latin or Greek."""
    return next((number for number, end in enumerate(_ALPHABETS) if char < end), -1)
