"""Bytes as text. chardet says which encoding they have."""

import codecs
import re

_SELF_EVIDENT = (
    *("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"),
    *("iso2022_jp_2", "iso2022_jp_ext"),
)
"""Encodings that bytes hardly have by chance. They overrule a label, since many servers claim Latin-1."""
_GUESSABLE = (
    *("ascii", "utf-32-le", "utf-32-be", "cp874", *(f"cp{number}" for number in range(1250, 1259))),
    *("cp932", "euc_jis_2004", "iso2022_jp_2004", "gb18030", "big5hkscs", "cp949", "iso2022_kr"),
)
"""The code pages of Windows and East Asia. Among all others, a short text would find a false friend."""
_DECLARABLE = re.compile(
    rb"(?i)(?:charset|coding)\s*+[=:]\s*+[\"']?((?:iso|latin|koi8|(?:x-)?mac|(?:cp|ibm)(?:437|85|866))[\w-]*+)"
)
"""A further code page that HTML or XML may state. chardet judges whether it does."""
_UNMARKED_UTF16 = ("utf-16-le", "utf-16-be")
_SAMPLE_BYTES = 4096
_SIGN_OF_TEXT = re.compile(r"[ \t\r\n]|[!-~]{4}")
_SIGN_OF_BINARY = re.compile(r"[\x01-\x08\x0e-\x19\x1c-\x1f\x7f-\x9f]")


def detect_encoding(data: bytes, *labels: str | None) -> str | None:
    """Name the codec of a text, or return None for bytes that are no text. Blocking.

    `labels` are the charsets that a server, a mail or a format states. They rule out all other code pages.
    """
    import chardet

    if data.startswith(codecs.BOM_UTF8):
        # chardet alone gives up the mark for one stray byte.
        labels = ("utf-8",)
    stated = [*filter(None, map(codec_of, labels))]
    declared = filter(None, (codec_of(name.decode()) for name in _DECLARABLE.findall(data[:_SAMPLE_BYTES])))
    encoding = chardet.detect(
        data,
        max_bytes=len(data) + 1,
        prefer_superset=True,
        compat_names=False,
        include_encodings=(*(stated or (*_GUESSABLE, *declared)), *_SELF_EVIDENT),
        no_match_encoding=stated[0] if stated else "cp1252",
    )["encoding"]
    is_guessed_utf16 = encoding in _UNMARKED_UTF16 and not any(codec.startswith("utf-16") for codec in stated)
    if encoding and is_guessed_utf16 and not _reads_as_text(data, encoding):
        return None
    return encoding


def _reads_as_text(data: bytes, encoding: str) -> bool:
    """Check a guess of UTF-16, in which almost any two bytes are a letter, such as those of numbers."""
    sample = data[:_SAMPLE_BYTES].decode(encoding, "replace")
    return bool(_SIGN_OF_TEXT.search(sample)) and not _SIGN_OF_BINARY.search(sample)


def choose_encoding(data: bytes, label: str | None) -> str:
    """Name the codec for bytes that must be read as text, even if they look like none. Blocking."""
    return detect_encoding(data, label) or codec_of(label) or "utf-8-sig"


def decode_text(data: bytes, label: str | None = None) -> str:
    """Decode bytes that must be read as text, such as a web page, a feed or a part of a mail. Blocking."""
    return data.decode(choose_encoding(data, label), "replace")


def guess_notice(encoding: str) -> str:
    """Tell the user that a text was converted, since the guess of its encoding may be wrong."""
    name = encoding.upper().replace("CP125", "Windows-125")
    return f"read as {name}; if letters are wrong, save it as UTF-8"


def codec_of(label: str | None) -> str | None:
    """Find a label's codec as browsers do. Old mails have further labels, such as ISO-2022-KR."""
    if not label or not label.isascii():
        return None
    import webencodings
    from chardet.registry import lookup_encoding

    listed = webencodings.lookup(label)
    codec = (listed and lookup_encoding(listed.codec_info.name)) or lookup_encoding(label)
    return "utf-8-sig" if codec == "utf-8" else codec
